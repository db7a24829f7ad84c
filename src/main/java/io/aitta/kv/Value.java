package io.aitta.kv;

import io.aitta.proto.record.v1.StoredValue;
import java.util.OptionalLong;

/**
 * The value of a key, or the fact that the key holds a hash. The fields of a hash are read separately.
 *
 * @param bytes 0 to the table's limit, empty for a hash; must not be modified
 * @param version the revision of the partition in which the key was last written, above 0
 * @param expiresAtMillis wall-clock time from which the key counts as missing; 0 means never
 * @param fields number of fields of the hash; 0 if the key holds no hash
 */
public record Value(byte[] bytes, long version, long expiresAtMillis, long fields) {
    public Value(byte[] bytes, long version, long expiresAtMillis) {
        this(bytes, version, expiresAtMillis, 0);
    }

    public static Value of(StoredValue stored) {
        return new Value(
                stored.getValue().toByteArray(), stored.getVersion(), stored.getExpiresAtMillis(), stored.getFields());
    }

    /**
     * The remaining time to live that a client gets for a value.
     *
     * @param expiresAtMillis 0 or {@link Long#MAX_VALUE}: never
     * @return at least 1, even if it has expired since, because the value was there when it was read; empty if it never
     *     expires
     */
    public static OptionalLong remainingMillis(long expiresAtMillis, long nowMillis) {
        if (expiresAtMillis == 0 || expiresAtMillis == Long.MAX_VALUE) {
            return OptionalLong.empty();
        }
        return OptionalLong.of(Math.max(1, expiresAtMillis - nowMillis));
    }

    public boolean isHash() {
        return fields > 0;
    }

    public boolean isExpiredAt(long nowMillis) {
        return expiresAtMillis != 0 && expiresAtMillis <= nowMillis;
    }
}
