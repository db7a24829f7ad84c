package io.aitta.topology;

import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import java.util.Comparator;
import java.util.List;
import java.util.TreeSet;

/** Where partitions are split: in the middle, at a bucket boundary. Keys are hashed, so that halves the data too. */
public final class SplitPoints {
    /**
     * The order in which a table's partitions are split to reach a requested partition count: the slot range with the
     * most buckets first, and among equal ranges the one with the lowest slots.
     */
    public static final Comparator<SlotRange> WIDEST_FIRST =
            Comparator.comparingInt(SplitPoints::buckets).reversed().thenComparingInt(SlotRange::first);

    private SplitPoints() {}

    public static int buckets(SlotRange slots) {
        return slots.lastBucket() - slots.firstBucket() + 1;
    }

    public static SlotRange lowerHalf(SlotRange slots) {
        return new SlotRange(slots.first(), upperHalf(slots).first() - 1);
    }

    public static SlotRange upperHalf(SlotRange slots) {
        return new SlotRange((slots.firstBucket() + buckets(slots) / 2) * KeyHash.SLOTS_PER_BUCKET, slots.last());
    }

    /**
     * The slot ranges that result from halving the widest of these partitions until there are {@code wanted} ranges,
     * sorted by first slot.
     */
    public static List<SlotRange> plan(List<PartitionInfo> partitions, int wanted) {
        var ranges = new TreeSet<>(WIDEST_FIRST);
        partitions.forEach(partition -> ranges.add(partition.slots()));
        while (!ranges.isEmpty() && ranges.size() < wanted) {
            SlotRange widest = ranges.pollFirst();
            ranges.add(lowerHalf(widest));
            ranges.add(upperHalf(widest));
        }
        return ranges.stream().sorted(Comparator.comparingInt(SlotRange::first)).toList();
    }
}
