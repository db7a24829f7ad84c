package io.aitta.kv.stream;

import com.google.protobuf.ByteString;
import io.aitta.kv.types.Elements;

/** The id of a stream entry: two unsigned numbers. */
public record StreamId(long millis, long sequence) implements Comparable<StreamId> {
    public static final StreamId ZERO = new StreamId(0, 0);
    public static final StreamId MAX = new StreamId(-1, -1);
    public static final int BYTES = 2 * Long.BYTES;

    /** Reads the id at the end of some bytes. Empty bytes, as in a new record, are {@link #ZERO}. */
    public static StreamId decode(ByteString bytes) {
        int at = bytes.size() - BYTES;
        return bytes.isEmpty()
                ? ZERO
                : new StreamId(
                        Elements.numberAt(bytes, at, Long.BYTES),
                        Elements.numberAt(bytes, at + Long.BYTES, Long.BYTES));
    }

    /** The inverse of {@link #toString}. Throws {@link IllegalArgumentException}. */
    public static StreamId of(String text) {
        int dash = Math.max(0, text.indexOf('-'));
        return new StreamId(
                Long.parseUnsignedLong(text.substring(0, dash)), Long.parseUnsignedLong(text.substring(dash + 1)));
    }

    /** Bytes that sort as ids do. */
    public ByteString encode() {
        return Elements.bigEndian(millis, Long.BYTES).concat(Elements.bigEndian(sequence, Long.BYTES));
    }

    /** Wraps around after {@link #MAX}. */
    public StreamId next() {
        return new StreamId(millis + (sequence == -1 ? 1 : 0), sequence + 1);
    }

    /** Wraps around before {@link #ZERO}. */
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
