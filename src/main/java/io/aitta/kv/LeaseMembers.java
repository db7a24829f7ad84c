package io.aitta.kv;

import static io.aitta.proto.v1.ValueType.VALUE_TYPE_HASH;

import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import io.aitta.kv.rows.BigEndian;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.types.Elements;
import io.aitta.proto.record.v1.LeaseOperation;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.function.BiPredicate;

/**
 * The keys of one lease, for the duration of one write. They are listed in a hash at the lease's {@linkplain LeaseKeys own key}:
 *
 * <pre>
 *   (empty name)    the bytes of all members. The lease takes new keys only while this field exists
 *   hash key        a member: the bytes of its key and of its value's row when it was attached
 * </pre>
 *
 * <p>A key <em>belongs</em> to the lease while its own row has the lease's tag. A write that replaces or deletes the key drops that tag,
 * and does not touch the list, which may be in another partition. So the list has every key that belongs to the lease, and also stale
 * members. A full list drops those to make room. The hash in front of the names makes the members that follow a name a random sample.
 */
public final class LeaseMembers {
    public static final int MAX_KEYS = 20_000;

    /** The end of a lease reads and deletes all its keys in one operation, so their size is limited too. */
    private static final int MAX_BYTES = 16 << 20;

    /** How many members a full list checks. If half of all members are stale, the chance to find none is negligible. */
    private static final int SAMPLE = 100;

    private static final ByteString TOTAL = ByteString.EMPTY;
    private static final ByteString FIRST_MEMBER = Elements.after(TOTAL);

    private record Member(ByteString name, ByteString bytes) {
        ByteString key() {
            return name.substring(Math.min(name.size(), Integer.BYTES));
        }
    }

    private final KeySpace keys;
    private final ByteString ownKey;
    private final long tag;
    private final Elements list;

    private LeaseMembers(KeySpace keys, String lease) throws Rejected {
        this.keys = keys;
        ownKey = LeaseKeys.of(lease);
        tag = LeaseKeys.tagOf(lease);
        list = Elements.open(keys, ownKey, VALUE_TYPE_HASH, 0);
    }

    /** Returns whether the operation is complete. */
    static boolean run(KeySpace keys, LeaseOperation operation) throws Rejected {
        var members = new LeaseMembers(keys, operation.getId());
        if (operation.hasDeleteAtMost()) {
            return members.end(operation.getDeleteAtMost());
        }
        if (members.list.size() == 0) {
            members.list.insert(TOTAL, encode(0));
            members.list.save(KeyspaceEvent.SILENT);
        }
        return true;
    }

    /** Sets a key, and attaches it to a lease. */
    static void put(KeySpace keys, String lease, ByteString key, ByteString value, long expiresAtMillis)
            throws Rejected {
        var members = new LeaseMembers(keys, lease);
        members.add(key, key.size() + Math.min(value.size(), Chunks.MAX_UNCHUNKED));
        keys.putLeased(key, value, expiresAtMillis, members.tag);
    }

    public static String notFound() {
        return "the lease has ended, or another table or user has it; take a new lease, and write its keys again";
    }

    private void add(ByteString key, long bytes) throws Rejected {
        long total = decode(list.get(TOTAL).orElseThrow(() -> new Rejected(ErrorReason.LEASE_NOT_FOUND, notFound())));
        ByteString name = nameOf(key);
        long before = list.get(name).map(LeaseMembers::decode).orElse(0L);
        if (before == bytes) {
            return;
        }
        list.put(name, encode(bytes));
        total += bytes - before;
        if (isOverfull(total)) {
            total = makeRoom(name, total);
        }
        list.update(TOTAL, encode(total));
        list.save(KeyspaceEvent.SILENT);
    }

    /** The first bit is 0, because a hash reserves the names that begin with the byte 255. */
    private static ByteString nameOf(ByteString key) {
        int hash = Hashing.murmur3_32_fixed().hashBytes(key.toByteArray()).asInt();
        return BigEndian.encode(hash >>> 1, Integer.BYTES).concat(key);
    }

    private boolean isOverfull(long total) {
        return list.size() - 1 > MAX_KEYS || total > maxBytes();
    }

    private int maxBytes() {
        return Math.min(MAX_BYTES, keys.rows().maxBytes() / 2);
    }

    /** Drops stale members until the list is within its limits, and returns the bytes of the others. */
    private long makeRoom(ByteString added, long total) throws Rejected {
        var sample = new ArrayList<Member>();
        if (!list.visit(Elements.after(added), null, false, collecting(sample, SAMPLE))) {
            list.visit(FIRST_MEMBER, added, false, collecting(sample, SAMPLE));
        }
        long remaining = total;
        for (Member member : sample) {
            if (!belongs(member.key())) {
                list.remove(member.name);
                remaining -= decode(member.bytes);
                if (!isOverfull(remaining)) {
                    return remaining;
                }
            }
        }
        throw new Rejected(
                ErrorReason.LEASE_LIMIT,
                String.format(
                        Locale.ROOT,
                        "a lease has at most %,d keys, with %,d bytes of keys and values; attach further keys to another lease",
                        MAX_KEYS,
                        maxBytes()));
    }

    private static BiPredicate<ByteString, ByteString> collecting(List<Member> members, int limit) {
        return (name, bytes) -> members.add(new Member(name, bytes)) && members.size() < limit;
    }

    private boolean belongs(ByteString key) {
        return keys.get(key).filter(row -> row.getLease() == tag).isPresent();
    }

    /** Deletes the keys of up to {@code limit} members, and returns whether that were all. */
    private boolean end(int limit) {
        if (list.size() == 0) {
            return true;
        }
        var members = new ArrayList<Member>();
        boolean mayHaveMore = list.visit(FIRST_MEMBER, null, false, collecting(members, limit));
        for (Member member : members) {
            keys.hold(member.name.size());
            if (belongs(member.key())) {
                keys.delete(member.key());
            }
        }
        if (mayHaveMore) {
            list.delete(TOTAL);
        }
        if (!mayHaveMore || list.size() == members.size()) {
            keys.delete(ownKey, KeyspaceEvent.SILENT);
            return true;
        }
        members.forEach(member -> list.remove(member.name));
        list.save(KeyspaceEvent.SILENT);
        return false;
    }

    private static ByteString encode(long bytes) {
        return BigEndian.encode(bytes, Integer.BYTES);
    }

    private static long decode(ByteString bytes) {
        return BigEndian.decode(bytes, 0, Integer.BYTES);
    }
}
