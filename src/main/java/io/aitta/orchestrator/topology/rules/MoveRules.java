package io.aitta.orchestrator.topology.rules;

import io.aitta.common.NodeId;
import io.aitta.orchestrator.topology.AdminCommand;
import io.aitta.orchestrator.topology.FinishedMove;
import io.aitta.orchestrator.topology.Move;
import io.aitta.orchestrator.topology.Moves;
import io.aitta.orchestrator.topology.PartitionInfo;
import io.aitta.orchestrator.topology.PlannedMove;
import io.aitta.orchestrator.topology.Preference;
import io.aitta.orchestrator.topology.Rejection.Reason;
import io.aitta.orchestrator.topology.ReplicaInfo;
import io.aitta.orchestrator.topology.TableInfo;
import io.aitta.orchestrator.topology.Topology;
import io.aitta.orchestrator.topology.TopologyCommand;
import io.aitta.orchestrator.topology.TopologyCommand.ByAdmin;
import io.aitta.orchestrator.topology.TopologyCommand.MoveEnd;
import io.aitta.orchestrator.topology.TopologyEvent;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeMap;

/**
 * Rules for the beginning, the progress and the end of moves. An admin command that breaks them is rejected. A planned
 * move that breaks them is skipped.
 */
final class MoveRules {
    private MoveRules() {}

    // ---- by admin command ---------------------------------------------------------------------------------------

    static List<TopologyEvent> beginManual(Topology topology, AdminCommand.MoveReplica command, ByAdmin now) {
        PartitionInfo partition = Validation.partition(topology, command.table(), command.partition());
        Validation.requireEpoch(topology, command.expectedEpoch());
        command.from().ifPresent(from -> Validation.node(topology, from));
        command.to().ifPresent(to -> Validation.node(topology, to));
        Move inProgress = topology.moves().byPartition().get(partition.id());
        if (inProgress != null) {
            throw new Validation.Rejected(
                    Reason.MOVE_IN_PROGRESS,
                    Validation.name(partition.id()) + " has a move in progress, number " + inProgress.id()
                            + "; wait until it is over, or cancel it");
        }
        checkNodes(partition, command.from(), command.to());
        command.to().ifPresent(to -> {
            Validation.requireUp(to, now.up());
            Validation.requireNotDraining(Validation.node(topology, to));
        });
        // A replica that moves keeps its role.
        var role = command.to().isPresent() && command.from().isPresent()
                ? partition.replica(command.from().get()).orElseThrow().role()
                : command.learner() ? ReplicaInfo.Role.LEARNER : ReplicaInfo.Role.VOTER;
        var move = new PlannedMove(partition.id(), command.to(), command.from(), role, Move.Cause.MANUAL);
        checkNumber(partition, move);
        checkQuorum(partition, move, now.up());

        Move begun = begun(move, topology.moves().begun() + 1, now.nowMillis());
        TableInfo table = topology.table(partition.id().table()).orElseThrow();
        int wanted = table.replicasWantedOf(partition);
        int before = partition.voters().size();
        int after = votersAfter(partition, move);
        boolean wouldBeUndone = after > before && after > wanted || after < before && after < wanted;
        return wouldBeUndone
                ? List.of(
                        new TopologyEvent.MovesBegun(
                                List.of(begun.withReplicasBefore(OptionalInt.of(partition.replicasWanted())))),
                        new TopologyEvent.ReplicasWanted(partition.id(), after == table.replicas() ? 0 : after))
                : List.of(new TopologyEvent.MovesBegun(List.of(begun)));
    }

