package io.aitta.topology.balancer;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import java.util.Map;
import java.util.Set;

/**
 * What the partitions cost, what the nodes can carry, and what the balancer has seen and done recently. Immutable.
 *
 * @param nodes a node that has not reported its capacity is missing
 * @param partitions a partition whose CPU time is unknown is missing
 * @param lastedNanos how long each imbalance of the previous plan has lasted
 * @param resting the partitions that were recently changed for their cost, and are left alone for now
 * @param automatic false if only the tables that are due for balancing may be changed
 */
public record Costs(
        Map<NodeId, Capacity> nodes,
        Map<PartitionId, Cost> partitions,
        Map<Imbalance, Long> lastedNanos,
        Set<PartitionId> resting,
        boolean automatic) {
    public static final Costs UNKNOWN = new Costs(Map.of(), Map.of(), Map.of(), Set.of(), true);

    /**
     * @param bytes the space that the node's replicas can use
     * @param cores the cores that the node may use, above 0
     */
    public record Capacity(long bytes, double cores) {}

    /** The size of each replica of a partition, and its CPU time per second in each role. */
    public record Cost(long bytes, double primaryCores, double secondaryCores) {}

    public Costs {
        nodes = Map.copyOf(nodes);
        partitions = Map.copyOf(partitions);
        lastedNanos = Map.copyOf(lastedNanos);
        resting = Set.copyOf(resting);
    }
}
