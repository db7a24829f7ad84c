package io.aitta.orchestrator.singleton;

import io.aitta.common.ApiEnums;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.orchestrator.topology.FinishedMove;
import io.aitta.orchestrator.topology.FinishedMove.Outcome;
import io.aitta.orchestrator.topology.Move;
import io.aitta.orchestrator.topology.Moves;
import io.aitta.orchestrator.topology.ReplicaInfo;
import io.aitta.proto.record.v1.EndedMoveRecord;
import io.aitta.proto.record.v1.MoveOutcome;
import io.aitta.proto.record.v1.MoveRecord;
import io.aitta.proto.record.v1.MovesRecord;
import io.aitta.proto.record.v1.PartitionIdRecord;
import io.aitta.proto.v1.MoveCause;
import java.util.Optional;
import java.util.OptionalInt;

/** Converts moves to records and back. */
final class MoveCodec {
    private MoveCodec() {}

    static MovesRecord encode(Moves moves) {
        var record = MovesRecord.newBuilder().setBegun(moves.begun()).setBalancingPaused(moves.balancingPaused());
        moves.inProgress().forEach(move -> record.addInProgress(encode(move)));
        for (FinishedMove ended : moves.ended()) {
            record.addEnded(EndedMoveRecord.newBuilder()
                    .setMove(encode(ended.move()))
                    .setOutcome(encode(ended.outcome()))
                    .setMessage(ended.message())
                    .setEndedMillis(ended.endedMillis()));
        }
        return record.build();
    }

    static Moves decode(MovesRecord record) {
        return new Moves(
                record.getBegun(),
                record.getInProgressList().stream().map(MoveCodec::decode).toList(),
                record.getEndedList().stream()
                        .map(ended -> new FinishedMove(
                                decode(ended.getMove()),
                                decode(ended.getOutcome()),
                                ended.getMessage(),
                                ended.getEndedMillis()))
                        .toList(),
                record.getBalancingPaused());
    }

    static MoveRecord encode(Move move) {
        var record = MoveRecord.newBuilder()
                .setId(move.id())
                .setPartition(encode(move.partition()))
                .setTo(move.to().map(NodeId::value).orElse(""))
                .setFrom(move.from().map(NodeId::value).orElse(""))
                .setLearner(move.role() == ReplicaInfo.Role.LEARNER)
                .setCause(ApiEnums.of(MoveCause.class, move.cause().name()).getNumber())
                .setCancelling(move.cancelling())
                .setStartedMillis(move.startedMillis());
        move.replicasBefore().ifPresent(record::setReplicasBefore);
        return record.build();
    }

    static Move decode(MoveRecord record) {
        return new Move(
                record.getId(),
                decode(record.getPartition()),
                nodeOrNone(record.getTo()),
                nodeOrNone(record.getFrom()),
                record.getLearner() ? ReplicaInfo.Role.LEARNER : ReplicaInfo.Role.VOTER,
                cause(record.getCause()),
                record.getCancelling(),
                record.getStartedMillis(),
                record.hasReplicasBefore() ? OptionalInt.of(record.getReplicasBefore()) : OptionalInt.empty());
    }

    static PartitionIdRecord encode(PartitionId id) {
        return PartitionIdRecord.newBuilder()
                .setTable(id.table())
                .setTableEpoch(id.tableEpoch())
                .setPartition(id.partition())
                .build();
    }

    static PartitionId decode(PartitionIdRecord record) {
        return new PartitionId(record.getTable(), record.getTableEpoch(), record.getPartition());
    }

    /** @param id empty: none */
    static Optional<NodeId> nodeOrNone(String id) {
        return id.isEmpty() ? Optional.empty() : Optional.of(new NodeId(id));
    }

    private static MoveOutcome encode(Outcome outcome) {
        return switch (outcome) {
            case DONE -> MoveOutcome.MOVE_DONE;
            case CANCELLED -> MoveOutcome.MOVE_CANCELLED;
            case FAILED -> MoveOutcome.MOVE_FAILED;
        };
    }

    private static Outcome decode(MoveOutcome outcome) {
        return switch (outcome) {
            case MOVE_DONE -> Outcome.DONE;
            case MOVE_CANCELLED -> Outcome.CANCELLED;
            case MOVE_FAILED -> Outcome.FAILED;
            case MOVE_OUTCOME_UNSPECIFIED, UNRECOGNIZED ->
                throw new IllegalArgumentException("a move that ended in a way this build does not know");
        };
    }

    /** @param number the number of a constant of {@code aitta.v1.MoveCause}, which has the same short names */
    private static Move.Cause cause(int number) {
        var cause = MoveCause.forNumber(number);
        if (cause == null || cause == MoveCause.MOVE_CAUSE_UNSPECIFIED) {
            throw new IllegalArgumentException("a move for the unknown cause " + number);
        }
        return Move.Cause.valueOf(ApiEnums.shortName(cause));
    }
}
