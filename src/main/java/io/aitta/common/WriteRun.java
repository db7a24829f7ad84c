package io.aitta.common;

import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.Optional;

/**
 * Consecutive writes that wait together in a Redis connection. To keep their order, the node either sends them to one partition
 * after the other, or sends them all to the coordinator. The router and the estimate of a split share that decision.
 *
 * @param slots the slots of the first writes, without those that no split can separate from the write before
 */
public record WriteRun(List<SlotRange> slots) {
    /** A turn of the coordinator takes about as long as three writes in a row. */
    public static final int MAX_GROUPS = 3;

    /**
     * How many writes of a run are kept for estimates. More would rarely change the result: even with two partitions,
     * this many random keys form at most {@link #MAX_GROUPS} groups in only one of four million runs.
     */
    private static final int MAX_KEPT = 32;

    /** Summarizes a run for later estimates. Empty if it needs no coordinator however the table is split. */
    public static Optional<WriteRun> of(Iterator<SlotRange> writes) {
        var kept = new ArrayList<SlotRange>();
        while (writes.hasNext() && kept.size() < MAX_KEPT) {
            var slots = writes.next();
            var buckets = SlotRange.ofBuckets(slots.firstBucket(), slots.lastBucket());
            if (kept.isEmpty() || !kept.get(kept.size() - 1).equals(buckets)) {
                kept.add(buckets);
            }
        }
        return kept.size() > MAX_GROUPS ? Optional.of(new WriteRun(kept)) : Optional.empty();
    }

    /** Whether writes change their destination, a partition or the coordinator, so often that the coordinator is faster. */
    public static boolean needsCoordinator(Iterator<?> destinations) {
        int groups = 0;
        Object previous = null;
        while (groups <= MAX_GROUPS && destinations.hasNext()) {
            Object next = destinations.next();
            groups += next.equals(previous) ? 0 : 1;
            previous = next;
        }
        return groups > MAX_GROUPS;
    }
}
