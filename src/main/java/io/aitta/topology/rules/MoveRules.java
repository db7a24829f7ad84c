package io.aitta.topology.rules;

import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_MANUAL;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.AddReplicaRequest;
import io.aitta.proto.v1.CancelMigrationRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.MigrateRequest;
import io.aitta.proto.v1.RemoveReplicaRequest;
import io.aitta.topology.Move;
import io.aitta.topology.Moves;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.PlannedMove;
import io.aitta.topology.Preference;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyBuilder;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.TopologyCommand.ByAdmin;
import io.aitta.topology.TopologyCommand.MoveEnd;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Set;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * Rules for the beginning, the progress and the end of moves. An admin command that breaks them is rejected. A planned
 * move that breaks them is skipped.
 */
final class MoveRules {
    private MoveRules() {}

    // ---- by admin command ---------------------------------------------------------------------------------------

    static void addTo(AdminRules rules) {
        rules.add(MigrateRequest.class, MoveRules::migrate);
        rules.add(AddReplicaRequest.class, MoveRules::addReplica);
        rules.add(RemoveReplicaRequest.class, MoveRules::removeReplica);
        rules.add(CancelMigrationRequest.class, MoveRules::cancelManual);
    }

    private static TopologyBuilder migrate(Topology topology, MigrateRequest move, ByAdmin now) {
        Validation.checkPartition(move.getTable(), move.getPartition());
        NodeId from = Validation.nodeId(topology, "from", move.getFrom());
        NodeId to = Validation.nodeId(topology, "to", move.getTo());
        Validation.rejectField(
                from.equals(to),
                ErrorReason.ALREADY_A_REPLICA,
                "to",
                "node " + from + " is both the source and the target; name another target");
        var expected = Validation.expectedEpoch(topology, move.hasExpectedEpoch(), move.getExpectedEpoch());
        var partition = Validation.partition(topology, move.getTable(), move.getPartition());
        return beginManual(topology, partition, expected, Optional.of(from), Optional.of(to), false, now);
    }

    private static TopologyBuilder addReplica(Topology topology, AddReplicaRequest add, ByAdmin now) {
        Validation.checkPartition(add.getTable(), add.getPartition());
        NodeId to = Validation.nodeId(topology, "node", add.getNode());
        var expected = Validation.expectedEpoch(topology, add.hasExpectedEpoch(), add.getExpectedEpoch());
        var partition = Validation.partition(topology, add.getTable(), add.getPartition());
        return beginManual(topology, partition, expected, Optional.empty(), Optional.of(to), add.getLearner(), now);
    }

    private static TopologyBuilder removeReplica(Topology topology, RemoveReplicaRequest remove, ByAdmin now) {
        Validation.checkPartition(remove.getTable(), remove.getPartition());
        NodeId from = Validation.nodeId(topology, "node", remove.getNode());
        var expected = Validation.expectedEpoch(topology, remove.hasExpectedEpoch(), remove.getExpectedEpoch());
        var partition = Validation.partition(topology, remove.getTable(), remove.getPartition());
        return beginManual(topology, partition, expected, Optional.of(from), Optional.empty(), false, now);
    }

    private static TopologyBuilder cancelManual(Topology topology, CancelMigrationRequest cancel) {
        Validation.rejectField(
                cancel.getId() <= 0,
                ErrorReason.MOVE_NOT_FOUND,
                "id",
                "there is no migration " + Long.toUnsignedString(cancel.getId())
                        + "; ListMigrations returns those in progress");
        return cancel(topology, cancel.getId(), false);
    }

