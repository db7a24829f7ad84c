package io.aitta.topology.reconciler;

import static java.util.Objects.requireNonNull;

import io.aitta.common.Backoff;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.topology.Move;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Primary;
import io.aitta.topology.Topology;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Transfers primary roles to the preferred replicas: a few at a time. It waits until the preferred replica's node has
 * been healthy for long enough, unless the primary's node is draining or in maintenance. Failed attempts are retried with exponential
 * backoff. Not thread-safe.
 */
final class PrimaryTransfers {
    /** An attempt that has not succeeded after this time counts as failed. */
    static final long ATTEMPT_TIMEOUT_NANOS = 10_000_000_000L;

    private static final long INDEX_POLL_NANOS = 2_000_000_000L;

    private static final Backoff BACKOFF_NANOS = new Backoff(5_000_000_000L, 320_000_000_000L);

    /** @param isUrgent whether the current primary's node is being drained or in maintenance */
    private record DesiredTransfer(PartitionInfo partition, NodeId target, boolean isUrgent) {}

    private record Attempt(NodeId target, long sinceNanos) {}

    private record Pause(NodeId target, int failures, long untilNanos) {}

    private final Reconciler.Settings settings;
    private final Map<PartitionId, Attempt> inProgress = new LinkedHashMap<>();
    private final Map<PartitionId, Pause> paused = new HashMap<>();
    private long nextAt;

    PrimaryTransfers(Reconciler.Settings settings) {
        this.settings = settings;
    }

    /** The partitions with a transfer in progress, whose reports are needed. */
    Set<PartitionId> watched() {
        return inProgress.keySet();
    }

    /**
     * The latest time, in nanoseconds, at which {@link #decide} must be called again; {@link Long#MAX_VALUE} if there
     * is no deadline.
     */
    long nextAt() {
        return nextAt;
    }

    void decide(ReconcileContext now) {
        nextAt = Long.MAX_VALUE;
        Map<PartitionId, DesiredTransfer> wanted = wanted(now);
        inProgress.keySet().retainAll(wanted.keySet());
        paused.keySet().removeIf(partition -> !wanted.containsKey(partition));
        abortStale(wanted, now.nowNanos());
        begin(wanted, now);
        inProgress.forEach((partition, attempt) -> {
            PartitionReport report = now.report(partition);
            if (report != null && isReady(report, attempt.target, now.times())) {
                now.submit(new ReplicaCommand.Transfer(partition, report.primary(), report.term(), attempt.target));
            }
        });
    }

    private static boolean isDone(DesiredTransfer wanted, ReconcileContext now) {
        PartitionReport report = now.report(wanted.partition.id());
        return report != null && report.primary().equals(wanted.target);
    }

    private static boolean isReady(PartitionReport report, NodeId target, NodeUptimes times) {
        return report.serving()
                && !report.transferring()
                && report.settled()
                && times.isUp(report.primary())
                && !report.primary().equals(target)
                && MoveSteps.canTakeOver(target, report);
    }

    private void abortStale(Map<PartitionId, DesiredTransfer> wanted, long now) {
        inProgress.entrySet().removeIf(entry -> {
            Attempt attempt = entry.getValue();
            boolean isOther = !attempt.target.equals(requireNonNull(wanted.get(entry.getKey())).target);
            boolean hasFailed = now - attempt.sinceNanos >= ATTEMPT_TIMEOUT_NANOS;
            if (hasFailed && !isOther) {
                Pause last = paused.get(entry.getKey());
                int failures = last != null && last.target.equals(attempt.target) ? last.failures + 1 : 1;
                long pause = BACKOFF_NANOS.delay(failures - 1);
                paused.put(entry.getKey(), new Pause(attempt.target, failures, now + pause));
            }
            return isOther || hasFailed;
        });
    }

