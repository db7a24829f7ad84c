package io.aitta.topology.reconciler;

import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import java.util.Optional;
import java.util.OptionalInt;

/**
 * The size and load of a partition, as its primary has measured them.
 *
 * @param slots the slots that the partition owned when it was measured. A measurement from before a split says nothing
 *     about the two halves
 * @param largestBucketBytes the size of the partition's largest bucket, which no split can divide
 * @param busy the fraction of the last few seconds, 0 to 1, that the primary's actor spent evaluating and applying
 *     writes
 * @param middleBucket the first bucket of the upper half, for the split that divides the bytes most evenly. Empty if the
 *     partition has one bucket, or is too small to tell
 * @param load empty if it is unknown: the primary has not had its role and these slots for long enough
 */
public record PartitionUsage(
        PartitionId partition,
        SlotRange slots,
        long bytes,
        long largestBucketBytes,
        double busy,
        Optional<HotSlot> hot,
        OptionalInt middleBucket,
        Optional<PartitionLoad> load) {
    /** A partition whose load is unknown. */
    public PartitionUsage(
            PartitionId partition,
            SlotRange slots,
            long bytes,
            long largestBucketBytes,
            double busy,
            Optional<HotSlot> hot) {
        this(partition, slots, bytes, largestBucketBytes, busy, hot, OptionalInt.empty(), Optional.empty());
    }

    public PartitionUsage withLoad(PartitionLoad measured) {
        return new PartitionUsage(
                partition, slots, bytes, largestBucketBytes, busy, hot, middleBucket, Optional.of(measured));
    }

    /**
     * A slot that gets most of the writes of a busy partition.
     *
     * @param percent the slot's percentage of the partition's writes
     */
    public record HotSlot(int slot, int percent) {}
}
