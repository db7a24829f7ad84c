package io.aitta.topology.balancer;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import java.util.Collection;
import java.util.HashMap;
import java.util.Map;

/**
 * How much data the nodes can take, and how large the partitions are, at one point in time. Immutable.
 *
 * @param availableBytes by node, the bytes that it can still take ({@link #available}); a node that is not listed has
 *     no limit
 * @param partitionBytes the size of a partition's largest replica; a partition that is not listed is negligible
 */
public record DiskCapacity(Map<NodeId, Long> availableBytes, Map<PartitionId, Long> partitionBytes) {
    public static final DiskCapacity UNLIMITED = new DiskCapacity(Map.of(), Map.of());

    /**
     * Moves fill a node up to this percentage of the space that its store can use. The remaining space is for growth
     * and compaction: a node that was filled up to its disk reserve would reject the next write.
     */
    public static final int WATERMARK_PERCENT = 80;

    public DiskCapacity {
        availableBytes = Map.copyOf(availableBytes);
        partitionBytes = Map.copyOf(partitionBytes);
    }

    /**
     * The bytes that a node can take until it reaches the watermark; negative if its free space is below its disk
     * reserve.
     *
     * @param bytesAboveReserve the node's free disk space minus its reserve
     * @param storedBytes the total size of the node's replicas
     */
    public static long available(long bytesAboveReserve, long storedBytes) {
        return bytesAboveReserve < 0
                ? -1
                : Math.max(0, (bytesAboveReserve + storedBytes) / 100 * WATERMARK_PERCENT - storedBytes);
    }

    /**
     * Whether the node's free space is below its disk reserve. A partition with a voter on such a node rejects writes.
     */
    public boolean isFull(NodeId node) {
        return availableBytes.getOrDefault(node, 0L) < 0;
    }

    public long bytesOf(PartitionId partition) {
        return partitionBytes.getOrDefault(partition, 0L);
    }

    /** Returns a copy in which any of these nodes with unknown capacity accepts only partitions of negligible size. */
    public DiskCapacity withNoSpaceIfUnknown(Collection<NodeId> nodes) {
        var all = new HashMap<>(availableBytes);
        nodes.forEach(node -> all.putIfAbsent(node, 0L));
        return new DiskCapacity(all, partitionBytes);
    }
}
