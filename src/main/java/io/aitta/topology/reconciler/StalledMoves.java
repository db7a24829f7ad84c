package io.aitta.topology.reconciler;

import io.aitta.common.NodeId;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Membership;
import io.aitta.topology.Move;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Finds the moves that make no progress although their partition works. Such a move would block the partition's other
 * moves, and count towards the limits on concurrent moves, for ever. Not thread-safe.
 */
final class StalledMoves {
    /**
     * All that changes when a move makes progress.
     *
     * @param match the end of the new replica's log while that replica lags
     */
    private record Position(boolean isCancelling, Membership members, NodeId primary, Optional<LogIndex> match) {}

    private record Standstill(Position position, long sinceNanos) {}

    private final long timeoutNanos;
    private final Map<Long, Standstill> byMove = new HashMap<>();

    StalledMoves(long timeoutNanos) {
        this.timeoutNanos = timeoutNanos;
    }

    /**
     * Records the move's position, and returns why the move is stalled; empty if it is not.
     *
     * @param report null if there is no current report
     */
    Optional<String> observe(Move move, @Nullable PartitionReport report, long nowNanos) {
        if (report == null || !report.hasMajority() || awaitsSnapshot(move, report)) {
            byMove.remove(move.id());
            return Optional.empty();
        }
        var match = move.to()
                .map(report.peers()::get)
                .filter(peer -> !peer.caughtUp())
                .map(peer -> peer.match());
        var position = new Position(move.cancelling(), report.membership(), report.primary(), match);
        var standstill = byMove.merge(
                move.id(),
                new Standstill(position, nowNanos),
                (last, next) -> last.position().equals(position) ? last : next);
        return nowNanos - standstill.sinceNanos() <= timeoutNanos
                ? Optional.empty()
                : Optional.of("no progress for " + timeoutNanos / 1_000_000_000 + " s: " + obstacle(move, report));
    }

    /** A snapshot may wait behind others and take hours, and reports do not show its progress. */
    private static boolean awaitsSnapshot(Move move, PartitionReport report) {
        return report.peers().entrySet().stream()
                .filter(peer ->
                        report.membership().isVoter(peer.getKey()) || move.to().equals(Optional.of(peer.getKey())))
                .anyMatch(peer -> peer.getValue().reachable() && peer.getValue().needsSnapshot());
    }

    private static String obstacle(Move move, PartitionReport report) {
        return move.to()
                .flatMap(report::whySilent)
                .or(() -> MoveSteps.obstacle(move, report))
                .orElseGet(() -> "the primary on node " + report.primary() + " does not complete the next step");
    }

    void retain(Set<Long> moves) {
        byMove.keySet().retainAll(moves);
    }
}
