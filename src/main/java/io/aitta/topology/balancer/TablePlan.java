package io.aitta.topology.balancer;

import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_BALANCE;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_ZONE;

import io.aitta.common.PartitionId;
import io.aitta.topology.Move;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.PlannedMove;
import io.aitta.topology.ReplicaInfo.Role;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Plans the moves of the partitions of one table, or those of its coordinator: first the repairs, and then, if the table
 * is due for balancing, the moves toward the targets of {@link TableShares}. A move to a node that is temporarily down
 * waits until the node is back. A move that only evens out the counts is left out unless it is a tie by {@link NodeCosts}.
 */
final class TablePlan {
    private final TableInfo table;
    private final PlanNodes nodes;
    private final boolean balancing;
    private final List<ProjectedPartition> projections = new ArrayList<>();
    private final List<PlannedMove> moves = new ArrayList<>();
    private @Nullable TableShares shares;
    private boolean settled = true;
    private boolean hasItsShares = true;

    /** Starts a plan for the table. As a side effect, adds the table's voters to the counts in {@code nodes}. */
    private TablePlan(
            Topology topology,
            TableInfo table,
            List<PartitionInfo> groups,
            Map<PartitionId, Move> inProgress,
            PlanNodes nodes) {
        this.table = table;
        this.nodes = nodes;
        balancing = table.balanceDue() && !topology.moves().balancingPaused();
        for (PartitionInfo partition : groups) {
            var projected = ProjectedPartition.of(table, partition, inProgress.get(partition.id()), nodes);
            if (!partition.id().isCoordinator()) {
                projected.voters().forEach(node -> nodes.carryMore(node, 1));
            }
            projections.add(projected);
        }
    }

    /**
     * Starts a plan for the table's partitions, and another for its coordinator. A coordinator holds no data, so it must
     * not take the place of a partition in a node's share of the table.
     */
    static List<TablePlan> of(Topology topology, TableInfo table, Map<PartitionId, Move> inProgress, PlanNodes nodes) {
        var plans = new ArrayList<TablePlan>();
        plans.add(new TablePlan(topology, table, topology.partitionsOf(table.name()), inProgress, nodes));
        topology.coordinatorOf(table.name())
                .ifPresent(coordinator ->
                        plans.add(new TablePlan(topology, table, List.of(coordinator), inProgress, nodes)));
        return plans;
    }

    boolean isOfCoordinator() {
        return projections.get(0).id().isCoordinator();
    }

    TableInfo table() {
        return table;
    }

    List<ProjectedPartition> projections() {
        return projections;
    }

    List<PlannedMove> moves() {
        return moves;
    }

    TableShares shares() {
        if (shares == null) {
            shares = new TableShares(table, projections, nodes);
        }
        return shares;
    }

    boolean isBalancing() {
        return balancing;
    }

    /** Whether no move is planned for the table, and no voter is still to reach its balanced placement. */
    boolean isQuiet() {
        return settled && moves.isEmpty();
    }

    /** Whether the table was due for balancing and needs no further moves. */
    boolean isBalanced() {
        return balancing && isQuiet() && !table.isMeta();
    }

    /**
     * Plans at most one move for each partition of the table. Must be called only once.
     *
     * @param excess by node, its voters of all tables minus its shares; each planned move updates it
     */
    void planMoves(NodeCosts costs, double[] excess) {
        var replicaCounts = new ReplicaCounts(nodes, costs, projections);
        var repair = new ReplicaRepair(table, nodes, replicaCounts);
        List<List<Integer>> targets =
                balancing ? shares().voters(excess) : Collections.nCopies(projections.size(), List.of());
        for (int partition = 0; partition < projections.size(); partition++) {
            ProjectedPartition projected = projections.get(partition);
            List<Integer> target = targets.get(partition);
            hasItsShares &= projected.voters().containsAll(target);
            settled &= projected.voters().size() >= target.size()
                    && changes(projected, Role.VOTER, target, costs).findAny().isEmpty();
            if (!projected.isMoving()) {
                repair.moveFor(projected, costs.isLarge(projected) ? List.of() : target)
                        .or(() -> moveToward(projected, Role.VOTER, target, costs))
                        .map(move -> repair.inPlace(projected, move))
                        .ifPresent(move -> {
                            replicaCounts.apply(move);
                            add(projected, move, costs, excess);
                        });
            }
        }
        if (balancing
                && isQuiet()
                && projections.stream().anyMatch(one -> !one.learners().isEmpty())) {
            moveToward(shares().learners(costs), Role.LEARNER, costs, excess);
        }
    }

