package io.aitta.kv.leases;

import static io.aitta.proto.v1.ValueType.VALUE_TYPE_SET;

import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import io.aitta.kv.rows.BigEndian;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.LeaseIds;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.types.Elements;
import io.aitta.proto.record.v1.StoredLease;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.function.BiPredicate;

/**
 * The row of one lease, for the duration of one operation. It is a set at a {@linkplain LeaseKeys reserved key}, which
 * has a {@link Member} for each time that a key was attached, and an empty element that keeps it in existence.
 *
 * <p>A key <em>belongs</em> to the lease while its own row has the lease's tag. A write that replaces or deletes the key drops that tag,
 * and does not touch the list, which may be in another partition. So the list has every key that belongs to the lease, and also stale
 * members, which a full list drops to make room.
 *
 * <p>A coordinator fetches the rows of declared keys together, and needs a round trip for any other row. So attaching a key reads only
 * that key and the set's header, and the deletion declares the keys that {@link #keys} has returned.
 */
public final class LeaseMembers {
    public static final int MAX_KEYS = 20_000;

    public static final String NOT_FOUND =
            "the lease has ended, or another table or user has it; take a new lease, and write its keys again";

    /** The end of a lease reads and deletes all its keys in one operation, so their size is limited too. */
    private static final int MAX_BYTES = 16 << 20;

    /** How many members a full list checks. If half of all members are stale, the chance to find none is negligible. */
    private static final int SAMPLE = 100;

    /** How many stale members it drops at once, if it needs no more. Dropping all would leave long runs without any. */
    private static final int DROPPED = 16;

    /** The metadata begins with the number of the next member, and the size of all members. A {@link StoredLease} follows. */
    private static final int COUNTERS_BYTES = Long.BYTES + Integer.BYTES;

    private static final ByteString FIRST_MEMBER = Elements.after(ByteString.EMPTY);

    /**
     * An element of the set: a hash of the member's number, that number, the size of its value, and its key. The hash makes the members
     * that follow a name a random sample.
     */
    private record Member(ByteString name) {
        private static final int NUMBER_AT = Integer.BYTES;
        private static final int SIZE_AT = NUMBER_AT + Long.BYTES;
        private static final int KEY_AT = SIZE_AT + Short.BYTES;

        static Member of(long number, int valueBytes, ByteString key) {
            int hash = Hashing.murmur3_32_fixed().hashLong(number).asInt();
            return new Member(BigEndian.encode(hash, Integer.BYTES)
                    .concat(BigEndian.encode(number, Long.BYTES))
                    .concat(BigEndian.encode(valueBytes, Short.BYTES))
                    .concat(key));
        }

        /** The {@code StoredValue.lease} of the key, for as long as this member is not stale. */
        long stored(long tag) {
            return LeaseIds.stored(tag, BigEndian.decode(name, NUMBER_AT, Long.BYTES), name.byteAt(NUMBER_AT - 1));
        }

        ByteString key() {
            return name.substring(KEY_AT);
        }

        long bytes() {
            return name.size() - KEY_AT + BigEndian.decode(name, SIZE_AT, Short.BYTES);
        }
    }

    private final KeySpace keys;
    private final ByteString ownKey;

    private final long tag;
    private final Elements list;

    // These three are the set's metadata. A closed list has none, and takes no further member.
    private long nextNumber;
    private long bytes;
    private StoredLease terms = StoredLease.getDefaultInstance();

    LeaseMembers(KeySpace keys, String lease) throws Rejected {
        this(keys, lease, Elements.open(keys, LeaseKeys.of(lease), VALUE_TYPE_SET, 0));
    }

    LeaseMembers(KeySpace keys, String lease, Elements list) {
        this.keys = keys;
        this.list = list;
        ownKey = LeaseKeys.of(lease);
        tag = LeaseIds.tagOf(lease);
        if (isOpen()) {
            nextNumber = BigEndian.decode(list.metadata(), 0, Long.BYTES);
            bytes = BigEndian.decode(list.metadata(), Long.BYTES, Integer.BYTES);
            terms = termsIn(list.metadata(), lease, keys.rows());
        }
    }

    /** @param metadata that of an open list */
    static StoredLease termsIn(ByteString metadata, String lease, RowReader rows) {
        var stored = rows.parse(
                StoredLease.parser(), metadata.substring(COUNTERS_BYTES).toByteArray());
        return LeaseIds.isOld(lease)
                ? stored.toBuilder().setLeaseMillis(LeaseIds.millisOfOld(lease)).build()
                : stored;
    }

    /** Whether a row at a reserved key is that of a lease, and not a client's value from release 0.6.0, which must not be deleted. */
    static boolean isLease(ByteString key, StoredValue header) {
        return ValueTypes.of(header) == VALUE_TYPE_SET && LeaseIds.isValid(LeaseKeys.idIn(key));
    }

