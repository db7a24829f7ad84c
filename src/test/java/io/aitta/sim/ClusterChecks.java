package io.aitta.sim;

import static io.aitta.sim.SimulationFailure.unless;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.MoveCause;
import io.aitta.raft.GroupStatus;
import io.aitta.raft.Membership;
import io.aitta.topology.Move;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.reconciler.PartitionReport;
import io.aitta.topology.reconciler.ReplicaCommand;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/** Checks every step of every move, and fails at once if a step is not safe. */
final class ClusterChecks {
    /** A node that stopped within this time counts as live: whoever sent the command could not know of it. */
    private static final long GRACE_NANOS = 5_000 * Plan.MS;

    private final ClusterSimulation world;

    /** The removals that have passed {@link #ordered} although another voter was away. */
    private final Set<ReplicaCommand.Remove> givenUp = new HashSet<>();

    ClusterChecks(ClusterSimulation world) {
        this.world = world;
    }

    /**
     * Checks that an orchestrator gives up no copy that waiting would keep. If it knows that a remaining voter is unreachable,
     * the removed voter must have no usable data, or have been away for long, or be unwanted by an administrator.
     */
    void ordered(ReplicaCommand.Remove remove, PartitionReport report, Topology known, SimNode orchestrator) {
        NodeId leaving = remove.member();
        Move move = known.moves().byPartition().get(remove.partition());
        if (move == null
                || !report.membership().isVoter(leaving)
                || report.membership().without(leaving).voters().stream().allMatch(report::isReachable)) {
            return;
        }
        GroupStatus.Peer peer = report.peers().get(leaving);
        boolean isSource = move.from().filter(leaving::equals).isPresent();
        boolean isLost = known.node(leaving).orElseThrow().lost()
                || isSource && move.cause() == MoveCause.MOVE_CAUSE_REPAIR
                || orchestrator.suspectedFor(leaving) >= world.settings.targetTimeoutNanos();
        unless(
                (peer.reachable() ? peer.needsSnapshot() : isLost)
                        || move.to().isEmpty() && move.cause() == MoveCause.MOVE_CAUSE_MANUAL,
                "the copy on %s is given up while another voter is away: %s, %s",
                leaving,
                move,
                report);
        givenUp.add(remove);
    }

    /** Checks a change of membership that was just put into the log. */
    void begun(ReplicaCommand command, Membership before, SimMember primary) {
        long further = before.voters().stream()
                .flatMap(voter -> world.member(voter, command.partition()).stream())
                .filter(voter ->
                        voter.durable().term().isNewerThan(primary.durable().term()))
                .count();
        if (further >= before.majority()
                || primary.group.safety.hasCommittedAfter(primary.durable().term())) {
            // The group is in a newer term: this primary returns from a long pause, and its change is never committed.
            // Counting voters is not enough, because a voter that was removed meanwhile has deleted its term.
            return;
        }
        if (command instanceof ReplicaCommand.Remove remove && before.isVoter(remove.member())) {
            removed(remove, before, primary);
        } else if (command instanceof ReplicaCommand.Promote promote) {
            var last = world.member(promote.learner(), promote.partition())
                    .map(member -> member.durable().log().lastIndex().value())
                    .orElse(0L);
            long needed = primary.durable().log().lastIndex().value() - world.config.maxUncommitted();
            unless(
                    last >= needed && last > 0,
                    "%s of %s is promoted with %s entries of %s",
                    promote.learner(),
                    promote.partition(),
                    last,
                    primary.durable().log().lastIndex());
        }
    }

