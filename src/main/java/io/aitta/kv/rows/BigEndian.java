package io.aitta.kv.rows;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;

/** Numbers in the names and values of rows. */
public final class BigEndian {
    private BigEndian() {}

    /**
     * Encodes the lowest {@code bytes} bytes of a number, big-endian, so that encodings sort like the unsigned numbers.
     */
    public static ByteString encode(long number, int bytes) {
        byte[] encoded = new byte[bytes];
        write(number, bytes, encoded, 0);
        return UnsafeByteOperations.unsafeWrap(encoded);
    }

    /** Like {@link #encode}, into an array. */
    public static void write(long number, int bytes, byte[] target, int offset) {
        for (int i = 0; i < bytes; i++) {
            target[offset + i] = (byte) (number >>> Byte.SIZE * (bytes - 1 - i));
        }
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
