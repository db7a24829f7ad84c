package io.aitta.topology.reconciler;

import com.google.protobuf.ByteString;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import java.util.Optional;

/**
 * The size and write load of a partition, as its primary has measured them.
 *
 * @param slots that it owned then; a measurement from before a split says nothing about the halves
 * @param largestBucketBytes the part of {@code bytes} that no split can divide
 * @param busy the share of the last seconds, 0 to 1, in which its actor evaluated and applied writes
 */
public record PartitionUsage(
        PartitionId partition,
        SlotRange slots,
        long bytes,
        long largestBucketBytes,
        double busy,
        Optional<HotSlot> hot) {
    /**
     * A slot that gets most writes of a partition under load.
     *
     * @param key the beginning of its most frequent key, which only administrators may see
     * @param percent its share of the writes
     */
    public record HotSlot(int slot, ByteString key, int percent) {}
}
