package io.aitta.common;

import java.util.Optional;

/** Consecutive slots, such as those of a partition, both ends included. See {@link KeyHash}. */
public record SlotRange(int first, int last) {
    public static final SlotRange ALL = new SlotRange(0, KeyHash.SLOTS - 1);

    public SlotRange {
        if (first < 0 || last < first || last >= KeyHash.SLOTS) {
            throw new IllegalArgumentException("not a range of slots: " + first + " to " + last);
        }
    }

    public boolean contains(int slot) {
        return first <= slot && slot <= last;
    }

    public boolean contains(SlotRange other) {
        return first <= other.first && other.last <= last;
    }

    public boolean overlaps(SlotRange other) {
        return first <= other.last && other.first <= last;
    }

    public int firstBucket() {
        return first / KeyHash.SLOTS_PER_BUCKET;
    }

    public int lastBucket() {
        return last / KeyHash.SLOTS_PER_BUCKET;
    }

    public Optional<SlotRange> intersection(SlotRange other) {
        return overlaps(other)
                ? Optional.of(new SlotRange(Math.max(first, other.first), Math.min(last, other.last)))
                : Optional.empty();
    }

    /** The smallest range that contains both ranges. */
    public SlotRange span(SlotRange other) {
        return contains(other) ? this : new SlotRange(Math.min(first, other.first), Math.max(last, other.last));
    }

    /** The one slot of a key. */
    public static SlotRange ofKey(byte[] key) {
        return of(KeyHash.slotOf(key));
    }

    public static SlotRange of(int slot) {
        return new SlotRange(slot, slot);
    }

    /** The slots of consecutive buckets, both ends included. */
    public static SlotRange ofBuckets(int first, int last) {
        return new SlotRange(first * KeyHash.SLOTS_PER_BUCKET, (last + 1) * KeyHash.SLOTS_PER_BUCKET - 1);
    }

    /**
     * Divides all buckets into {@code parts} nearly equal ranges, and returns the range at {@code index}, counted from
     * 0. The partitions of a new table get their slots this way.
     */
    public static SlotRange evenPart(int index, int parts) {
        if (parts < 1 || parts > KeyHash.BUCKETS) {
            throw new IllegalArgumentException("a table has 1 to " + KeyHash.BUCKETS + " partitions, not " + parts);
        }
        return ofBuckets(start(index, parts), start(index + 1, parts) - 1);
    }

    private static int start(int index, int parts) {
        return (index * KeyHash.BUCKETS + parts - 1) / parts;
    }
}
