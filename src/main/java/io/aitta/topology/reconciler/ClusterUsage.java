package io.aitta.topology.reconciler;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.balancer.DiskCapacity;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * The disk usage and the load that the nodes have measured, at one point in time. Nodes that did not respond are
 * missing. Immutable.
 *
 * @param withIdleCore the nodes with enough idle CPU to run another busy partition
 */
public record ClusterUsage(DiskCapacity disks, Map<PartitionId, PartitionUsage> partitions, Set<NodeId> withIdleCore) {
    public static final ClusterUsage UNKNOWN = new ClusterUsage(DiskCapacity.UNLIMITED, Map.of(), Set.of());

    public ClusterUsage {
        partitions = Map.copyOf(partitions);
        withIdleCore = Set.copyOf(withIdleCore);
    }

    /** The size and load of a partition; empty if it has not been measured since its last split. */
    public Optional<PartitionUsage> of(PartitionInfo partition) {
        return Optional.ofNullable(partitions.get(partition.id()))
                .filter(usage -> usage.slots().equals(partition.slots()));
    }

    public ClusterUsage withDisks(DiskCapacity others) {
        return new ClusterUsage(others, partitions, withIdleCore);
    }
}
