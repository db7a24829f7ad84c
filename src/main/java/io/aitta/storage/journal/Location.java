package io.aitta.storage.journal;

/**
 * The position of a record in the segment files, packed into a {@code long} so that the index needs no object for it:
 * the segment's slot (its number modulo {@link #SLOTS}, 16 bits), the offset (30) and the length (18). Never 0.
 *
 * <p>A length of 128 KiB or more is rounded up to a multiple of 8 KiB. The record's header has the exact length.
 */
final class Location {
    private static final int LENGTH_BITS = 18;
    private static final int OFFSET_BITS = 30;

    /**
     * The highest bit of the length field. If it is set, the other bits count units of {@link #UNIT_BYTES} instead of
     * bytes.
     */
    private static final int ROUNDED = 1 << LENGTH_BITS - 1;

    private static final int UNIT_BYTES = 8 << 10;

    static final int MAX_SEGMENT_BYTES = 1 << OFFSET_BITS;

    /** The number of segments that can exist at the same time. */
    static final int SLOTS = 1 << (Long.SIZE - OFFSET_BITS - LENGTH_BITS);

    private Location() {}

    static long of(long segmentNumber, int offset, int length) {
        if (length < 0 || length > MAX_SEGMENT_BYTES - UNIT_BYTES || offset >>> OFFSET_BITS != 0) {
            throw new IllegalArgumentException("no location holds " + length + " bytes at offset " + offset);
        }
        int encoded = length < ROUNDED ? length : ROUNDED | (length + UNIT_BYTES - 1) / UNIT_BYTES;
        return (segmentNumber << OFFSET_BITS | offset) << LENGTH_BITS | encoded;
    }

    static int slotOf(long segmentNumber) {
        return (int) (segmentNumber % SLOTS);
    }

    /** The segment's number modulo {@link #SLOTS}. */
    static int slot(long location) {
        return (int) (location >>> (OFFSET_BITS + LENGTH_BITS));
    }

    static int offset(long location) {
        return (int) (location >>> LENGTH_BITS) & (MAX_SEGMENT_BYTES - 1);
    }

    static int length(long location) {
        int length = (int) location & ROUNDED - 1;
        return (location & ROUNDED) == 0 ? length : length * UNIT_BYTES;
    }

    static int end(long location) {
        return offset(location) + length(location);
    }
}
