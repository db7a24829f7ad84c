package io.aitta.topology.reconciler;

import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_MANUAL;
import static java.util.Objects.requireNonNull;

import io.aitta.common.Invariant;
import io.aitta.common.NodeId;
import io.aitta.raft.LogIndex;
import io.aitta.topology.Epoch;
import io.aitta.topology.Move;
import io.aitta.topology.Move.Outcome;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Preference;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.TopologyCommand.MoveEnd;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * Advances the moves in progress, by the rules of {@link MoveSteps}. It throttles writes if a learner cannot catch up,
 * and cancels moves whose target is unreachable for too long or runs out of disk space, {@link StalledMoves} and
 * {@link NeedlessRepairs}. Not thread-safe.
 */
final class MoveDriver {
    /** A move may stall this much longer than its target may be away, so a node that cannot start replicas restarts first. */
    private static final long STALL_MARGIN_NANOS = 120_000_000_000L;

    private final Reconciler.Settings settings;

    /**
     * A move, and the topology epoch in which it was first seen in its current state. A report from a node that knew
     * only an older epoch is ignored.
     */
    private record ObservedMove(Move move, Epoch epoch) {}

    /**
     * A learner that has installed its snapshot but still lags.
     *
     * @param progressNanos when the learner's match index was first seen at {@code match}, that is, when it last made
     *     progress
     */
    private record Lag(long sinceNanos, LogIndex match, long progressNanos) {}

    private final Map<Long, ObservedMove> seen = new HashMap<>();
    private final Map<Long, Lag> lags = new HashMap<>();
    /** By move id: how a move ends that this orchestrator has cancelled, and why. */
    private final Map<Long, MoveEnd> cancelReasons = new HashMap<>();

    private final NeedlessRepairs needless = new NeedlessRepairs();
    private final StalledMoves stalled;

    private List<MoveEnd> ends = new ArrayList<>();
    private List<Preference> promoted = new ArrayList<>();
    private List<Long> cancels = new ArrayList<>();

    MoveDriver(Reconciler.Settings settings) {
        this.settings = settings;
        stalled = new StalledMoves(settings.targetTimeoutNanos() + STALL_MARGIN_NANOS);
    }

    void decide(ReconcileContext now) {
        ends = new ArrayList<>();
        promoted = new ArrayList<>();
        cancels = new ArrayList<>();
        var ids = new HashSet<Long>();
        for (Move move : now.topology().moves().inProgress()) {
            ids.add(move.id());
            drive(move, now.topology().partition(move.partition()).orElseThrow(), now);
        }
        forgetOthers(ids);
    }

    private void forgetOthers(Set<Long> ids) {
        seen.keySet().retainAll(ids);
        lags.keySet().retainAll(ids);
        stalled.retain(ids);
        cancelReasons.keySet().retainAll(ids);
    }

    List<MoveEnd> ends() {
        return ends;
    }

    List<Preference> promoted() {
        return promoted;
    }

    List<Long> cancels() {
        return cancels;
    }

    private void drive(Move move, PartitionInfo partition, ReconcileContext now) {
        ObservedMove present = seen.compute(
                move.id(),
                (id, last) -> last != null && last.move.equals(move)
                        ? last
                        : new ObservedMove(move, now.topology().epoch()));
        PartitionReport latest = now.report(move.partition());
        // Take no steps during a forced recovery, which would undo any membership change.
        PartitionReport report =
                latest == null || present.epoch.isNewerThan(latest.epoch()) || partition.recovering() ? null : latest;
        Optional<String> stall = stalled.observe(move, report, now.nowNanos());
        // A new voter that works is kept, because the partition may need its copy.
        boolean hasWorkingVoter = report != null
                && move.to()
                        .filter(report.membership()::isVoter)
                        .filter(report::isWorking)
                        .isPresent();
        String reasonToCancel = move.cancelling()
                ? ""
                : stall.filter(why -> !hasWorkingVoter).orElseGet(() -> reasonToCancel(move, partition, now));
        if (!reasonToCancel.isEmpty() && (report == null || MoveSteps.canBeCancelled(move, report))) {
            cancel(move, Outcome.FAILED, reasonToCancel);
        } else if (report != null && !move.cancelling() && needless.tryCancel(move, report, now)) {
            cancel(move, Outcome.CANCELLED, "node " + move.from().orElseThrow() + " has returned with its data");
        } else if (report != null && !isNewlyPromoted(move, partition, report)) {
            step(move, report, stall, now);
        }
    }

