package io.aitta.topology.balancer;

import io.aitta.common.PartitionId;
import io.aitta.topology.Move;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.PlannedMove;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Plans the moves of the partitions of one table, or those of its coordinator. */
final class TablePlan {
    private final TableInfo table;
    private final PlanNodes nodes;
    private final boolean balancing;
    private final List<ProjectedPartition> projections = new ArrayList<>();
    private final List<PlannedMove> moves = new ArrayList<>();
    private @Nullable TableShares shares;
    private boolean settled;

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

    /** Whether no move is planned for the table, and no voter is still to reach its balanced placement. */
    boolean isQuiet() {
        return settled && moves.isEmpty();
    }

    /** Whether the table was due for balancing and needs no further moves. */
    boolean isBalanced() {
        return balancing && isQuiet() && !table.isMeta();
    }

    /** Plans at most one move for each partition of the table. Must be called only once. */
    void planMoves(NodeCosts costs) {
        var replicaCounts = new ReplicaCounts(nodes, costs, projections);
        var repair = new ReplicaRepair(table, nodes, replicaCounts);
        Optional<VoterBalancer> balance =
                balancing ? Optional.of(new VoterBalancer(shares(), projections, nodes, costs)) : Optional.empty();
        settled = true;
        for (int number = 0; number < projections.size(); number++) {
            int partition = number;
            ProjectedPartition projected = projections.get(partition);
            settled &= balance.map(all -> !all.isOpen(partition)).orElse(true);
            if (projected.isMoving()) {
                continue;
            }
            List<Integer> target = balance.filter(all -> !costs.isLarge(projected))
                    .map(all -> all.target(partition))
                    .orElse(List.of());
            repair.moveFor(projected, target)
                    .or(() -> balance.flatMap(all -> all.moveFor(partition)))
                    .map(move -> repair.inPlace(projected, move))
                    .ifPresent(move -> {
                        moves.add(move);
                        replicaCounts.apply(projected, move);
                        carry(projected, move);
                    });
        }
        if (balancing && isQuiet()) {
            moves.addAll(new LearnerBalancer(projections, nodes, repair, replicaCounts).moves());
        }
    }

    private void carry(ProjectedPartition projected, PlannedMove move) {
        if (move.role() == ReplicaInfo.Role.VOTER && !isOfCoordinator()) {
            move.to().map(nodes::position).ifPresent(node -> nodes.carryMore(node, 1));
            move.from()
                    .map(nodes::position)
                    .filter(projected.voters()::contains)
                    .ifPresent(node -> nodes.carryMore(node, -1));
        }
    }

    /** Whether the table is still being balanced: moves are planned, in progress, paused, or waiting for a node. */
    boolean isUnbalanced() {
        return table.balanceDue()
                && (!balancing || !isQuiet() || projections.stream().anyMatch(ProjectedPartition::isMoving));
    }
}
