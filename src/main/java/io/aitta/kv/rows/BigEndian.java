package io.aitta.kv.rows;

import com.google.protobuf.ByteString;
import java.nio.ByteBuffer;

/** Numbers in the names and values of rows. */
public final class BigEndian {
    private BigEndian() {}

    /**
     * Encodes the lowest {@code bytes} bytes of a number, big-endian, so that encodings sort like the unsigned numbers.
     */
    public static ByteString encode(long number, int bytes) {
        return ByteString.copyFrom(
                ByteBuffer.allocate(Long.BYTES).putLong(number).array(), Long.BYTES - bytes, bytes);
    }

    /** The inverse of {@link #encode}. */
    public static long decode(ByteString encoded, int offset, int bytes) {
        long number = 0;
        for (int i = offset; i < offset + bytes; i++) {
            number = number << Byte.SIZE | encoded.byteAt(i) & 0xff;
        }
        return number;
    }
}