    private void cancel(Move move, Outcome outcome, String why) {
        cancelReasons.put(move.id(), new MoveEnd(move.id(), outcome, why));
        cancels.add(move.id());
    }

    /**
     * Whether the move's learner has become a voter in the Raft group while the topology still lists it as a learner.
     * If so, it is added to {@link #promoted()}: the topology must record the promotion before another voter is
     * removed.
     */
    private boolean isNewlyPromoted(Move move, PartitionInfo partition, PartitionReport report) {
        boolean isNewlyPromoted = report.serving()
                && report.settled()
                && move.to()
                        .filter(report.membership()::isVoter)
                        .flatMap(partition::replica)
                        .filter(replica -> replica.role() == ReplicaInfo.Role.LEARNER)
                        .isPresent()
                && move.role() == ReplicaInfo.Role.VOTER
                && !(move.cancelling() && MoveSteps.canBeCancelled(move, report));
        if (isNewlyPromoted) {
            promoted.add(new Preference(move.partition(), move.to().orElseThrow()));
        }
        return isNewlyPromoted;
    }

    /** The reason to cancel the move; empty if there is none. */
    private String reasonToCancel(Move move, PartitionInfo partition, ReconcileContext now) {
        NodeUptimes times = now.times();
        if (move.to().isPresent()) {
            NodeId to = move.to().get();
            if (now.topology().node(to).filter(NodeInfo::lost).isPresent()) {
                boolean isDeclared = now.topology().node(to).orElseThrow().isDeclaredLost();
                return "node " + to + (isDeclared ? " was declared lost" : " has lost its data directory");
            }
            if (now.capacity().isFull(to)) {
                // As a voter, the new replica would make the partition reject writes.
                return "node " + to + " has run out of disk space";
            }
            return times.unreachableFor(to) > settings.targetTimeoutNanos() ? unreachableReason(to) : "";
        }
        // The removal of a surplus replica must not delay the repair of lost ones.
        boolean isManual = move.cause() == MOVE_CAUSE_MANUAL;
        boolean isSourceVoterUp = move.from()
                .filter(from -> times.isUp(from) && partition.voters().contains(from))
                .isPresent();
        return partition.voters().stream()
                .filter(voter ->
                        !isManual && isSourceVoterUp && times.unreachableFor(voter) > settings.targetTimeoutNanos())
                .findFirst()
                .map(MoveDriver::unreachableReason)
                .orElse("");
    }

    private static String unreachableReason(NodeId node) {
        return "node " + node + " has been away for too long";
    }

    /** @param stall see {@link StalledMoves#observe} */
    private void step(Move move, PartitionReport report, Optional<String> stall, ReconcileContext now) {
        var lost = new HashSet<>(now.times().lost());
        move.to()
                .filter(to -> now.times().unreachableFor(to) > settings.targetTimeoutNanos())
                .ifPresent(lost::add);
        MoveSteps.Next next = MoveSteps.next(move, report, lost);
        if (next.equals(MoveSteps.NO_MAJORITY) || next.equals(MoveSteps.NO_SPARE_COPY)) {
            next = lostVoter(report, now.times())
                    .or(() -> stall)
                    .flatMap(why -> endWithAllVoters(move, report, why))
                    .or(() -> withoutLostVoter(report, now))
                    .orElse(next);
        } else if (next instanceof MoveSteps.Next.Wait && report.serving() && report.settled()) {
            next = stall.flatMap(why -> endWithAllVoters(move, report, why)).orElse(next);
        }
        if (next instanceof MoveSteps.Next.End over) {
            ends.add(explained(move, over.end(), now.times()));
        } else if (next instanceof MoveSteps.Next.Tell tell) {
            boolean isTargetDown = tell.command() instanceof ReplicaCommand.AddLearner add
                    && !move.cancelling()
                    && move.to().equals(Optional.of(add.learner()))
                    && !now.times().isUp(add.learner());
            if (!isTargetDown) {
                now.submit(tell.command());
            }
        } else {
            Invariant.checkKind(next, next instanceof MoveSteps.Next.Wait);
        }
        slowDown(move, report, now);
    }

