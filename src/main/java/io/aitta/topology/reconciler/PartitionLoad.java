package io.aitta.topology.reconciler;

import io.aitta.common.KeyHash;
import java.util.Optional;
import java.util.OptionalInt;

/**
 * What a partition costs in CPU time, averaged over minutes. The unit is cores: seconds of CPU time per second.
 *
 * @param primaryCores the cost of the primary, with the reads that it serves
 * @param secondaryCores the cost of each other replica
 * @param middleBucket the first bucket of the upper half, for the split that divides the load most evenly. Empty if the
 *     partition has one bucket, or too few requests to tell
 * @param hot the bucket that gets at least half of the requests, if there is one
 */
public record PartitionLoad(
        double primaryCores, double secondaryCores, OptionalInt middleBucket, Optional<HotBucket> hot) {
    /** @param percent the bucket's percentage of the partition's load */
    public record HotBucket(int bucket, int percent) {
        /** What to tell operators after the name of the partition. */
        String warning() {
            int firstSlot = bucket * KeyHash.SLOTS_PER_BUCKET;
            return "gets " + percent + " % of its load in bucket " + bucket + " (slots " + firstSlot + " to "
                    + (firstSlot + KeyHash.SLOTS_PER_BUCKET - 1)
                    + "), which no split or move can divide; 'aitta top' shows the hot keys";
        }
    }

    /** A load that is spread evenly over the partition's buckets. */
    public PartitionLoad(double primaryCores, double secondaryCores) {
        this(primaryCores, secondaryCores, OptionalInt.empty(), Optional.empty());
    }
}
