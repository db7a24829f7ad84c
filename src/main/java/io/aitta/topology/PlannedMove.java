package io.aitta.topology;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.MoveCause;
import java.util.Optional;

/** A move as planned, before it is begun: see {@link Move}. */
public record PlannedMove(
        PartitionId partition, Optional<NodeId> to, Optional<NodeId> from, ReplicaInfo.Role role, MoveCause cause) {
    public static PlannedMove replace(PartitionId partition, NodeId from, NodeId to, MoveCause cause) {
        return new PlannedMove(partition, Optional.of(to), Optional.of(from), ReplicaInfo.Role.VOTER, cause);
    }

    public static PlannedMove add(PartitionId partition, NodeId to, ReplicaInfo.Role role, MoveCause cause) {
        return new PlannedMove(partition, Optional.of(to), Optional.empty(), role, cause);
    }

    public static PlannedMove remove(PartitionId partition, NodeId from, MoveCause cause) {
        return new PlannedMove(partition, Optional.empty(), Optional.of(from), ReplicaInfo.Role.VOTER, cause);
    }
}