    /**
     * Begins a move that an administrator has requested. If the move changes the number of voters, the partition keeps
     * the new number until the next SetTableReplicas command, or until the move is cancelled. After a move of a
     * learner, the partition keeps its learners until the next SetTableLearners command.
     *
     * @param learner whether the new replica is a learner, if the move only adds a replica
     */
    private static TopologyBuilder beginManual(
            Topology topology,
            PartitionInfo partition,
            OptionalLong expectedEpoch,
            Optional<NodeId> from,
            Optional<NodeId> to,
            boolean learner,
            ByAdmin now) {
        Validation.requireEpoch(topology, expectedEpoch);
        from.ifPresent(node -> Validation.node(topology, node));
        to.ifPresent(node -> Validation.node(topology, node));
        Move inProgress = topology.moves().byPartition().get(partition.id());
        if (inProgress != null) {
            throw new Validation.Rejected(
                    ErrorReason.MOVE_IN_PROGRESS,
                    Validation.name(partition.id()) + " has a move in progress, number " + inProgress.id()
                            + "; wait until it is over, or cancel it");
        }
        Validation.rejectIf(
                topology.splitting().containsKey(partition.id()),
                ErrorReason.MOVE_IN_PROGRESS,
                Validation.name(partition.id()) + " is being split; wait until that is over");
        checkNodes(partition, from, to);
        to.ifPresent(node -> {
            Validation.requireUp(node, now.up());
            checkTarget(Validation.node(topology, node));
        });
        // A replica that moves keeps its role.
        var role = to.isPresent() && from.isPresent()
                ? partition.replica(from.get()).orElseThrow().role()
                : learner ? ReplicaInfo.Role.LEARNER : ReplicaInfo.Role.VOTER;
        var move = new PlannedMove(partition.id(), to, from, role, MOVE_CAUSE_MANUAL);
        checkNumber(partition, move);
        checkZone(topology, move);
        checkQuorum(partition, move, now.up());
        checkQuorumInMaintenance(topology, partition, move, now.up());

        var next = topology.toBuilder();
        Move begun = begin(next, move, now.nowMillis());
        TableInfo table = topology.table(partition.id().table()).orElseThrow();
        int wanted = table.replicasWantedOf(partition);
        int before = partition.voters().size();
        int after = votersAfter(partition, move);
        boolean wouldBeUndone = after > before && after > wanted || after < before && after < wanted;
        if (wouldBeUndone) {
            next.put(begun.withReplicasBefore(OptionalInt.of(partition.replicasWanted())));
            setReplicasWanted(next, partition.id(), after == table.replicas() ? 0 : after);
        }
        return next;
    }

    private static void checkTarget(NodeInfo node) {
        Validation.requireNotDraining(node);
        Validation.requireNotInMaintenance(node);
    }

    private static void checkNodes(PartitionInfo partition, Optional<NodeId> from, Optional<NodeId> to) {
        from.ifPresent(node -> Validation.requireReplica(partition, node));
        to.flatMap(partition::replica).ifPresent(held -> {
            throw new Validation.Rejected(
                    ErrorReason.ALREADY_A_REPLICA,
                    "node " + held.node() + " holds a replica of " + Validation.name(partition.id()) + " already"
                            + (held.role() == ReplicaInfo.Role.LEARNER ? ", a learner" : "")
                            + "; choose a node that holds none");
        });
    }

    /**
     * Rejects a move that puts an additional voter outside the table's voter zones, because the planner would undo it
     * at once.
     */
    private static void checkZone(Topology topology, PlannedMove move) {
        TableInfo table = topology.table(move.partition().table()).orElseThrow();
        Predicate<NodeId> isOutside = node -> !table.isVoterZone(topology.zoneOf(node));
        Validation.rejectIf(
                move.role() == ReplicaInfo.Role.VOTER
                        && move.to().filter(isOutside).isPresent()
                        && move.from().filter(isOutside).isEmpty(),
                ErrorReason.BAD_ZONE,
                "table '" + table.name() + "' has its voters in " + String.join(", ", table.voterZones())
                        + "; choose a node there, or change the zones with 'aitta region place'");
    }

    private static void checkNumber(PartitionInfo partition, PlannedMove move) {
        boolean isVoter = move.role() == ReplicaInfo.Role.VOTER;
        int alike = (isVoter ? partition.voters() : partition.learners()).size();
        Validation.rejectIf(
                move.to().isPresent() && move.from().isEmpty() && alike >= TopologyState.MAX_REPLICAS,
                ErrorReason.BAD_REPLICAS,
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
                ErrorReason.QUORUM_AT_RISK,
                name + " would be left without a voter; add one on another node first");
        Validation.rejectIf(
                !isMajority(voters, up),
                ErrorReason.QUORUM_AT_RISK,
                name + " has no majority now: " + countIn(voters, up) + " of " + voters.size()
                        + " voters are up; bring one back first");
        Validation.rejectIf(
                !isMajority(after, up),
                ErrorReason.QUORUM_AT_RISK,
                name + " would depend on nodes that are down: " + countIn(after, up) + " of " + after.size()
                        + " voters would be up, no majority; bring one back first, or remove one that is down");
    }