    /** Empty if the lease has no row. */
    static Optional<LeaseMembers> find(KeySpace keys, String lease) {
        ByteString key = LeaseKeys.of(lease);
        return keys.get(key)
                .filter(header -> isLease(key, header))
                .map(header -> Elements.of(keys, key, header))
                .filter(list -> list.get(ByteString.EMPTY).isPresent())
                .map(list -> new LeaseMembers(keys, lease, list));
    }

    boolean isOpen() {
        return !list.metadata().isEmpty();
    }

    StoredLease terms() {
        return terms;
    }

    /** An old lease has its user in its id, which the node has checked. */
    boolean isOf(String user) {
        return !terms.hasOwner() || terms.getOwner().getUser().equals(user);
    }

    /** The number of members, some of which may be stale. */
    long size() {
        return Math.max(0, list.size() - 1);
    }

    /** Creates the row if there is none. */
    void save(StoredLease next) {
        if (list.size() == 0) {
            list.insert(ByteString.EMPTY, ByteString.EMPTY);
        }
        terms = next;
        list.touch();
        saveOpen();
    }

    private void saveOpen() {
        var stored = tag < 0 ? terms.toBuilder().clearLeaseMillis().build() : terms;
        list.setMetadata(BigEndian.encode(nextNumber, Long.BYTES)
                .concat(BigEndian.encode(bytes, Integer.BYTES))
                .concat(stored.toByteString()));
        list.save(KeyspaceEvent.SILENT);
    }

    /** Sets a key, and attaches it to a lease of this user. */
    public static void put(
            KeySpace keys, String lease, String user, ByteString key, ByteString value, long expiresAtMillis)
            throws Rejected {
        var members = new LeaseMembers(keys, lease);
        if (!members.isOpen() || !members.isOf(user)) {
            throw new Rejected(ErrorReason.LEASE_NOT_FOUND, NOT_FOUND);
        }
        keys.putLeased(key, value, expiresAtMillis, members.add(key, value.size()));
    }

    /** Returns the key's new {@code StoredValue.lease}. */
    private long add(ByteString key, int valueBytes) throws Rejected {
        // The end of the lease reads only the header of a larger value.
        int counted = Math.min(valueBytes, Chunks.MAX_UNCHUNKED);
        var old = keys.get(key).filter(this::belongs);
        if (old.isPresent() && Chunks.length(old.get()) >= counted) {
            return old.get().getLease();
        }
        var member = Member.of(nextNumber++, counted, key);
        if (isOverfull(member)) {
            makeRoom(member);
        }
        list.insert(member.name, ByteString.EMPTY);
        bytes += member.bytes();
        saveOpen();
        return member.stored(tag);
    }

    private boolean belongs(StoredValue row) {
        return LeaseIds.tagIn(row.getLease()) == tag;
    }

    private boolean isOverfull(Member added) {
        return list.size() > MAX_KEYS || bytes + added.bytes() > maxBytes();
    }

    private int maxBytes() {
        return Math.min(MAX_BYTES, keys.rows().maxBytes() / 2);
    }

    private void makeRoom(Member added) throws Rejected {
        var sample = new ArrayList<Member>();
        BiPredicate<ByteString, ByteString> collect =
                (name, empty) -> sample.add(new Member(name)) && sample.size() < SAMPLE;
        if (!list.visit(added.name, null, false, collect)) {
            list.visit(FIRST_MEMBER, added.name, false, collect);
        }
        List<Member> stale = sample.stream()
                .filter(member ->
                        keys.get(member.key()).map(StoredValue::getLease).orElse(0L) != member.stored(tag))
                .toList();
        for (int i = 0; i < stale.size() && (i < DROPPED || isOverfull(added)); i++) {
            list.remove(stale.get(i).name);
            bytes -= stale.get(i).bytes();
        }
        if (isOverfull(added)) {
            throw new Rejected(
                    ErrorReason.LEASE_LIMIT,
                    String.format(
                            Locale.ROOT,
                            "a lease has at most %,d keys, with %,d bytes of keys and values; attach further keys to another lease",
                            MAX_KEYS,
                            maxBytes()));
        }
    }

    /** All keys that may belong to the lease, some perhaps twice. */
    List<ByteString> keys() {
        var found = new ArrayList<ByteString>();
        list.visit(FIRST_MEMBER, null, false, (name, empty) -> {
            keys.hold(name.size());
            return found.add(new Member(name).key());
        });
        return found;
    }

    /** The lease takes no further key. */
    void close() {
        list.setMetadata(ByteString.EMPTY);
        list.save(KeyspaceEvent.SILENT);
    }

    /** Deletes those of these keys that belong to the lease. */
    void deleteKeys(List<ByteString> members) {
        for (ByteString key : members) {
            if (keys.get(key).filter(this::belongs).isPresent()) {
                keys.deleteLeased(key);
            }
        }
    }

    void deleteRow() {
        keys.delete(ownKey, KeyspaceEvent.SILENT);
    }
}
