package io.aitta.topology.reconciler;

import io.aitta.common.KeyHash;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.SplitPoints;
import io.aitta.topology.balancer.DiskCapacity;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * The disk usage and the traffic that the nodes have measured, at one point in time. Nodes that did not respond are
 * missing. Immutable.
 *
 * @param withIdleCore the nodes with enough idle CPU to run another busy partition
 * @param straddling by partition, the fraction of its table's requests that has keys in both of its halves and nowhere
 *     else. These requests would cross partitions after its split. Partitions without such requests are missing
 * @param nodes the capacity of the nodes. A node is missing until it has measured its CPU time for long enough
 */
public record ClusterUsage(
        DiskCapacity disks,
        Map<PartitionId, PartitionUsage> partitions,
        Set<NodeId> withIdleCore,
        Map<PartitionId, Double> straddling,
        IndexReadiness indexes,
        Map<NodeId, NodeUsage> nodes) {
    public static final ClusterUsage UNKNOWN = new ClusterUsage(DiskCapacity.UNLIMITED, Map.of(), Set.of());

    public ClusterUsage {
        partitions = Map.copyOf(partitions);
        withIdleCore = Set.copyOf(withIdleCore);
        straddling = Map.copyOf(straddling);
        nodes = Map.copyOf(nodes);
    }

    /** For a cluster whose nodes' capacities are unknown. */
    public ClusterUsage(
            DiskCapacity disks,
            Map<PartitionId, PartitionUsage> partitions,
            Set<NodeId> withIdleCore,
            Map<PartitionId, Double> straddling,
            IndexReadiness indexes) {
        this(disks, partitions, withIdleCore, straddling, indexes, Map.of());
    }

    public ClusterUsage(DiskCapacity disks, Map<PartitionId, PartitionUsage> partitions, Set<NodeId> withIdleCore) {
        this(disks, partitions, withIdleCore, Map.of());
    }

    /**
     * The fraction of a partition's requests, 0 to 1, that would cross partitions after its split. The partition is
     * assumed to get requests in proportion to its slots, so the result is too high for an unusually busy partition.
     */
    public double crossingIfSplit(PartitionUsage partition) {
        double ofTable = straddling.getOrDefault(partition.partition(), 0.0);
        return Math.min(1, ofTable * KeyHash.BUCKETS / SplitPoints.buckets(partition.slots()));
    }

    /** For a cluster without search indexes. */
    public ClusterUsage(
            DiskCapacity disks,
            Map<PartitionId, PartitionUsage> partitions,
            Set<NodeId> withIdleCore,
            Map<PartitionId, Double> straddling) {
        this(disks, partitions, withIdleCore, straddling, IndexReadiness.NONE);
    }

    /** The size and traffic of a partition; empty if it has not been measured since its last split. */
    public Optional<PartitionUsage> of(PartitionInfo partition) {
        return Optional.ofNullable(partitions.get(partition.id()))
                .filter(usage -> usage.slots().equals(partition.slots()));
    }

    public ClusterUsage withDisks(DiskCapacity others) {
        return new ClusterUsage(others, partitions, withIdleCore, straddling, indexes, nodes);
    }

    public ClusterUsage withNodes(Map<NodeId, NodeUsage> others) {
        return new ClusterUsage(disks, partitions, withIdleCore, straddling, indexes, others);
    }
}