    private static void checkNodes(PartitionInfo partition, Optional<NodeId> from, Optional<NodeId> to) {
        Validation.rejectIf(
                from.isEmpty() && to.isEmpty(),
                Reason.NODE_NOT_FOUND,
                "no node is named; name the node that loses its replica of " + Validation.name(partition.id())
                        + ", the node that gets one, or both");
        Validation.rejectIf(
                from.equals(to),
                Reason.ALREADY_A_REPLICA,
                "a node cannot give its replica of " + Validation.name(partition.id())
                        + " to itself; name another one");
        from.ifPresent(node -> Validation.requireReplica(partition, node));
        to.flatMap(partition::replica).ifPresent(held -> {
            throw new Validation.Rejected(
                    Reason.ALREADY_A_REPLICA,
                    "node " + held.node() + " holds a replica of " + Validation.name(partition.id()) + " already"
                            + (held.role() == ReplicaInfo.Role.LEARNER ? ", a learner" : "")
                            + "; choose a node that holds none");
        });
    }

    private static void checkNumber(PartitionInfo partition, PlannedMove move) {
        boolean isVoter = move.role() == ReplicaInfo.Role.VOTER;
        int alike = (isVoter ? partition.voters() : partition.learners()).size();
        Validation.rejectIf(
                move.to().isPresent() && move.from().isEmpty() && alike >= TopologyState.MAX_REPLICAS,
                Reason.BAD_REPLICAS,
                Validation.name(partition.id()) + " has " + alike + " " + (isVoter ? "voters" : "learners")
                        + ", which is the maximum; remove one first");
    }

    /** Rejects a move if the partition has no majority of voters that are up, now or after the move. */
    private static void checkQuorum(PartitionInfo partition, PlannedMove move, Set<NodeId> up) {
        List<NodeId> voters = partition.voters();
        var after = new HashSet<>(voters);
        move.from().ifPresent(after::remove);
        move.to().filter(to -> move.role() == ReplicaInfo.Role.VOTER).ifPresent(after::add);
        String name = Validation.name(partition.id());
        Validation.rejectIf(
                after.isEmpty(),
                Reason.QUORUM_AT_RISK,
                name + " would be left without a voter; add one on another node first");
        Validation.rejectIf(
                !isMajority(voters, up),
                Reason.QUORUM_AT_RISK,
                name + " has no majority now: " + countIn(voters, up) + " of " + voters.size()
                        + " voters are up; bring one back first");
        Validation.rejectIf(
                !isMajority(after, up),
                Reason.QUORUM_AT_RISK,
                name + " would depend on nodes that are down: " + countIn(after, up) + " of " + after.size()
                        + " voters would be up, no majority; bring one back first, or remove one that is down");
    }

    static boolean isMajority(Collection<NodeId> voters, Set<NodeId> up) {
        return 2 * countIn(voters, up) > voters.size();
    }

    private static long countIn(Collection<NodeId> voters, Set<NodeId> up) {
        return voters.stream().filter(up::contains).count();
    }

    private static int votersAfter(PartitionInfo partition, PlannedMove move) {
        int voters = partition.voters().size();
        if (move.to().isPresent() && move.role() == ReplicaInfo.Role.VOTER) {
            voters++;
        }
        if (move.from().filter(partition.voters()::contains).isPresent()) {
            voters--;
        }
        return voters;
    }

    // ---- by plan ------------------------------------------------------------------------------------------------

    static List<TopologyEvent> begin(Topology topology, TopologyCommand.BeginMoves begin) {
        Validation.requireEpoch(topology, OptionalLong.of(begin.expected().value()));
        var taken = new HashSet<>(topology.moves().byPartition().keySet());
        var begun = new ArrayList<Move>();
        for (PlannedMove move : begin.moves()) {
            if (fits(topology, move) && taken.add(move.partition())) {
                begun.add(begun(move, topology.moves().begun() + 1 + begun.size(), begin.nowMillis()));
            }
        }
        return begun.isEmpty() ? List.of() : List.of(new TopologyEvent.MovesBegun(List.copyOf(begun)));
    }

    private static boolean fits(Topology topology, PlannedMove move) {
        try {
            PartitionInfo partition = Validation.partition(topology, move.partition());
            checkNodes(partition, move.from(), move.to());
            checkNumber(partition, move);
            move.to().ifPresent(to -> Validation.requireNotDraining(Validation.node(topology, to)));
            return votersAfter(partition, move) > 0;
        } catch (Validation.Rejected unfit) {
            return false;
        }
    }

