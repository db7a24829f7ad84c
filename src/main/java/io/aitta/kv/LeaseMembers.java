package io.aitta.kv;

import static io.aitta.proto.v1.ValueType.VALUE_TYPE_SET;
import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import io.aitta.kv.rows.BigEndian;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.types.Elements;
import io.aitta.proto.record.v1.LeaseOperation;
import io.aitta.proto.record.v1.LeaseOutcome;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.function.BiPredicate;

/**
 * The keys of one lease, for the duration of one write. They are listed in a set at the lease's {@linkplain LeaseKeys own key}. The set
 * has a {@link Member} for each time that a key was attached, and an empty element that keeps it in existence.
 *
 * <p>A key <em>belongs</em> to the lease while its own row has the lease's tag. A write that replaces or deletes the key drops that tag,
 * and does not touch the list, which may be in another partition. So the list has every key that belongs to the lease, and also stale
 * members, which a full list drops to make room.
 *
 * <p>A coordinator fetches the rows of declared keys together, and needs a round trip for any other row. So attaching a key reads only
 * that key and the set's header, and the deletion declares the keys that {@link #close} has returned.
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

    /** The bits of {@code StoredValue.lease} with the end of the member's number. The other bits are the lease's tag. */
    private static final long NUMBER_BITS = 0xffff;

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

        long number() {
            return BigEndian.decode(name, NUMBER_AT, Long.BYTES);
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

    /** Never 0. It is stored, so its function must never change. */
    private final long tag;

    private final Elements list;

    // These two are the set's metadata. A closed list has none, and takes no further member.
    private long nextNumber;
    private long bytes;

    private LeaseMembers(KeySpace keys, String lease) throws Rejected {
        this.keys = keys;
        ownKey = LeaseKeys.of(lease);
        tag = (Hashing.murmur3_128().hashString(lease, UTF_8).asLong() << Short.SIZE) | Long.MIN_VALUE;
        list = Elements.open(keys, ownKey, VALUE_TYPE_SET, 0);
        if (isOpen()) {
            nextNumber = BigEndian.decode(list.metadata(), 0, Long.BYTES);
            bytes = BigEndian.decode(list.metadata(), Long.BYTES, Integer.BYTES);
        }
    }

    private boolean isOpen() {
        return !list.metadata().isEmpty();
    }

    private void saveOpen() {
        list.setMetadata(BigEndian.encode(nextNumber, Long.BYTES).concat(BigEndian.encode(bytes, Integer.BYTES)));
        list.save(KeyspaceEvent.SILENT);
    }

    /** The keys that an operation declares. */
    public static List<ByteString> keysOf(LeaseOperation operation) {
        var all = new ArrayList<>(List.of(LeaseKeys.of(operation.getId())));
        all.addAll(operation.getDelete().getKeysList());
        return all;
    }

    static LeaseOutcome run(KeySpace keys, LeaseOperation operation) throws Rejected {
        if (operation.hasClose() && !exists(keys, LeaseKeys.of(operation.getId()))) {
            return LeaseOutcome.getDefaultInstance();
        }
        var members = new LeaseMembers(keys, operation.getId());
        var outcome = LeaseOutcome.newBuilder();
        switch (operation.getStepCase()) {
            case CREATE -> members.create();
            case CLOSE -> outcome.addAllKeys(members.close());
            case DELETE -> members.delete(operation.getDelete());
            case STEP_NOT_SET -> throw new AssertionError("an operation without a step is rejected earlier");
        }
        return outcome.setVersion(keys.versionOf(members.ownKey)).build();
    }

    /** Also false if the key holds a client's value from release 0.6.0, which the end of a lease must not delete. */
    private static boolean exists(KeySpace keys, ByteString ownKey) {
        return keys.get(ownKey)
                .filter(header -> ValueTypes.of(header) == VALUE_TYPE_SET)
                .flatMap(header -> Elements.of(keys, ownKey, header).get(ByteString.EMPTY))
                .isPresent();
    }

    private void create() {
        if (list.size() == 0) {
            list.insert(ByteString.EMPTY, ByteString.EMPTY);
            saveOpen();
        }
    }

    /** Sets a key, and attaches it to a lease. */
    static void put(KeySpace keys, String lease, ByteString key, ByteString value, long expiresAtMillis)
            throws Rejected {
        keys.putLeased(key, value, expiresAtMillis, new LeaseMembers(keys, lease).add(key, value.size()));
    }

    /** Returns the key's new {@code StoredValue.lease}. */
    private long add(ByteString key, int valueBytes) throws Rejected {
        if (!isOpen()) {
            throw new Rejected(ErrorReason.LEASE_NOT_FOUND, NOT_FOUND);
        }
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
        return leaseOf(member);
    }

    private boolean belongs(StoredValue row) {
        return (row.getLease() & ~NUMBER_BITS) == tag;
    }

    private long leaseOf(Member member) {
        return tag | (member.number() & NUMBER_BITS);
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
                        keys.get(member.key()).map(StoredValue::getLease).orElse(0L) != leaseOf(member))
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

    /** Returns all keys that may belong to the lease, which takes no more from now on. */
    private List<ByteString> close() {
        var found = new ArrayList<ByteString>();
        list.visit(FIRST_MEMBER, null, false, (name, empty) -> {
            keys.hold(name.size());
            return found.add(new Member(name).key());
        });
        list.setMetadata(ByteString.EMPTY);
        list.save(KeyspaceEvent.SILENT);
        return found;
    }

    private void delete(LeaseOperation.Deletion deletion) {
        if (keys.versionOf(ownKey) != deletion.getVersion()) {
            return;
        }
        for (ByteString key : deletion.getKeysList()) {
            if (keys.get(key).filter(this::belongs).isPresent()) {
                keys.delete(key);
            }
        }
        if (deletion.getIsLast()) {
            keys.delete(ownKey, KeyspaceEvent.SILENT);
        }
    }
}
