package io.aitta.kv.rows;

import com.google.protobuf.ByteString;
import io.aitta.proto.record.v1.ChangeOrBuilder;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.ValueType;

/** Decides when a key, or a field of a hash, expires. Times are in Unix milliseconds, and 0 means never. */
public final class Expiry {
    private Expiry() {}

    /** Whether a key reads as missing: its expiry time has passed, or it is a hash and all its fields have expired. */
    public static boolean isExpired(StoredValue row, long nowMillis) {
        var hash = HashSummary.of(row.getType(), row.getValue());
        return hasPassed(row.getExpiresAtMillis(), nowMillis)
                || hasPassed(hash.lastMillis(), nowMillis) && hash.fields(row.getFields()) == hash.expiring();
    }

    /** Whether a key, or a field of its hash, may expire after {@code fromMillis} and no later than {@code toMillis}. */
    public static boolean mayExpireBetween(StoredValue row, long fromMillis, long toMillis) {
        if (!hasPassed(dueMillis(row), toMillis) || isExpired(row, fromMillis)) {
            return false;
        }
        return hasPassed(row.getExpiresAtMillis(), toMillis)
                || HashSummary.of(row.getType(), row.getValue()).lastMillis() > fromMillis;
    }

    public static boolean hasPassed(long millis, long nowMillis) {
        return millis != 0 && millis <= nowMillis;
    }

    /**
     * The time of a key's entry in the expiry index: the key's expiry time or, for a hash, the earliest expiry time of
     * a field, whichever comes first. 0 if nothing expires.
     */
    public static long dueMillis(StoredValue row) {
        return dueMillis(row.getExpiresAtMillis(), row.getType(), row.getValue());
    }

    /** As {@link #dueMillis(StoredValue)}, for the row that a change writes. */
    public static long dueMillis(ChangeOrBuilder change) {
        return dueMillis(change.getExpiresAtMillis(), change.getType(), change.getValue());
    }

    private static long dueMillis(long keyMillis, ValueType type, ByteString metadata) {
        long fieldMillis = HashSummary.of(type, metadata).firstMillis();
        return fieldMillis == 0 || hasPassed(keyMillis, fieldMillis) ? keyMillis : fieldMillis;
    }
}