    /** Rejects the removal of a voter that the majority needs when the nodes in maintenance stop. */
    private static void checkQuorumInMaintenance(
            Topology topology, PartitionInfo partition, PlannedMove move, Set<NodeId> up) {
        var after = new HashSet<>(partition.voters());
        if (move.to().isPresent() || !after.remove(move.from().orElseThrow())) {
            return;
        }
        var staying = new HashSet<>(up);
        staying.removeIf(
                node -> topology.node(node).filter(NodeInfo::inMaintenance).isPresent());
        Validation.rejectIf(
                !isMajority(after, staying),
                ErrorReason.QUORUM_AT_RISK,
                Validation.name(partition.id()) + " would depend on nodes that are in maintenance; wait until their"
                        + " maintenance is over");
    }

    /**
     * The sets of voters that a partition's Raft group may have, whichever steps of its move the group has taken.
     *
     * @param move null if no move is in progress
     */
    static List<Set<NodeId>> possibleVoters(PartitionInfo partition, @Nullable Move move) {
        Set<NodeId> before = new HashSet<>(partition.voters());
        if (move == null) {
            return List.of(before);
        }
        Set<NodeId> promoted = new HashSet<>(before);
        move.to().filter(to -> move.role() == ReplicaInfo.Role.VOTER).ifPresent(promoted::add);
        Set<NodeId> done = new HashSet<>(promoted);
        move.from().ifPresent(done::remove);
        Set<NodeId> rolledBack = new HashSet<>(before);
        move.to().filter(to -> move.cancelling()).ifPresent(rolledBack::remove);
        return List.of(before, promoted, done, rolledBack);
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

    static TopologyBuilder beginPlanned(Topology topology, TopologyCommand.BeginMoves begin) {
        Topology basis = begin.basis();
        Validation.rejectIf(
                basis.moves().begun() != topology.moves().begun()
                        || basis.moves().balancingPaused() != topology.moves().balancingPaused()
                        || !List.copyOf(basis.nodes()).equals(List.copyOf(topology.nodes())),
                ErrorReason.STALE_EPOCH,
                "the moves were planned at epoch " + basis.epoch() + ", and the nodes or the moves have changed since");
        var taken = new HashSet<>(topology.moves().byPartition().keySet());
        taken.addAll(topology.splitting().keySet());
        var next = topology.toBuilder();
        for (PlannedMove move : begin.moves()) {
            if (isUnchanged(move.partition(), basis, topology) && fits(topology, move) && taken.add(move.partition())) {
                begin(next, move, begin.nowMillis());
            }
        }
        return next;
    }

    /**
     * Whether a partition's current and wanted replicas are the same in both topologies. Its primary does not matter.
     */
    private static boolean isUnchanged(PartitionId id, Topology basis, Topology now) {
        return placementOf(id, basis).equals(placementOf(id, now));
    }

    /** The facts about a partition on which a plan depends, for comparison; empty if the partition does not exist. */
    private static Optional<List<Object>> placementOf(PartitionId id, Topology topology) {
        return topology.partition(id).map(partition -> {
            TableInfo table = topology.table(id.table()).orElseThrow();
            return List.of(
                    Set.copyOf(partition.replicas()),
                    partition.slots(),
                    partition.recovering(),
                    partition.keepsLearners(),
                    table.replicasWantedOf(partition),
                    table.learners(),
                    table.voterZones());
        });
    }

    private static boolean fits(Topology topology, PlannedMove move) {
        try {
            PartitionInfo partition = Validation.partition(topology, move.partition());
            checkNumber(partition, move);
            move.to().ifPresent(to -> checkTarget(Validation.node(topology, to)));
            return move.fits(partition) && !move.from().equals(move.to()) && votersAfter(partition, move) > 0;
        } catch (Validation.Rejected unfit) {
            return false;
        }
    }

    private static Move begin(TopologyBuilder next, PlannedMove plan, long nowMillis) {
        var move = Move.begun(next.nextMoveId(), plan, nowMillis);
        next.begin(move).describe("%s%s", Descriptions.begun(move), Descriptions.because(plan.reason()));
        return move;
    }

    // ---- progress and end ---------------------------------------------------------------------------------------

    /** @param evenIfPromoted also cancel if the new replica is already a voter */
    static TopologyBuilder cancel(Topology topology, long id, boolean evenIfPromoted) {
        Move move = topology.moves().inProgress(id).orElseThrow(() -> notInProgress(topology.moves(), id));
        if (move.cancelling()) {
            return topology.toBuilder();
        }
        PartitionInfo partition = topology.partition(move.partition()).orElseThrow();
        boolean isPromoted = !evenIfPromoted
                && move.role() == ReplicaInfo.Role.VOTER
                && move.to().filter(partition.voters()::contains).isPresent();
        if (isPromoted) {
            throw new Validation.Rejected(
                    ErrorReason.MOVE_NOT_CANCELLABLE,
                    "move " + move.id() + " cannot be cancelled any more: node "
                            + move.to().get() + " is a voter already; wait until it is over, and move the replica"
                            + " back");
        }
        var next = topology.toBuilder().put(move.cancelled()).describe("migration %d is being cancelled", id);
        restoreReplicasWanted(topology, next, move);
        return next;
    }

    private static Validation.Rejected notInProgress(Moves moves, long id) {
        if (id <= 0 || id > moves.begun()) {
            return new Validation.Rejected(
                    ErrorReason.MOVE_NOT_FOUND,
                    "there is no move " + Long.toUnsignedString(id) + "; list the migrations to see those in progress");
        }
        String how = moves.ended(id).map(ended -> " (" + ended.outcome() + ")").orElse("");
        return new Validation.Rejected(
                ErrorReason.MOVE_NOT_CANCELLABLE,
                "move " + id + " is over" + how + "; to undo it, move the replica back");
    }

    /** Restores the wanted number of replicas, if the admin command for a move has changed it. */
    static void restoreReplicasWanted(Topology topology, TopologyBuilder next, Move move) {
        int wanted = topology.partition(move.partition()).orElseThrow().replicasWanted();
        int before = move.replicasBefore().orElse(wanted);
        if (before != wanted) {
            setReplicasWanted(next, move.partition(), before);
        }
    }

    private static void setReplicasWanted(TopologyBuilder next, PartitionId id, int wanted) {
        String number = wanted == 0 ? "as many replicas as its table" : Descriptions.count(wanted, "replica");
        next.update(id, partition -> partition.withReplicasWanted(wanted))
                .describe("%s wants %s", Descriptions.of(id), number);
    }

    /**
     * Accepts reports that learners have become voters. Reports about replicas that are not learners change nothing.
     */
    static TopologyBuilder promoted(Topology topology, TopologyCommand.ReportPromoted report) {
        var next = topology.toBuilder();
        for (Preference promoted : new LinkedHashSet<>(report.promoted())) {
            PartitionId id = promoted.partition();
            NodeId node = promoted.primary();
            if (topology.partition(id)
                    .filter(partition -> partition.learners().contains(node))
                    .isPresent()) {
                next.update(id, partition -> partition.withRole(ReplicaInfo.voter(node)))
                        .describe("the replica of %s on node %s became a voter", Descriptions.of(id), node);
            }
        }
        return next;
    }

    static TopologyBuilder end(Topology topology, TopologyCommand.EndMoves command) {
        var ends = new HashMap<Long, MoveEnd>();
        command.ends().forEach(end -> ends.putIfAbsent(end.id(), end));
        var next = topology.toBuilder();
        for (Move move : topology.moves().inProgress()) {
            MoveEnd end = ends.get(move.id());
            if (end == null) {
                continue;
            }
            boolean isDone = end.outcome() == Move.Outcome.DONE;
            if (!isDone) {
                restoreReplicasWanted(topology, next, move);
            }
            UnaryOperator<PartitionInfo> ended = partition -> end.keepsNewVoter()
                    ? partition.withRole(ReplicaInfo.voter(move.to().orElseThrow()))
                    : move.ended(partition, isDone);
            next.update(move.partition(), ended)
                    .end(move, end.outcome(), end.message(), command.nowMillis())
                    .describe("%s", Descriptions.ended(end));
        }
        return next;
    }
}
