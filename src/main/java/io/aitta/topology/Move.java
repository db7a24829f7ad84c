package io.aitta.topology;

import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_MANUAL;

import io.aitta.common.ApiEnums;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.record.v1.MoveRecord;
import io.aitta.proto.v1.Migration;
import io.aitta.proto.v1.MigrationPhase;
import io.aitta.proto.v1.MoveCause;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;

/**
 * A change of one partition's replicas: it adds a replica, removes one, or replaces one by another.
 * A partition has at most one at a time. Its steps are not stored, because the next step follows from the group's
 * membership ({@code MoveSteps}). So any orchestrator can continue a move that another one has begun.
 *
 * <p>While the move is in progress, the partition's replicas include both {@code to} and {@code from}.
 */
public final class Move extends RecordView<MoveRecord> {
    /** How a move ended. The constants have the names of the final phases in {@link MigrationPhase}. */
    public enum Outcome {
        DONE,
        /** The move was cancelled by an admin command, or was a repair whose node has returned. */
        CANCELLED,
        /** The move was cancelled because it could not be finished. */
        FAILED
    }

    private final Optional<NodeId> to;
    private final Optional<NodeId> from;

    Move(MoveRecord record) {
        super(record);
        to = nodeOrNone(message().getTo());
        from = nodeOrNone(message().getFrom());
        if (id() <= 0 || to.equals(from)) {
            throw new IllegalArgumentException("not a move: " + this);
        }
    }

    /** @param id the id of the new move; above 0 and unique in the cluster */
    public static Move begun(long id, PlannedMove plan, long nowMillis) {
        var record = MoveRecord.newBuilder().setTableEpoch(plan.partition().tableEpoch());
        record.getMigrationBuilder()
                .setId(id)
                .setTable(plan.partition().table())
                .setPartition(plan.partition().partition())
                .setTo(plan.to().map(NodeId::value).orElse(""))
                .setFrom(plan.from().map(NodeId::value).orElse(""))
                .setLearner(plan.to().isPresent() && plan.role() == ReplicaInfo.Role.LEARNER)
                .setPromotes(plan.promotes())
                .setDemotes(plan.demotes())
                .setCause(plan.cause())
                .setStartedMillis(nowMillis);
        return new Move(record.build());
    }

    public Migration message() {
        return record.getMigration();
    }

    public long id() {
        return message().getId();
    }

    public PartitionId partition() {
        return new PartitionId(
                message().getTable(), record.getTableEpoch(), message().getPartition());
    }

    /**
     * The node that gets a replica; empty if the move only removes one. At least one of this and {@link #from} is
     * present.
     */
    public Optional<NodeId> to() {
        return to;
    }

    /** The node that loses its replica; empty if the move only adds one. */
    public Optional<NodeId> from() {
        return from;
    }

    /** The role that the new replica has when the move is done; meaningless if the move only removes a replica. */
    public ReplicaInfo.Role role() {
        return message().getLearner() ? ReplicaInfo.Role.LEARNER : ReplicaInfo.Role.VOTER;
    }

    /**
     * Whether the move promotes an existing learner on {@link #to} instead of creating a replica there. If the move is
     * cancelled, that replica becomes a learner again.
     */
    public boolean promotes() {
        return message().getPromotes();
    }

    /** Whether the voter on {@link #from} is demoted to a learner, keeping its data, instead of being deleted. */
    public boolean demotes() {
        return message().getDemotes();
    }

    public MoveCause cause() {
        return message().getCause();
    }

    /**
     * Whether the move is being rolled back: the replica on {@link #to} is removed (or becomes a learner again), and
     * the replica on {@link #from} stays.
     */
    public boolean cancelling() {
        return message().getPhase() == MigrationPhase.MIGRATION_PHASE_ROLLING_BACK;
    }

    /** @throws IllegalArgumentException if the move is in progress */
    public Outcome outcome() {
        return Outcome.valueOf(ApiEnums.shortName(message().getPhase()));
    }

    /**
     * The {@link PartitionInfo#replicasWanted} to restore if the move is cancelled or fails; empty if there is nothing
     * to restore, as for a move that did not change the number.
     */
    public OptionalInt replicasBefore() {
        return record.hasReplicasBefore() ? OptionalInt.of(record.getReplicasBefore()) : OptionalInt.empty();
    }

    public Move withReplicasBefore(OptionalInt before) {
        var next = record.toBuilder().clearReplicasBefore();
        before.ifPresent(next::setReplicasBefore);
        return new Move(next.build());
    }

    public Move cancelled() {
        var next = record.toBuilder();
        next.getMigrationBuilder().setPhase(MigrationPhase.MIGRATION_PHASE_ROLLING_BACK);
        return new Move(next.build());
    }

    public Move finished(Outcome outcome, String why, long nowMillis) {
        var next = record.toBuilder();
        next.getMigrationBuilder()
                .setPhase(ApiEnums.of(MigrationPhase.class, outcome.name()))
                .setPercent(outcome == Outcome.DONE ? 100 : 0)
                .setMessage(why)
                .setEndedMillis(nowMillis);
        return new Move(next.build());
    }

    /**
     * Returns the partition as it will be when this move has ended. The new replica takes the position of the old
     * replica in the order of preference.
     *
     * @param isDone true if the move completed, false if it was cancelled or failed
     */
    public PartitionInfo ended(PartitionInfo before, boolean isDone) {
        if (!isDone) {
            return to.map(node -> promotes() ? before.withDemoted(node) : before.without(node))
                    .orElse(before);
        }
        PartitionInfo after = cause() == MOVE_CAUSE_MANUAL && to.isPresent() ? before.withPlacedByHand(true) : before;
        if (to.isPresent()) {
            after = after.withRole(new ReplicaInfo(to.get(), role()));
        }
        if (from.isPresent()) {
            after = demotes() ? after.withDemoted(from.get()) : after.without(from.get());
        }
        if (to.isPresent() && from.isPresent()) {
            List<NodeId> order =
                    before.replicas().stream().map(ReplicaInfo::node).toList();
            after = after.withOrder(to.get(), Math.min(order.indexOf(from.get()), order.indexOf(to.get())));
        }
        boolean isOfLearner = to.isPresent()
                ? role() == ReplicaInfo.Role.LEARNER
                : from.filter(before.learners()::contains).isPresent();
        if (isOfLearner && cause() == MOVE_CAUSE_MANUAL) {
            return after.withKeepsLearners(true);
        }
        // The partition follows the table's learner counts again, so the planner can replace the removed learner.
        return isOfLearner && to.isEmpty() ? after.withKeepsLearners(false) : after;
    }
}
