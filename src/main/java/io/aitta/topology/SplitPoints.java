package io.aitta.topology;

import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.OptionalInt;
import java.util.TreeSet;

/**
 * Where partitions are split: at a bucket boundary. Keys are hashed, so the middle of the slots halves the data and the
 * load too, unless some hash tags are much larger or busier than others.
 */
public final class SplitPoints {
    /**
     * The order in which a table's partitions are split to reach a requested partition count: the slot range with the
     * most buckets first, and among equal ranges the one with the lowest slots.
     */
    public static final Comparator<SlotRange> WIDEST_FIRST =
            Comparator.comparingInt(SplitPoints::buckets).reversed().thenComparingInt(SlotRange::first);

    /** The middle of the slots is good enough if neither half gets more than this share. So noise makes no odd ranges. */
    private static final double EVEN_ENOUGH = 0.6;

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
     * The first bucket of the upper half, for the split that divides a quantity evenly. Empty if there is only one bucket,
     * or nothing to divide.
     *
     * @param weights the quantity in each bucket of {@code slots}, in order
     */
    public static OptionalInt halving(SlotRange slots, double[] weights) {
        double total = Arrays.stream(weights).sum();
        if (weights.length < 2 || total <= 0) {
            return OptionalInt.empty();
        }
        int middle = weights.length / 2;
        int best = middle;
        double smallest = Double.MAX_VALUE;
        double below = 0;
        for (int cut = 1; cut < weights.length; cut++) {
            below += weights[cut - 1];
            double largerHalf = Math.max(below, total - below);
            if (cut == middle && largerHalf <= EVEN_ENOUGH * total) {
                return OptionalInt.of(slots.firstBucket() + middle);
            }
            if (largerHalf < smallest) {
                smallest = largerHalf;
                best = cut;
            }
        }
        return OptionalInt.of(slots.firstBucket() + best);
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
