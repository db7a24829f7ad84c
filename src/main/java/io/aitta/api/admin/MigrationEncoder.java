package io.aitta.api.admin;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.record.v1.ReplicaReport;
import io.aitta.proto.v1.Migration;
import io.aitta.proto.v1.MigrationPhase;
import io.aitta.raft.GroupStatus;
import io.aitta.topology.Move;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.reconciler.MoveSteps;
import io.aitta.topology.reconciler.PartitionReport;
import java.util.Optional;

/**
 * Converts a replica move to the API's {@code Migration} message, with its phase and progress. Progress is not stored
 * anywhere: it is derived from the Raft group's membership and from the report of the node that receives the replica.
 */
final class MigrationEncoder {
    /** The progress reported when the snapshot transfer completes. The remainder is for catching up. */
    private static final int SNAPSHOT_PERCENT = 90;

    private MigrationEncoder() {}

    static Migration of(Move move, LiveStateCollector.Reports reports) {
        return inProgress(
                move,
                reports.group(move.partition()),
                move.to().flatMap(target -> reports.replica(move.partition(), target)));
    }

    /** The last move of a partition, which may have finished already; empty if there is none. */
    static Optional<Migration> newest(Topology topology, PartitionId partition) {
        Optional<Migration> inProgress = Optional.ofNullable(
                        topology.moves().byPartition().get(partition))
                .map(move -> inProgress(move, Optional.empty(), Optional.empty()).toBuilder()
                        .clearMessage()
                        .build());
        return inProgress.or(() -> topology.moves().ended().stream()
                .filter(ended -> ended.partition().equals(partition))
                .reduce((before, after) -> after)
                .map(Move::message));
    }

    /**
     * @param report the primary's report; empty if no primary has responded
     * @param target the report of the node that receives the replica; empty if there is none
     */
    private static Migration inProgress(Move move, Optional<PartitionReport> report, Optional<ReplicaReport> target) {
        MigrationPhase phase = phase(move, report, target);
        var message = move.message().toBuilder()
                .setPhase(phase)
                .setPercent(percent(move, phase, report, target))
                .setMessage(message(phase, move, report, target));
        target.ifPresent(replica ->
                message.setReceivedBytes(replica.getReceivedBytes()).setSnapshotBytes(replica.getSnapshotBytes()));
        peer(move, report).ifPresent(peer -> message.setLag(lag(report.get(), peer)));
        return message.build();
    }

    private static MigrationPhase phase(Move move, Optional<PartitionReport> report, Optional<ReplicaReport> target) {
        if (move.cancelling()) {
            return MigrationPhase.MIGRATION_PHASE_ROLLING_BACK;
        }
        if (report.isEmpty()) {
            return MigrationPhase.MIGRATION_PHASE_WAITING;
        }
        var group = report.get();
        boolean leaves = move.from().filter(group.membership()::contains).isPresent();
        if (move.to().isPresent() && !hasJoined(move, group)) {
            return arriving(move.to().get(), group, target);
        }
        if (!leaves) {
            // The old replica is gone, but the topology does not show it yet.
            return MigrationPhase.MIGRATION_PHASE_LEAVING;
        }
        boolean leads = move.from().get().equals(group.primary());
        return leads || group.transferring()
                ? MigrationPhase.MIGRATION_PHASE_PRIMARY_TRANSFER
                : MigrationPhase.MIGRATION_PHASE_LEAVING;
    }

    /** Whether the new replica has its final role and has caught up. */
    private static boolean hasJoined(Move move, PartitionReport group) {
        NodeId to = move.to().get();
        if (move.role() == ReplicaInfo.Role.VOTER) {
            return group.membership().isVoter(to);
        }
        var peer = group.peers().get(to);
        return group.membership().isLearner(to) && peer != null && peer.caughtUp();
    }

    private static MigrationPhase arriving(NodeId to, PartitionReport group, Optional<ReplicaReport> target) {
        var peer = group.peers().get(to);
        if (!group.membership().contains(to) || peer == null) {
            return MigrationPhase.MIGRATION_PHASE_WAITING;
        }
        boolean needsSnapshot = peer.needsSnapshot()
                || target.filter(replica -> replica.getSnapshotBytes() > 0).isPresent();
        if (needsSnapshot) {
            return MigrationPhase.MIGRATION_PHASE_SNAPSHOT;
        }
        return to.equals(group.slowedFor())
                ? MigrationPhase.MIGRATION_PHASE_SLOWING_DOWN
                : MigrationPhase.MIGRATION_PHASE_CATCHING_UP;
    }

    private static int percent(
            Move move, MigrationPhase phase, Optional<PartitionReport> report, Optional<ReplicaReport> target) {
        return switch (phase) {
            case MIGRATION_PHASE_SNAPSHOT ->
                target.filter(replica -> replica.getSnapshotBytes() > 0)
                        .map(replica ->
                                (int) (Math.min(1.0, (double) replica.getReceivedBytes() / replica.getSnapshotBytes())
                                        * SNAPSHOT_PERCENT))
                        .orElse(0);
            case MIGRATION_PHASE_CATCHING_UP, MIGRATION_PHASE_SLOWING_DOWN ->
                peer(move, report).map(peer -> caughtUp(report.get(), peer)).orElse(0);
            case MIGRATION_PHASE_PRIMARY_TRANSFER, MIGRATION_PHASE_LEAVING ->
                move.to().isPresent() ? 100 : 0;
            default -> 0;
        };
    }

    private static int caughtUp(PartitionReport group, GroupStatus.Peer peer) {
        if (peer.caughtUp()) {
            return 100;
        }
        long last = group.last().value();
        return last == 0 ? 0 : (int) Math.min(99, (double) peer.match().value() / last * 100);
    }

    private static Optional<GroupStatus.Peer> peer(Move move, Optional<PartitionReport> report) {
        return move.to().flatMap(to -> report.map(group -> group.peers().get(to)));
    }

    private static long lag(PartitionReport group, GroupStatus.Peer peer) {
        return Math.max(0, group.last().value() - peer.match().value());
    }

    private static String message(
            MigrationPhase phase, Move move, Optional<PartitionReport> report, Optional<ReplicaReport> target) {
        if (report.isEmpty()) {
            return "the partition's primary does not respond";
        }
        var silent = move.to().flatMap(report.get()::whySilent);
        if (silent.isPresent()) {
            return silent.get();
        }
        if (phase == MigrationPhase.MIGRATION_PHASE_WAITING && !report.get().settled()) {
            return "waiting for another membership change of the partition";
        }
        if (phase == MigrationPhase.MIGRATION_PHASE_SNAPSHOT
                && target.filter(replica -> replica.getSnapshotBytes() == 0).isPresent()) {
            return "the snapshot transfer has not started: node " + move.to().get()
                    + " fetches its maximum number of snapshots, or its log has an error";
        }
        return obstacle(move, report.get());
    }

    /** Explains why the move's next step cannot start. Empty while a step is running, which the phase already shows. */
    private static String obstacle(Move move, PartitionReport group) {
        boolean isProgressing = group.transferring()
                || !group.settled()
                || peer(move, Optional.of(group))
                        .filter(peer -> !peer.caughtUp())
                        .isPresent();
        return isProgressing ? "" : MoveSteps.obstacle(move, group).orElse("");
    }
}