    /** Plans the moves that even out the voters of all tables together, if the table is balanced on its own. */
    void planMovesForTotals(NodeCosts costs, double[] excess) {
        if (isBalanced() && hasItsShares && TableShares.areUneven(excess)) {
            moveToward(shares().votersForTotals(excess, costs), Role.VOTER, costs, excess);
        }
    }

    private void moveToward(List<List<Integer>> targets, Role role, NodeCosts costs, double[] excess) {
        for (int partition = 0; partition < projections.size(); partition++) {
            ProjectedPartition projected = projections.get(partition);
            moveToward(projected, role, targets.get(partition), costs)
                    .ifPresent(move -> add(projected, move, costs, excess));
        }
    }

    /**
     * A move that brings the partition nearer to its target, within one zone if possible, so that the zones stay
     * balanced between the moves. There is none while a voter is down, because a move could then do harm.
     */
    private Optional<PlannedMove> moveToward(
            ProjectedPartition projected, Role role, List<Integer> target, NodeCosts costs) {
        return changes(projected, role, target, costs)
                .filter(change -> projected.voters().stream().allMatch(nodes::isUp)
                        && !nodes.isDraining(change.from)
                        && nodes.canAcceptReplicas(change.to)
                        && nodes.hasSpaceFor(projected, change.to))
                .min(Comparator.comparing(change -> nodes.zoneOf(change.from) != nodes.zoneOf(change.to)))
                .map(change -> new PlannedMove(
                        projected.id(),
                        Optional.of(nodes.id(change.to)),
                        Optional.of(nodes.id(change.from)),
                        role,
                        role == Role.VOTER && isMisplaced(projected, change.from)
                                ? MOVE_CAUSE_ZONE
                                : MOVE_CAUSE_BALANCE));
    }

    private record Change(int from, int to) {}

    /** The changes toward the target that the costs allow, or that weights and zones require. */
    private Stream<Change> changes(ProjectedPartition projected, Role role, List<Integer> target, NodeCosts costs) {
        List<Integer> holders = role == Role.VOTER ? projected.voters() : projected.learners();
        if (holders.containsAll(target)) {
            return Stream.empty();
        }
        return target.stream()
                .filter(to -> !holders.contains(to))
                .flatMap(to ->
                        holders.stream().filter(from -> !target.contains(from)).map(from -> new Change(from, to)))
                .filter(change -> role == Role.VOTER
                        ? shares().keepsZonesRight(projected, change.from, change.to)
                        : projected.learnerGroupOf(change.from).equals(projected.learnerGroupOf(change.to)))
                .filter(change -> costs.isTie(projected, change.from, change.to)
                        || !nodes.isCarrier(change.from)
                        || role == Role.VOTER && isMisplaced(projected, change.from));
    }

    private boolean isMisplaced(ProjectedPartition projected, int voter) {
        return !shares().hasZonesRight(projected) || !projected.isInVoterZones(voter);
    }

    private void add(ProjectedPartition projected, PlannedMove move, NodeCosts costs, double[] excess) {
        moves.add(move);
        costs.apply(projected, move);
        if (move.role() == Role.VOTER) {
            move.to().map(nodes::position).ifPresent(node -> count(node, 1, excess));
            move.from()
                    .map(nodes::position)
                    .filter(projected.voters()::contains)
                    .ifPresent(node -> count(node, -1, excess));
        }
    }

    private void count(int node, int more, double[] excess) {
        nodes.carryMore(node, isOfCoordinator() ? 0 : more);
        // The shares are known only while some table is being balanced, and only then is the excess used.
        excess[node] += shares != null && !table.isMeta() && shares.isCarrier(node) ? more : 0;
    }

    /** Whether the table is still being balanced: moves are planned, in progress, paused, or waiting for a node. */
    boolean isUnbalanced() {
        return table.balanceDue()
                && (!balancing || !isQuiet() || projections.stream().anyMatch(ProjectedPartition::isMoving));
    }
}