    private void begin(Map<PartitionId, DesiredTransfer> wanted, ReconcileContext context) {
        long now = context.nowNanos();
        var ready = new ArrayList<DesiredTransfer>();
        for (DesiredTransfer candidate : wanted.values()) {
            Pause pause = paused.get(candidate.partition.id());
            if (pause != null && pause.target.equals(candidate.target) && now < pause.untilNanos) {
                nextAt = Math.min(nextAt, pause.untilNanos);
            } else if (!inProgress.containsKey(candidate.partition.id())) {
                ready.add(candidate);
            }
        }
        ready.sort((a, b) -> Boolean.compare(b.isUrgent, a.isUrgent));
        // A finished transfer is watched until the topology shows the new primary, but it no longer counts towards the
        // limit, so that the next transfer need not wait for that.
        int unfinished = (int) inProgress.keySet().stream()
                .filter(partition -> !isDone(requireNonNull(wanted.get(partition)), context))
                .count();
        int capacity = Math.max(0, settings.maxTransfers() - unfinished);
        for (DesiredTransfer candidate : ready.subList(0, Math.min(capacity, ready.size()))) {
            inProgress.put(candidate.partition.id(), new Attempt(candidate.target, now));
        }
    }

    private Map<PartitionId, DesiredTransfer> wanted(ReconcileContext now) {
        Map<PartitionId, Move> moves = now.topology().moves().byPartition();
        var all = new LinkedHashMap<PartitionId, DesiredTransfer>();
        for (PartitionInfo partition : now.topology().partitions()) {
            Optional<NodeId> primary = partition.primary().map(Primary::node).filter(now.times()::isUp);
            if (primary.isPresent()
                    && !partition.recovering()
                    && !now.topology().splitting().containsKey(partition.id())) {
                Move move = moves.get(partition.id());
                target(partition, primary.get(), move, now).ifPresent(candidate -> all.put(partition.id(), candidate));
            }
        }
        return all;
    }

    private Optional<DesiredTransfer> target(
            PartitionInfo partition, NodeId primary, @Nullable Move move, ReconcileContext now) {
        boolean isUrgent = isLeaving(now.topology(), primary);
        var indexes = now.indexes();
        if (indexes.hasIndexes(partition.id())) {
            // No event announces that the indexes of a replica have become ready, or unready.
            nextAt = Math.min(nextAt, now.nowNanos() + INDEX_POLL_NANOS);
        }
        boolean isPreferred = primary.equals(now.topology().preferredPrimaryOf(partition));
        if (!isUrgent && (move != null || isPreferred && !indexes.isOverdue(partition.id(), primary))) {
            return Optional.empty();
        }
        Optional<NodeId> best =
                best(partition, move, now).filter(node -> isUrgent || indexes.isReady(partition.id(), node));
        if (best.isEmpty() || best.get().equals(primary)) {
            return Optional.empty();
        }
        long left = settings.returnAfterNanos() - now.times().healthyFor(best.get());
        if (!isUrgent && left > 0 && !indexes.isOverdue(partition.id(), primary)) {
            nextAt = Math.min(nextAt, now.nowNanos() + left);
            return Optional.empty();
        }
        return best.map(target -> new DesiredTransfer(partition, target, isUrgent));
    }

    /**
     * The voter that should be primary: the first in the order of preference that is healthy, is not on a node that sheds
     * its primaries, and is not being moved away. Voters whose search indexes are ready come first, and then those in the
     * table's primary zones and voter zones.
     */
    private static Optional<NodeId> best(PartitionInfo partition, @Nullable Move move, ReconcileContext now) {
        return partition.voters().stream()
                .filter(now.times()::isHealthy)
                .filter(node -> !isLeaving(now.topology(), node))
                .filter(node -> move == null || !move.from().equals(Optional.of(node)))
                .sorted(Comparator.comparing((NodeId node) -> !now.indexes().isReady(partition.id(), node))
                        .thenComparingInt(now.topology().electionRank(partition)))
                .findFirst();
    }

    private static boolean isLeaving(Topology topology, NodeId node) {
        return topology.node(node).filter(NodeInfo::shedsPrimaries).isPresent();
    }
}