    /**
     * The step that removes an unreachable voter on a lost node from the Raft group; empty if there is no such voter. A
     * move that waits for such a voter would wait forever, and block the voter's repair. So the voter is removed from
     * the group now, and from the topology after the move, by {@link MembershipAudit}.
     */
    private static Optional<MoveSteps.Next> withoutLostVoter(PartitionReport report, ReconcileContext now) {
        return report.membership().voters().stream()
                .filter(voter -> !report.isReachable(voter))
                .filter(voter ->
                        now.topology().node(voter).filter(NodeInfo::lost).isPresent())
                .findFirst()
                .map(voter -> MoveSteps.remove(voter, report));
    }

    /**
     * Names a voter that is due for repair; empty if there is none. A partition has one move at a time, so a move that
     * waits for this voter and the repair would wait for each other.
     */
    private static Optional<String> lostVoter(PartitionReport report, NodeUptimes times) {
        return report.membership().voters().stream()
                .filter(voter -> !report.isReachable(voter) && times.lost().contains(voter))
                .findFirst()
                .map(voter -> unreachableReason(voter) + ", and the partition needs all other voters");
    }

    /**
     * Ends a move without its last step, the removal of a voter; empty if the move has not come so far. All voters stay,
     * and the planner then repairs or trims the partition.
     */
    private static Optional<MoveSteps.Next> endWithAllVoters(Move move, PartitionReport report, String why) {
        var members = report.membership();
        // Without a majority, no repair can begin. A new replica that is not a voter can still be rolled back.
        if (!report.hasWorkingMajorityOf(members)
                || !move.to().map(members::isVoter).orElse(true)) {
            return Optional.empty();
        }
        return Optional.of(new MoveSteps.Next.End(
                new MoveEnd(move.id(), Outcome.FAILED, why, move.to().isPresent())));
    }

    /** Gives a cancelled move its outcome and reason, if the orchestrator itself cancelled it. */
    private MoveEnd explained(Move move, MoveEnd end, NodeUptimes times) {
        if (end.outcome() != Outcome.CANCELLED) {
            return end;
        }
        MoveEnd own = cancelReasons.get(move.id());
        return own != null
                ? own
                : move.to()
                        .filter(to -> !times.isUp(to))
                        .map(to -> new MoveEnd(end.id(), Outcome.FAILED, unreachableReason(to)))
                        .orElse(end);
    }

    private void slowDown(Move move, PartitionReport report, ReconcileContext now) {
        // Throttle only for a future voter. A replica that stays a learner may be far away, and must never slow writes.
        boolean isLagging = report.serving()
                && !move.cancelling()
                && move.role() == ReplicaInfo.Role.VOTER
                && move.to()
                        .filter(report.membership()::isLearner)
                        .map(report.peers()::get)
                        .filter(peer -> peer.reachable() && !peer.needsSnapshot() && !peer.caughtUp())
                        .filter(peer -> peer.match().isAfter(LogIndex.ZERO))
                        .isPresent();
        if (!isLagging) {
            lags.remove(move.id());
            return;
        }
        long nanos = now.nowNanos();
        LogIndex match =
                requireNonNull(report.peers().get(move.to().orElseThrow())).match();
        Lag lag = lags.merge(
                move.id(),
                new Lag(nanos, match, nanos),
                (last, next) -> last.match.equals(match) ? last : new Lag(last.sinceNanos, match, nanos));
        // Throttling does not help a learner that is making no progress at all.
        if (nanos - lag.sinceNanos >= settings.slowDownAfterNanos()
                && nanos - lag.progressNanos < settings.targetTimeoutNanos()) {
            now.submit(new ReplicaCommand.SlowDown(
                    move.partition(), report.primary(), report.term(), move.to().orElseThrow()));
        }
    }
}
