package io.aitta.redis.types.stream;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.kv.rows.BigEndian;

/** The id of a stream entry: two unsigned numbers. */
public record StreamId(long millis, long sequence) implements Comparable<StreamId> {
    public static final StreamId ZERO = new StreamId(0, 0);
    public static final StreamId MAX = new StreamId(-1, -1);
    public static final int BYTES = 2 * Long.BYTES;

    /**
     * Reads the id from the last {@value #BYTES} bytes, so that a row's name can be passed with its prefix. Empty
     * bytes, as in an unset protobuf field, yield {@link #ZERO}.
     */
    public static StreamId decode(ByteString bytes) {
        int at = bytes.size() - BYTES;
        return bytes.isEmpty()
                ? ZERO
                : new StreamId(
                        BigEndian.decode(bytes, at, Long.BYTES), BigEndian.decode(bytes, at + Long.BYTES, Long.BYTES));
    }

    /** The inverse of {@link #toString}. Throws {@link IllegalArgumentException}. */
    public static StreamId of(String text) {
        int dash = Math.max(0, text.indexOf('-'));
        return new StreamId(
                Long.parseUnsignedLong(text.substring(0, dash)), Long.parseUnsignedLong(text.substring(dash + 1)));
    }

    /** Encodes the id in {@value #BYTES} bytes, whose unsigned order is the order of the ids. */
    public ByteString encode() {
        byte[] bytes = new byte[BYTES];
        BigEndian.write(millis, Long.BYTES, bytes, 0);
        BigEndian.write(sequence, Long.BYTES, bytes, Long.BYTES);
        return UnsafeByteOperations.unsafeWrap(bytes);
    }

    /** The next higher id. Wraps around from {@link #MAX} to {@link #ZERO}. */
    public StreamId next() {
        return new StreamId(millis + (sequence == -1 ? 1 : 0), sequence + 1);
    }

    /** The next lower id. Wraps around from {@link #ZERO} to {@link #MAX}. */
    public StreamId previous() {
        return new StreamId(millis - (sequence == 0 ? 1 : 0), sequence - 1);
    }

    public boolean isAfter(StreamId other) {
        return compareTo(other) > 0;
    }

    @Override
    public int compareTo(StreamId other) {
        return millis != other.millis
                ? Long.compareUnsigned(millis, other.millis)
                : Long.compareUnsigned(sequence, other.sequence);
    }

    @Override
    public String toString() {
        return Long.toUnsignedString(millis) + "-" + Long.toUnsignedString(sequence);
    }
}
