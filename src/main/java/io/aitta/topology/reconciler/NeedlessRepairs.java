package io.aitta.topology.reconciler;

import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_REPAIR;

import io.aitta.common.NodeId;
import io.aitta.raft.GroupStatus;
import io.aitta.topology.Move;
import java.util.HashMap;
import java.util.Map;

/**
 * Decides which repairs are cancelled because the lost node has returned with its data. The old replica and the new one
 * race: if the old one has caught up before the new one has its snapshot, the rest of the copy is needless, and so is the
 * rebalance that would move the replica back.
 *
 * <p>A node that comes and goes could restart its repairs forever, and leave its partitions a replica short most of the
 * time. So only one return of a node in a day cancels repairs. A new orchestrator does not know of earlier returns, which
 * costs at most one more cancellation. Not thread-safe.
 */
final class NeedlessRepairs {
    /** Longer than a repair of 1 TB takes at the lowest automatic snapshot bandwidth, which is nine hours. */
    static final long ONCE_PER_NANOS = 24 * 3_600 * 1_000_000_000L;

    /** @param lastMove the id of the newest move at that time. Later repairs are due to another absence */
    private record Return(long atNanos, long lastMove) {}

    private final Map<NodeId, Return> returns = new HashMap<>();

    /** Whether the move is a repair that should be cancelled. If so, it is counted against the node that has returned. */
    boolean tryCancel(Move move, PartitionReport report, ReconcileContext now) {
        if (move.cause() != MOVE_CAUSE_REPAIR
                || move.from().isEmpty()
                || move.to().isEmpty()) {
            return false;
        }
        NodeId from = move.from().get();
        if (!isBack(from, report, now) || !lacksData(move.to().get(), report)) {
            return false;
        }
        returns.values().removeIf(earlier -> now.nowNanos() - earlier.atNanos() >= ONCE_PER_NANOS);
        var first = returns.computeIfAbsent(
                from, any -> new Return(now.nowNanos(), now.topology().moves().begun()));
        return move.id() <= first.lastMove();
    }

    /** Whether the node is healthy and may keep its replica, and that replica has caught up. */
    private static boolean isBack(NodeId node, PartitionReport report, ReconcileContext now) {
        GroupStatus.Peer peer = report.peers().get(node);
        return now.times().isHealthy(node)
                && now.topology()
                        .node(node)
                        .filter(info -> !info.lost() && !info.draining())
                        .isPresent()
                && report.isWorking(node)
                && (peer == null || peer.caughtUp());
    }

    private static boolean lacksData(NodeId target, PartitionReport report) {
        GroupStatus.Peer peer = report.peers().get(target);
        return !report.membership().isVoter(target) && (peer == null || peer.needsSnapshot());
    }
}
