package io.aitta.partition.routing;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.requests.Placements;
import io.aitta.raft.Membership;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/** Placements for lanes whose attempts a test delivers. The lanes need only a table's partitions, so no node holds a replica. */
interface TablePlacements extends Placements {
    @Override
    default Set<PartitionId> heldBy(NodeId node) {
        return Set.of();
    }

    @Override
    default boolean isHeldBy(NodeId node, PartitionId partition) {
        return false;
    }

    @Override
    default boolean isKnown(NodeId node) {
        return true;
    }

    @Override
    default boolean isElsewhere(NodeId node, PartitionId partition) {
        return true;
    }

    @Override
    default List<NodeId> holdersOf(PartitionId partition) {
        return List.of();
    }

    @Override
    default Optional<NodeId> primaryOf(PartitionId partition) {
        return Optional.empty();
    }

    @Override
    default Optional<Membership> initialVotersOf(PartitionId partition, NodeId node) {
        return Optional.empty();
    }
}
