package io.aitta.topology.reconciler;

import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_MANUAL;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_REPAIR;
import static java.util.Objects.requireNonNull;

import io.aitta.common.Invariant;
import io.aitta.common.NodeId;
import io.aitta.raft.GroupStatus;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Membership;
import io.aitta.topology.Move;
import io.aitta.topology.Move.Outcome;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand.MoveEnd;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Finds the next step of a move from the current state of the partition's group. A pure function, so every orchestrator
 * finds the same step.
 *
 * <pre>
 *   normal:     AddLearner, snapshot transfer and catch-up (SlowDown if necessary), Promote,
 *               Transfer if the old replica is the primary, Remove the old replica, done
 *   cancelled:  Remove the new replica, done. If it is too late for this ({@link #canBeCancelled}), continue as normal
 * </pre>
 *
 * A replica is removed only when its successor has the data and can be reached. A voter is removed only if a majority
 * of the remaining voters are working, and while its copy is of use, only if all of them are. A new replica that should remain a learner is never promoted.
 *
 * <p>A voter is demoted to a learner in two membership changes: it is removed from the group, and added again as a
 * learner. The topology lists the replica throughout, so it keeps its data. A single change would reach the voter
 * before the change is committed. The replica could then have the longest log without being able to stand for election,
 * and so block elections.
 *
 * <p>Two orchestrators may work at the same time, and commands may arrive late. So the primary's node checks each
 * command against its own topology ({@link #allows}), and rejects commands for finished moves.
 */
public final class MoveSteps {
    /** A voter that lacks at most this many entries can take over as primary almost immediately. */
    static final int CLOSE_ENTRIES = 64;

    /** The wait that is returned when the next membership change would leave the group without a working majority. */
    static final Next NO_MAJORITY = new Next.Wait("waiting for a majority");

    /** The wait that is returned when the next step would discard a copy that the partition may need. */
    static final Next NO_SPARE_COPY = new Next.Wait("waiting for the remaining replicas");

    private MoveSteps() {}

    /** The next step of a move. */
    public sealed interface Next {
        /** Send a command to the primary. */
        record Tell(ReplicaCommand command) implements Next {}

        /** Write the end of the move to the topology. */
        record End(MoveEnd end) implements Next {}

        /**
         * There is nothing to do yet.
         *
         * @param why the reason in a few words for operators, such as "receiving a snapshot"
         */
        record Wait(String why) implements Next {}
    }

    /** The next step while no node is lost. */
    public static Next next(Move move, PartitionReport report) {
        return next(move, report, Set.of());
    }

    /**
     * @param report the report of the partition's current primary
     * @param lost the nodes for which the move no longer waits
     */
    static Next next(Move move, PartitionReport report, Set<NodeId> lost) {
        if (report.transferring()) {
            return new Next.Wait("transferring the primary");
        } else if (!report.serving()) {
            return new Next.Wait("waiting for the primary to be ready");
        } else if (!report.settled()) {
            return new Next.Wait("agreeing on the members");
        }
        return move.cancelling() && canBeCancelled(move, report)
                ? cancel(move, report, lost)
                : advance(move, report, lost);
    }

    /**
     * Whether a move can still be cancelled. It is too late when the new replica is the primary, or has replaced the
     * old one in the group: the move must then be finished.
     */
    public static boolean canBeCancelled(Move move, PartitionReport report) {
        boolean isPrimary = move.to().filter(report.primary()::equals).isPresent();
        Membership members = report.membership();
        boolean hasOldReplicaLeft =
                move.from().filter(from -> !hasFormerRole(from, move, members)).isPresent();
        boolean hasNewReplicaJoined = move.to()
                .map(to -> members.isVoter(to) || move.role() == ReplicaInfo.Role.LEARNER && members.contains(to))
                .orElse(true);
        return !isPrimary && !(hasOldReplicaLeft && hasNewReplicaJoined);
    }

    private static boolean hasFormerRole(NodeId from, Move move, Membership members) {
        return move.demotes() ? members.isVoter(from) : members.contains(from);
    }

    private static Next cancel(Move move, PartitionReport report, Set<NodeId> lost) {
        Membership members = report.membership();
        Optional<NodeId> added = move.to().filter(move.promotes() ? members::isVoter : members::contains);
        if (added.isPresent()) {
            return removeIfSpare(added.get(), move, report, lost);
        }
        return move.to()
                .filter(to -> move.promotes() && !members.contains(to))
                .map(to -> addLearner(to, report))
                .orElseGet(() -> end(move, Outcome.CANCELLED, ""));
    }

    private static Next addLearner(NodeId node, PartitionReport report) {
        return new Next.Tell(new ReplicaCommand.AddLearner(report.partition(), report.primary(), report.term(), node));
    }

    private static Next advance(Move move, PartitionReport report, Set<NodeId> lost) {
        return move.to()
                .flatMap(to -> nextForNewReplica(to, move, report))
                .orElseGet(() -> nextForOldReplica(move, report, lost));
    }

    /** The next step for the new replica; empty if it has its final role. */
    private static Optional<Next> nextForNewReplica(NodeId to, Move move, PartitionReport report) {
        Membership members = report.membership();
        boolean hasReplacedLearner = move.role() == ReplicaInfo.Role.LEARNER && !canBeCancelled(move, report);
        if (members.isVoter(to) || hasReplacedLearner) {
            return Optional.empty();
        } else if (!members.isLearner(to)) {
            return Optional.of(addLearner(to, report));
        }
        GroupStatus.Peer peer = report.peers().get(to);
        if (peer == null || !peer.reachable()) {
            return Optional.of(new Next.Wait("waiting for " + to));
        } else if (peer.needsSnapshot()) {
            return Optional.of(new Next.Wait("receiving a snapshot"));
        } else if (move.role() == ReplicaInfo.Role.LEARNER
                && (peer.caughtUp() || peer.match().isAfter(LogIndex.ZERO))) {
            // Writes are not throttled for a learner, so a distant one may never come closer than a round trip.
            return Optional.empty();
        } else if (!peer.caughtUp() || !report.isWorking(to)) {
            return Optional.of(new Next.Wait("catching up"));
        }
        return report.hasWorkingMajorityOf(members.promoted(to))
                ? tell(new ReplicaCommand.Promote(report.partition(), report.primary(), report.term(), to))
                : Optional.of(NO_MAJORITY);
    }

    private static Next nextForOldReplica(Move move, PartitionReport report, Set<NodeId> lost) {
        Optional<NodeId> leaving = move.from().filter(from -> hasFormerRole(from, move, report.membership()));
        if (leaving.isEmpty()) {
            return move.from()
                    .filter(from -> move.demotes() && !report.membership().contains(from))
                    .map(from -> addLearner(from, report))
                    .orElseGet(() -> end(move, Outcome.DONE, ""));
        }
        NodeId from = leaving.get();
        if (report.membership().voters().equals(List.of(from))) {
            return end(move, Outcome.FAILED, from + " holds the only voter");
        } else if (from.equals(report.primary())) {
            return transferPrimary(move, report);
        }
        // Only the removal of an expendable voter can restore a majority before the successor is ready.
        boolean restoresMajority = isExpendable(from, move, report, lost) && !report.hasMajority();
        return move.to().map(report::isWorking).orElse(true) || restoresMajority
                ? removeIfSpare(from, move, report, lost)
                : NO_SPARE_COPY;
    }

    /**
     * Like {@link #remove}, but a voter stays while any other voter is not working, unless it is expendable. Suppose that
     * two of four voters are unreachable. Removing one would restore the majority, but if that one then returns and the
     * other does not, two copies are left instead of three.
     */
    private static Next removeIfSpare(NodeId member, Move move, PartitionReport report, Set<NodeId> lost) {
        boolean isSpare = !report.membership().isVoter(member)
                || report.membership().without(member).voters().stream().allMatch(report::isWorking)
                || isExpendable(member, move, report, lost);
        Next removal = remove(member, report);
        return isSpare || removal.equals(NO_MAJORITY) ? removal : NO_SPARE_COPY;
    }

    /**
     * Whether a member's copy is not worth keeping: it is too old to catch up, its node is lost, or an administrator wants
     * one replica fewer. A repair proves that its source was lost, even if a new orchestrator has not waited for it yet.
     */
    private static boolean isExpendable(NodeId member, Move move, PartitionReport report, Set<NodeId> lost) {
        if (report.isReachable(member) && report.isUnavailable(member)) {
            return true;
        }
        boolean isSource = move.from().equals(Optional.of(member));
        boolean isLost = lost.contains(member) || isSource && move.cause() == MOVE_CAUSE_REPAIR;
        return isLost && !report.isReachable(member)
                || isSource && move.to().isEmpty() && move.cause() == MOVE_CAUSE_MANUAL;
    }

    /** What the move waits for, with a voter that does not respond if there is one; empty if a step is due. */
    public static Optional<String> obstacle(Move move, PartitionReport report) {
        if (!(next(move, report) instanceof Next.Wait wait)) {
            return Optional.empty();
        }
        return Optional.of(wait.why()
                + report.membership().voters().stream()
                        .flatMap(voter -> report.whySilent(voter).stream())
                        .findFirst()
                        .map(why -> ": " + why)
                        .orElse(""));
    }

    /**
     * Transfers the primary role to the new replica if it lacks only a few entries, otherwise to the voter with the
     * longest log.
     */
    private static Next transferPrimary(Move move, PartitionReport report) {
        Optional<NodeId> successor = move.to().filter(to -> canTakeOver(to, report));
        return successor
                .or(() -> report.membership().voters().stream()
                        .filter(voter -> canTakeOver(voter, report))
                        .max(Comparator.comparing(voter ->
                                requireNonNull(report.peers().get(voter)).match())))
                .<Next>map(target -> new Next.Tell(
                        new ReplicaCommand.Transfer(report.partition(), report.primary(), report.term(), target)))
                .orElseGet(() -> new Next.Wait("waiting for a voter that can take over"));
    }

    /**
     * Whether a node can take over as primary now: it is a voter other than the primary, is working, and lacks only
     * a few entries.
     */
    static boolean canTakeOver(NodeId node, PartitionReport report) {
        GroupStatus.Peer peer = report.peers().get(node);
        return report.membership().isVoter(node)
                && peer != null
                && report.isWorking(node)
                && peer.match().plus(CLOSE_ENTRIES).compareTo(report.last()) >= 0;
    }

    /**
     * The step that removes a member other than the primary; {@link #NO_MAJORITY} if the remaining voters would have no
     * working majority.
     */
    static Next remove(NodeId member, PartitionReport report) {
        Membership left = report.membership().without(member);
        return report.hasWorkingMajorityOf(left)
                ? new Next.Tell(new ReplicaCommand.Remove(report.partition(), report.primary(), report.term(), member))
                : NO_MAJORITY;
    }

    private static Optional<Next> tell(ReplicaCommand command) {
        return Optional.of(new Next.Tell(command));
    }

    private static Next end(Move move, Outcome outcome, String message) {
        return new Next.End(new MoveEnd(move.id(), outcome, message));
    }

    /**
     * Whether a topology allows a command. The primary's node checks this with its own topology, just before it passes
     * the command to the replica, in the order of arrival. A node's topology never regresses, so after a command for a
     * move, no command for an earlier move is accepted. If the node does not know the move yet, the command will be
     * retried.
     *
     * <p>The next primary's node may have an older topology, in which a finished move still runs, and an outdated
     * orchestrator may ask it for that move's steps. So a primary changes the members only when its topology has its own
     * term. Such a topology was written after the election, and is newer than any on which an earlier primary has acted.
     */
    public static boolean allows(Topology topology, ReplicaCommand command) {
        Optional<PartitionInfo> known = topology.partition(command.partition());
        if (known.isEmpty()) {
            return false;
        }
        PartitionInfo partition = known.get();
        Move move = topology.moves().byPartition().get(command.partition());
        boolean hasTerm = !command.term().isNewerThan(partition.term());
        if (command instanceof ReplicaCommand.AddLearner add) {
            return hasTerm && (isAddedBy(add.learner(), move) || endsAsLearner(add.learner(), move));
        } else if (command instanceof ReplicaCommand.Promote promote) {
            return hasTerm
                    && move != null
                    && isAddedBy(promote.learner(), move)
                    && move.role() == ReplicaInfo.Role.VOTER;
        } else if (command instanceof ReplicaCommand.Remove remove) {
            boolean isLost =
                    topology.node(remove.member()).filter(NodeInfo::lost).isPresent();
            return hasTerm
                    && (!partition.isHeldBy(remove.member())
                            || isRemovedBy(remove, move, partition)
                            || move != null && isLost);
        } else if (command instanceof ReplicaCommand.Recover recover) {
            // With several survivors, each would become a group of its own.
            return partition.recovering() && partition.voters().equals(List.of(recover.primary()));
        }
        Invariant.checkKind(
                command, command instanceof ReplicaCommand.Transfer || command instanceof ReplicaCommand.SlowDown);
        return true;
    }

    private static boolean isAddedBy(NodeId learner, @Nullable Move move) {
        // A move that was cancelled too late runs to completion, but no longer needs a learner to be added.
        return move != null && !move.cancelling() && move.to().equals(Optional.of(learner));
    }

    /**
     * Whether the node's replica is added back to the group as a learner by this move: the move demotes it, or promotes
     * it and may be rolled back.
     */
    private static boolean endsAsLearner(NodeId node, @Nullable Move move) {
        return move != null
                && (move.demotes() && move.from().equals(Optional.of(node))
                        || move.promotes() && move.to().equals(Optional.of(node)));
    }

    private static boolean isRemovedBy(ReplicaCommand.Remove remove, @Nullable Move move, PartitionInfo partition) {
        if (move == null) {
            return false;
        }
        boolean isTooLateToCancel = move.to().equals(Optional.of(remove.primary()));
        return move.cancelling() && !isTooLateToCancel
                ? move.to().equals(Optional.of(remove.member()))
                : move.from().equals(Optional.of(remove.member())) && !awaitsPromotion(move, partition);
    }

    /**
     * The topology records a promotion before the old voter is removed. So a removal that arrives earlier was meant for an
     * earlier move between the same nodes, which was cancelled, and would leave the partition a voter short.
     */
    private static boolean awaitsPromotion(Move move, PartitionInfo partition) {
        return move.role() == ReplicaInfo.Role.VOTER
                && move.to().filter(partition.learners()::contains).isPresent();
    }
}
