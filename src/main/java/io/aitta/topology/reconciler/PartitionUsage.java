package io.aitta.topology.reconciler;

import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import java.util.Optional;

/**
 * The size and write traffic of a partition, as its primary has measured them.
 *
 * @param slots the slots that the partition owned when it was measured. A measurement from before a split says nothing
 *     about the two halves
 * @param largestBucketBytes the size of the partition's largest bucket, which no split can divide
 * @param busy the fraction of the last few seconds, 0 to 1, that the primary's actor spent evaluating and applying
 *     writes
 */
public record PartitionUsage(
        PartitionId partition,
        SlotRange slots,
        long bytes,
        long largestBucketBytes,
        double busy,
        Optional<HotSlot> hot) {
    /**
     * A slot that gets most of the writes of a busy partition.
     *
     * @param percent the slot's percentage of the partition's writes
     */
    public record HotSlot(int slot, int percent) {}
}