    /**
     * Checks the removal of a voter. It is allowed only for a move, during one if its node is lost, or if the topology does not list the replica. If a
     * live voter is replaced, its successor must be in its place. A majority of the remaining voters must be live.
     */
    private void removed(ReplicaCommand.Remove remove, Membership before, SimMember primary) {
        Topology topology = world.topology();
        PartitionId id = remove.partition();
        PartitionInfo partition = topology.partition(id).orElseThrow();
        Move move = topology.moves().byPartition().get(id);
        NodeId leaving = remove.member();
        Membership after = before.without(leaving);
        boolean isFrom = move != null && move.from().filter(leaving::equals).isPresent();
        boolean isTo = move != null && move.to().filter(leaving::equals).isPresent();
        // Any move permits the removal of a lost voter, until the primary's node learns that the move has ended.
        boolean isMoving =
                move != null || primary.node.topology().moves().byPartition().containsKey(id);
        unless(
                isFrom
                        || isTo && move.cancelling()
                        || !partition.isHeldBy(leaving)
                        || isMoving && topology.node(leaving).orElseThrow().lost(),
                "%s is removed from %s, but %s and there is %s",
                leaving,
                id,
                partition,
                move);
        boolean isThere =
                world.node(leaving).isRunning() && !primary.node.suspected().contains(leaving);
        long live =
                after.voters().stream().filter(voter -> seemsLive(voter, id)).count();
        // A lost voter is removed early to restore the majority, and may return before the command arrives.
        boolean hasBlockedMajority = givenUp.contains(remove) && live < before.majority();
        if (isFrom
                && isThere
                && !hasBlockedMajority
                && move.to().isPresent()
                && move.role() == ReplicaInfo.Role.VOTER) {
            NodeId successor = move.to().get();
            unless(
                    after.isVoter(successor) && seemsLive(successor, id),
                    "a replica is lost: %s goes from %s, but %s is not in its place; %s",
                    leaving,
                    before,
                    successor,
                    describe(partition));
        }
        unless(live >= after.majority(), "%s goes from %s, and of %s only %s live", leaving, id, after, live);
    }

    private boolean seemsLive(NodeId node, PartitionId id) {
        return world.node(node).seemsToRun(GRACE_NANOS)
                && world.member(node, id)
                        .filter(member -> member.store().applied().value() > 0)
                        .isPresent();
    }

    /** Checks that a node deletes a replica only when it is not a member of the group. */
    void dropped(NodeId node, PartitionId id) {
        Membership members = world.groupOf(id).membership();
        unless(!members.contains(node), "%s throws its replica of %s away, but belongs to %s", node, id, members);
        world.groupOf(id).safety.thrownAway(node);
    }

    /** Describes the first thing that does not match the topology yet; empty: everything does. */
    String unfinished() {
        Topology topology = world.topology();
        if (!topology.moves().inProgress().isEmpty()) {
            Move move = topology.moves().inProgress().get(0);
            return "in progress: " + move
                    + describe(topology.partition(move.partition()).orElseThrow());
        }
        for (PartitionInfo partition : topology.partitions()) {
            String wrong = unfinished(partition);
            if (!wrong.isEmpty()) {
                return wrong;
            }
        }
        for (SimNode node : world.nodes()) {
            for (PartitionId held : node.members().keySet()) {
                boolean isListed = topology.partition(held)
                        .filter(one -> one.isHeldBy(node.id))
                        .isPresent();
                if (!isListed && node.life() != SimNode.Life.DEAD) {
                    return "an orphan: " + held + " on " + node.id;
                }
            }
        }
        return "";
    }

    private String describe(PartitionInfo partition) {
        var text = new StringBuilder("\n  " + partition);
        for (SimNode node : world.nodes()) {
            world.member(node.id, partition.id())
                    .ifPresent(member -> text.append("\n  ")
                            .append(node.id)
                            .append(' ')
                            .append(node.life())
                            .append(" suspects ")
                            .append(node.suspected())
                            .append(' ')
                            .append(node.isRunning() ? member.status() : ""));
        }
        return text.toString();
    }

    private String unfinished(PartitionInfo partition) {
        Membership members = world.groupOf(partition.id()).membership();
        if (!isSame(members, partition)) {
            return partition + " has the members " + members;
        }
        List<SimMember> present = partition.replicas().stream()
                .filter(replica -> world.node(replica.node()).isRunning())
                .flatMap(replica -> world.member(replica.node(), partition.id()).stream())
                .toList();
        if (present.stream()
                .noneMatch(member -> member.isPrimary() && member.status().serving())) {
            return partition.id() + " has no primary";
        }
        long furthest = present.stream()
                .mapToLong(member -> member.store().applied().value())
                .max()
                .orElse(0);
        return present.stream().allMatch(member -> member.store().applied().value() == furthest)
                ? ""
                : partition.id() + " is not the same everywhere";
    }

    static boolean isSame(Membership members, PartitionInfo partition) {
        return new HashSet<>(members.voters()).equals(new HashSet<>(partition.voters()))
                && new HashSet<>(members.learners()).equals(new HashSet<>(partition.learners()));
    }
}
