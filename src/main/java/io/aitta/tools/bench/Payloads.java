package io.aitta.tools.bench;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import java.nio.ByteBuffer;
import java.util.SplittableRandom;

/**
 * Generates keys and values. A value starts with the number of its key and a random number, which determine all other
 * bytes. Any reader can therefore detect a wrong value, even one from another run. Thread-safe.
 */
final class Payloads {
    /** The size of a value's header: the number of its key, and a random number. */
    static final int HEADER_BYTES = 2 * Long.BYTES;

    private static final int STARTS = 1 << 16;

    /**
     * The distance between two offsets in the pool at which values may start. Values then seldom overlap, so that
     * compression cannot shrink them.
     */
    private static final int STRIDE_BYTES = 128;

    /**
     * Random bytes that values are sliced from. The pool grows when a longer value is read; existing bytes never
     * change.
     */
    private static volatile byte[] pool = new byte[0];

    private final int valueBytes;

    /** @param valueBytes 0 or more; values that can be checked have at least {@link #HEADER_BYTES} */
    Payloads(int valueBytes) {
        this.valueBytes = valueBytes;
        poolFor(valueBytes);
    }

    private static byte[] pool(int valueBytes) {
        // A whole number of mebibytes, so that the pool seldom has to grow.
        var bytes = ByteBuffer.allocate((valueBytes + STARTS * STRIDE_BYTES + (1 << 20)) & -(1 << 20));
        var random = new SplittableRandom(0x61697474);
        while (bytes.hasRemaining()) {
            bytes.putLong(random.nextLong());
        }
        return bytes.array();
    }

    /** Returns the key with this number. As in YCSB, consecutive numbers do not map to adjacent keys. */
    static ByteString key(long number) {
        return ByteString.copyFromUtf8("user" + Long.toUnsignedString(Distribution.scramble(number)));
    }

    /**
     * Generates a value for the key with this number.
     *
     * @param stamp any number, but a different one for each write; it selects the value's bytes from the pool
     */
    ByteString value(long number, long stamp) {
        int header = Math.min(HEADER_BYTES, valueBytes);
        byte[] front =
                ByteBuffer.allocate(HEADER_BYTES).putLong(number).putLong(stamp).array();
        var head = UnsafeByteOperations.unsafeWrap(front, 0, header);
        // The bytes of a pool never change, so they need not be copied.
        return header == valueBytes
                ? head
                : head.concat(UnsafeByteOperations.unsafeWrap(poolFor(valueBytes), start(stamp), valueBytes - header));
    }

    /** Returns whether the value was generated for this key, by this or another run. */
    boolean isOf(long number, ByteString value) {
        if (value.size() < HEADER_BYTES) {
            return false;
        }
        ByteBuffer header = value.substring(0, HEADER_BYTES).asReadOnlyByteBuffer();
        if (header.getLong() != number) {
            return false;
        }
        int rest = value.size() - HEADER_BYTES;
        var expected = UnsafeByteOperations.unsafeWrap(poolFor(value.size()), start(header.getLong()), rest);
        return value.substring(HEADER_BYTES).equals(expected);
    }

    private static int start(long stamp) {
        return (int) (stamp & (STARTS - 1)) * STRIDE_BYTES;
    }

    private static byte[] poolFor(int bytes) {
        byte[] current = pool;
        if (current.length < bytes + STARTS * STRIDE_BYTES) {
            current = pool(bytes);
            pool = current;
        }
        return current;
    }
}
