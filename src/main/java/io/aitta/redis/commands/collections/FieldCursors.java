package io.aitta.redis.commands.collections;

import com.google.common.hash.HashCode;
import com.google.common.hash.Hashing;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.types.Elements;
import io.aitta.kv.types.HashValue;
import io.aitta.redis.commands.RedisException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * The cursors of HSCAN in scripts, in transactions and over gRPC. A position in a hash is the name of the next field, which
 * does not fit into the 14 digits that Lua prints of a number. And a script cannot ask another node for the name, as the Redis port
 * does. So the cursor has a fingerprint of the name:
 *
 * <pre>  fingerprint: 41 bits | restarts: 4 | 1</pre>
 *
 * <p>The process that issues a cursor caches the name. Any other process searches the hash for the fingerprint. If that
 * field is deleted or too far away, the scan restarts, and returns duplicates, which Redis allows. The cursors of the
 * Redis port are even, and restart the scan too. Thread-safe.
 */
public final class FieldCursors {
    private static final int RESTARTS_AT = 1;
    private static final int FINGERPRINT_AT = 5;
    private static final int FINGERPRINT_BITS = 41;
    private static final int MAX_RESTARTS = (1 << FINGERPRINT_AT - RESTARTS_AT) - 1;

    /** In place of a fingerprint, identifies the position that was issued last for a key. */
    private static final long NEWEST = -1;

    private static final long MAX_CACHED_BYTES = 4 << 20;

    /** The heap of a cached position, in bytes, apart from its name. */
    private static final int POSITION_OVERHEAD = 128;

    /**
     * @param from the name with which the next page begins; empty for the beginning of the hash
     * @param restarts how many times the scan has restarted
     */
    record Position(ByteString from, int restarts) {}

    /** @param hash see {@link #identify} */
    private record Id(HashCode hash, long fingerprint) {}

    /** The least recently used first. */
    @GuardedBy("FieldCursors.class")
    private static final Map<Id, ByteString> NAMES = new LinkedHashMap<>(16, 0.75f, true);

    @GuardedBy("FieldCursors.class")
    private static long cachedBytes;

    private FieldCursors() {}

    /** Whether a cursor is one of this class, and neither 0 nor one of the Redis port. */
    public static boolean isIssuedHere(long cursor) {
        return cursor % 2 == 1;
    }

    /**
     * Identifies the hash at a key, with a digest that nobody can make collide. A user who got the cached position of another
     * user's hash could learn its field name, by watching where a scan of their own hash continues.
     */
    static HashCode identify(String table, ByteString key) {
        return Hashing.sha256()
                .newHasher()
                .putString(table + "/", StandardCharsets.UTF_8)
                .putBytes(key.asReadOnlyByteBuffer())
                .hash();
    }

    /** The cursor for a position in a hash. */
    static long issue(HashCode id, Position position) {
        long fingerprint = fingerprintOf(position.from);
        // A copy, because the name may be a view of a larger array.
        var name = ByteString.copyFrom(position.from.asReadOnlyByteBuffer());
        cache(new Id(id, NEWEST), name);
        cache(new Id(id, fingerprint), name);
        return fingerprint << FINGERPRINT_AT | (long) position.restarts << RESTARTS_AT | 1;
    }

    /** @throws RedisException if the scan has restarted too often */
    static Position resolve(KeySpace keys, HashCode id, HashValue hash, long cursor) {
        if (!isIssuedHere(cursor)) {
            return new Position(ByteString.EMPTY, 0);
        }
        int restarts = (int) (cursor >>> RESTARTS_AT & MAX_RESTARTS);
        long fingerprint = cursor >>> FINGERPRINT_AT;
        var name = cached(new Id(id, fingerprint));
        // If the pages of a scan alternate between replicas, the field is a few pages after this process's last page.
        var newest = name == null ? cached(new Id(id, NEWEST)) : null;
        if (newest != null) {
            name = search(keys, hash, fingerprint, newest, null);
        }
        if (name == null) {
            name = search(keys, hash, fingerprint, ByteString.EMPTY, newest);
        }
        if (name != null) {
            return new Position(name, restarts);
        } else if (restarts == MAX_RESTARTS) {
            throw new RedisException("ERR invalid cursor");
        }
        return new Position(ByteString.EMPTY, restarts + 1);
    }

    /**
     * @param to exclusive; null for the end of the hash
     * @return null if no name has the fingerprint, or if the operation has no budget left for the search
     */
    private static @Nullable ByteString search(
            KeySpace keys, HashValue hash, long fingerprint, ByteString from, @Nullable ByteString to) {
        var found = new ArrayList<ByteString>(1);
        hash.visit(from, (name, value) -> {
            if (fingerprintOf(name) == fingerprint) {
                found.add(name);
            }
            return found.isEmpty() && keys.rows().hasHeadroom() && (to == null || Elements.ORDER.compare(name, to) < 0);
        });
        return found.isEmpty() ? null : found.get(0);
    }

    private static long fingerprintOf(ByteString bytes) {
        return Hashing.farmHashFingerprint64().hashBytes(bytes.toByteArray()).asLong() >>> Long.SIZE - FINGERPRINT_BITS;
    }

    private static synchronized @Nullable ByteString cached(Id id) {
        return NAMES.get(id);
    }

    /** The newest name is always kept, however large it is. */
    private static synchronized void cache(Id id, ByteString name) {
        var old = NAMES.put(id, name);
        cachedBytes += name.size() + (old == null ? POSITION_OVERHEAD : -old.size());
        for (var oldest = NAMES.values().iterator(); cachedBytes > MAX_CACHED_BYTES && NAMES.size() > 1; ) {
            cachedBytes -= POSITION_OVERHEAD + oldest.next().size();
            oldest.remove();
        }
    }
}
