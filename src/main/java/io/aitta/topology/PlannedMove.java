package io.aitta.topology;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.MoveCause;
import java.util.Optional;

/**
 * A move as planned, before it is begun: see {@link Move}.
 *
 * @param promotes see {@link Move#promotes}
 * @param demotes see {@link Move#demotes}
 * @param reason the imbalance of CPU time or bytes that the move reduces, as a phrase for operators; otherwise empty
 */
public record PlannedMove(
        PartitionId partition,
        Optional<NodeId> to,
        Optional<NodeId> from,
        ReplicaInfo.Role role,
        MoveCause cause,
        boolean promotes,
        boolean demotes,
        String reason) {
    /** A move that copies the data to {@code to}, and deletes it on {@code from}. */
    public PlannedMove(
            PartitionId partition, Optional<NodeId> to, Optional<NodeId> from, ReplicaInfo.Role role, MoveCause cause) {
        this(partition, to, from, role, cause, false, false, "");
    }

    /**
     * Returns a copy of this voter move that changes the roles of existing replicas instead of copying or deleting
     * data: see {@link Move#promotes} and {@link Move#demotes}.
     */
    public PlannedMove inPlace(boolean promotesLearner, boolean demotesVoter) {
        return new PlannedMove(partition, to, from, role, cause, promotesLearner, demotesVoter, reason);
    }

    public PlannedMove because(String imbalance) {
        return new PlannedMove(partition, to, from, role, cause, promotes, demotes, imbalance);
    }

    /**
     * Whether this move can be applied to the partition: the replicas that the move promotes, demotes or removes exist,
     * and the replica that it creates does not.
     */
    public boolean fits(PartitionInfo held) {
        return to.map(node -> promotes ? held.learners().contains(node) : !held.isHeldBy(node))
                        .orElse(true)
                && from.map(node -> demotes ? held.voters().contains(node) : held.isHeldBy(node))
                        .orElse(true);
    }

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
