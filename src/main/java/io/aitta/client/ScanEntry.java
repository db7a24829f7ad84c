package io.aitta.client;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.ValueType;

/**
 * One key of a scan.
 *
 * @param value the value and its version. The bytes are empty with {@link ScanOptions#keysOnly}, for a collection, and
 *     for a {@linkplain #isLargeBitmap large bitmap}
 * @param fields the number of elements of a collection, which {@link AittaTable#execute} can read; the length in
 *     bytes of a large bitmap; 0 for any other string
 */
public record ScanEntry(ByteString key, VersionedValue value, ValueType type, long fields) {
    /**
     * Whether the scan has left out the bytes of a string, because SETBIT, BITFIELD or SETRANGE has extended it beyond 16 MiB or
     * beyond the size limit of values. Read it with the Redis command GETRANGE. Always false with {@link ScanOptions#keysOnly}.
     */
    public boolean isLargeBitmap() {
        return type == ValueType.VALUE_TYPE_STRING && fields > 0;
    }
}
