package io.aitta.topology.reconciler;

import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.topology.SplitPoints;
import io.aitta.topology.reconciler.PartitionLoad.HotBucket;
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
        OptionalInt middleBucket,
        Optional<PartitionLoad> load) {
    /** Below this {@link #busy}, a hot bucket is no limit for writes. It is the lowest value of aitta.split.max-busy. */
    static final double MIN_HOT_BUSY = 0.1;

    /** A partition whose load is unknown. */
    public PartitionUsage(PartitionId partition, SlotRange slots, long bytes, long largestBucketBytes, double busy) {
        this(partition, slots, bytes, largestBucketBytes, busy, OptionalInt.empty(), Optional.empty());
    }

    public PartitionUsage withLoad(PartitionLoad measured) {
        return new PartitionUsage(
                partition, slots, bytes, largestBucketBytes, busy, middleBucket, Optional.of(measured));
    }

    /** The hot bucket of a partition that is busy with writes. Of only two buckets, one always has half of the load. */
    Optional<HotBucket> hot() {
        return load.flatMap(PartitionLoad::hot).filter(hot -> busy >= MIN_HOT_BUSY && SplitPoints.buckets(slots) > 2);
    }
}
