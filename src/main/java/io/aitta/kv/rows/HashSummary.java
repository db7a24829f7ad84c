package io.aitta.kv.rows;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.ValueType;

/**
 * The start of a hash's metadata: how many fields have an expiry time, and the earliest and the latest of these times.
 * So a hash's header is enough to tell when it expires. Times are in Unix milliseconds. All three are 0 if no field has
 * an expiry time.
 */
public record HashSummary(long expiring, long firstMillis, long lastMillis) {
    public static final int BYTES = 3 * Long.BYTES;

    private static final HashSummary NONE = new HashSummary(0, 0, 0);

    /**
     * Decodes the summary from the metadata of a key. Any type is accepted: for a type other than hash, all values
     * are 0.
     */
    public static HashSummary of(ValueType type, ByteString metadata) {
        return type != ValueType.VALUE_TYPE_HASH || metadata.isEmpty()
                ? NONE
                : new HashSummary(number(metadata, 0), number(metadata, Long.BYTES), number(metadata, 2 * Long.BYTES));
    }

    public ByteString encode() {
        return bytes(expiring).concat(bytes(firstMillis)).concat(bytes(lastMillis));
    }

    /** The number of fields, including expired ones, in a hash that has {@code rows} rows. */
    public long fields(long rows) {
        return rows - 2 * expiring;
    }

    private static long number(ByteString metadata, int offset) {
        return BigEndian.decode(metadata, offset, Long.BYTES);
    }

    private static ByteString bytes(long number) {
        return BigEndian.encode(number, Long.BYTES);
    }
}
