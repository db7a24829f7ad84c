package io.aitta.orchestrator.topology;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;

/**
 * A change of one partition's replicas that is in progress: it adds a replica, removes one, or replaces one by another.
 * A partition has at most one at a time. Its steps are not stored, because the next step follows from the group's
 * membership ({@code MoveSteps}). So any orchestrator can continue a move that another one has begun.
 *
 * <p>While the move is in progress, the partition's replicas include both {@code to} and {@code from}.
 *
 * @param id above 0 and unique in the cluster
 * @param to the node that gets a replica; present if {@code from} is empty
 * @param from the node that loses its replica
 * @param role the final role of the new replica; meaningless if {@code to} is empty
 * @param cancelling whether it is being cancelled: {@code to} is removed, and {@code from} stays
 * @param startedMillis wall-clock time of the orchestrator that began it, in milliseconds since 1970
 * @param replicasBefore {@link PartitionInfo#replicasWanted} before the admin command for this move changed it;
 *     restored if the move is cancelled or fails. Empty: there is nothing to restore
 */
public record Move(
        long id,
        PartitionId partition,
        Optional<NodeId> to,
        Optional<NodeId> from,
        ReplicaInfo.Role role,
        Cause cause,
        boolean cancelling,
        long startedMillis,
        OptionalInt replicasBefore) {
    /** The cause of a move. The most urgent one is first. */
    public enum Cause {
        /** A replica was lost with its node. */
        REPAIR,
        /** An administrator has requested this move. */
        MANUAL,
        /** The partition has too few replicas. */
        FILL,
        /** The replica's node is being drained. */
        DRAIN,
        /** The partition has too many replicas. */
        EXCESS,
        /** Two replicas are in the same zone, or a learner is in the wrong one. */
        ZONE,
        /** Nodes carry more or less than their share. */
        BALANCE
    }

    public Move {
        if (id <= 0 || to.isEmpty() && from.isEmpty() || to.equals(from)) {
            throw new IllegalArgumentException("move " + id + " of " + partition + " from " + from + " to " + to);
        }
    }

    /** A move that leaves the wanted number of replicas as it is. */
    public Move(
            long id,
            PartitionId partition,
            Optional<NodeId> to,
            Optional<NodeId> from,
            ReplicaInfo.Role role,
            Cause cause,
            boolean cancelling,
            long startedMillis) {
        this(id, partition, to, from, role, cause, cancelling, startedMillis, OptionalInt.empty());
    }

    public Move cancelled() {
        return new Move(id, partition, to, from, role, cause, true, startedMillis, replicasBefore);
    }

    public Move withReplicasBefore(OptionalInt before) {
        return new Move(id, partition, to, from, role, cause, cancelling, startedMillis, before);
    }

    /**
     * The partition after this move. The new replica gets the place of the old one in the order of preference.
     *
     * @param isDone whether the move was done, and not cancelled
     */
    public PartitionInfo ended(PartitionInfo before, boolean isDone) {
        if (!isDone) {
            return to.map(before::without).orElse(before);
        }
        PartitionInfo after = before;
        if (to.isPresent()) {
            after = after.withRole(new ReplicaInfo(to.get(), role));
        }
        if (from.isPresent()) {
            after = after.without(from.get());
        }
        if (to.isPresent() && from.isPresent()) {
            List<NodeId> order =
                    before.replicas().stream().map(ReplicaInfo::node).toList();
            after = after.withOrder(to.get(), Math.min(order.indexOf(from.get()), order.indexOf(to.get())));
        }
        boolean isOfLearner = to.isPresent()
                ? role == ReplicaInfo.Role.LEARNER
                : from.filter(before.learners()::contains).isPresent();
        if (isOfLearner && cause == Cause.MANUAL) {
            return after.withKeepsLearners(true);
        }
        // The partition follows the table's learner counts again, so the planner can replace the removed learner.
        return isOfLearner && to.isEmpty() ? after.withKeepsLearners(false) : after;
    }
}
