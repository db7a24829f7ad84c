package io.aitta.storage.journal;

/**
 * The position of a record in the segment files, packed into a {@code long} so that the index needs no object for it:
 * the segment's slot (17 bits), the offset (26) and the length (21). Never 0.
 */
final class Location {
    private static final int LENGTH_BITS = 21;
    private static final int OFFSET_BITS = 26;

    static final int MAX_SEGMENT_BYTES = 1 << OFFSET_BITS;
    /** The number of segments that can exist at the same time. */
    static final int SLOTS = 1 << (Long.SIZE - OFFSET_BITS - LENGTH_BITS);

    private Location() {}

    static long of(long segmentNumber, int offset, int length) {
        if (length >>> LENGTH_BITS != 0 || offset >>> OFFSET_BITS != 0) {
            throw new IllegalArgumentException("no location holds " + length + " bytes at offset " + offset);
        }
        return (segmentNumber << OFFSET_BITS | offset) << LENGTH_BITS | length;
    }

    /** The segment's number modulo {@link #SLOTS}. */
    static int slot(long location) {
        return (int) (location >>> (OFFSET_BITS + LENGTH_BITS));
    }

    static int offset(long location) {
        return (int) (location >>> LENGTH_BITS) & (MAX_SEGMENT_BYTES - 1);
    }

    static int length(long location) {
        return (int) location & ((1 << LENGTH_BITS) - 1);
    }

    static int end(long location) {
        return offset(location) + length(location);
    }
}