    private static Move begun(PlannedMove move, long id, long nowMillis) {
        return new Move(id, move.partition(), move.to(), move.from(), move.role(), move.cause(), false, nowMillis);
    }

    // ---- progress and end ---------------------------------------------------------------------------------------

    /** @param evenIfPromoted also cancel if the new replica is already a voter */
    static List<TopologyEvent> cancel(Topology topology, long id, boolean evenIfPromoted) {
        Move move = topology.moves().inProgress(id).orElseThrow(() -> isOver(topology.moves(), id));
        if (move.cancelling()) {
            return List.of();
        }
        PartitionInfo partition = topology.partition(move.partition()).orElseThrow();
        boolean isPromoted = !evenIfPromoted
                && move.role() == ReplicaInfo.Role.VOTER
                && move.to().filter(partition.voters()::contains).isPresent();
        if (isPromoted) {
            throw new Validation.Rejected(
                    Reason.MOVE_NOT_CANCELLABLE,
                    "move " + move.id() + " cannot be cancelled any more: node "
                            + move.to().get() + " is a voter already; wait until it is over, and move the replica"
                            + " back");
        }
        var events = new ArrayList<TopologyEvent>(List.of(new TopologyEvent.MoveCancelled(move.id())));
        wantedAgain(topology, move).ifPresent(events::add);
        return events;
    }

    private static Validation.Rejected isOver(Moves moves, long id) {
        if (id <= 0 || id > moves.begun()) {
            return new Validation.Rejected(
                    Reason.MOVE_NOT_FOUND,
                    "there is no move " + Long.toUnsignedString(id) + "; list the migrations to see those in progress");
        }
        String how = moves.ended(id).map(ended -> " (" + ended.outcome() + ")").orElse("");
        return new Validation.Rejected(
                Reason.MOVE_NOT_CANCELLABLE, "move " + id + " is over" + how + "; to undo it, move the replica back");
    }

    /**
     * Restores the wanted number of replicas that the admin command for a move has changed. Empty if it did not change
     * it.
     */
    static Optional<TopologyEvent> wantedAgain(Topology topology, Move move) {
        int wanted = topology.partition(move.partition()).orElseThrow().replicasWanted();
        int before = move.replicasBefore().orElse(wanted);
        return before != wanted
                ? Optional.of(new TopologyEvent.ReplicasWanted(move.partition(), before))
                : Optional.empty();
    }

    /**
     * Accepts reports that learners have become voters. Reports about replicas that are not learners change nothing.
     */
    static List<TopologyEvent> promoted(Topology topology, TopologyCommand.ReportPromoted report) {
        List<Preference> news = report.promoted().stream()
                .distinct()
                .filter(requested -> topology.partition(requested.partition())
                        .filter(partition -> partition.learners().contains(requested.primary()))
                        .isPresent())
                .sorted(Comparator.comparing(Preference::partition))
                .toList();
        return news.isEmpty() ? List.of() : List.of(new TopologyEvent.Promoted(news));
    }

    static List<TopologyEvent> end(Topology topology, TopologyCommand.EndMoves end) {
        var ends = new TreeMap<Long, MoveEnd>();
        var events = new ArrayList<TopologyEvent>();
        for (MoveEnd moveEnd : end.ends()) {
            Optional<Move> move = topology.moves().inProgress(moveEnd.id());
            if (move.isPresent()
                    && ends.putIfAbsent(moveEnd.id(), moveEnd) == null
                    && moveEnd.outcome() != FinishedMove.Outcome.DONE) {
                wantedAgain(topology, move.get()).ifPresent(events::add);
            }
        }
        if (ends.isEmpty()) {
            return List.of();
        }
        events.add(new TopologyEvent.MovesEnded(List.copyOf(ends.values()), end.nowMillis()));
        return events;
    }
}
