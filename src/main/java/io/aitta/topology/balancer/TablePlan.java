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

/** Plans the moves of one table. */
final class TablePlan {
    private final TableInfo table;
    private final PlanNodes nodes;
    private final boolean balancing;
    private final List<ProjectedPartition> holdings = new ArrayList<>();
    private final List<PlannedMove> moves = new ArrayList<>();
    private TableShares shares;
    private boolean settled;

    /** Also adds the table's voters to the nodes' load. */
    TablePlan(Topology topology, TableInfo table, Map<PartitionId, Move> inProgress, PlanNodes nodes) {
        this.table = table;
        this.nodes = nodes;
        balancing = table.balanceDue() && !topology.moves().balancingPaused();
        for (PartitionInfo partition : topology.partitionsOf(table.name())) {
            var holding = ProjectedPartition.of(table, partition, inProgress.get(partition.id()), nodes);
            holding.voters().forEach(node -> nodes.carryMore(node, 1));
            holdings.add(holding);
        }
    }

    TableInfo table() {
        return table;
    }

    List<ProjectedPartition> holdings() {
        return holdings;
    }

    List<PlannedMove> moves() {
        return moves;
    }

    TableShares shares() {
        if (shares == null) {
            shares = new TableShares(table, holdings, nodes);
        }
        return shares;
    }

    /** Whether nothing is planned and nothing waits for a node. */
    boolean isQuiet() {
        return settled && moves.isEmpty();
    }

    /** Whether the table was due for balancing and needs no further moves. */
    boolean isBalanced() {
        return balancing && isQuiet() && !table.isMeta();
    }

    /** Must be called only once. */
    void planMoves() {
        var load = new TableLoad(nodes, holdings);
        var repair = new ReplicaRepair(table, nodes, load);
        Optional<VoterBalancer> balance =
                balancing ? Optional.of(new VoterBalancer(shares(), holdings, nodes)) : Optional.empty();
        settled = true;
        for (int number = 0; number < holdings.size(); number++) {
            int partition = number;
            ProjectedPartition holding = holdings.get(partition);
            settled &= balance.map(all -> !all.isOpen(partition)).orElse(true);
            if (holding.isMoving()) {
                continue;
            }
            List<Integer> target = balance.map(all -> all.target(partition)).orElse(List.of());
            repair.moveFor(holding, target)
                    .or(() -> balance.flatMap(all -> all.moveFor(partition)))
                    .map(move -> repair.inPlace(holding, move))
                    .ifPresent(move -> {
                        moves.add(move);
                        load.apply(move);
                        carry(holding, move);
                    });
        }
        if (balancing && isQuiet()) {
            moves.addAll(new LearnerBalancer(holdings, nodes, repair, load).moves());
        }
    }

    private void carry(ProjectedPartition holding, PlannedMove move) {
        if (move.role() == ReplicaInfo.Role.VOTER) {
            move.to().map(nodes::position).ifPresent(node -> nodes.carryMore(node, 1));
            move.from()
                    .map(nodes::position)
                    .filter(holding.voters()::contains)
                    .ifPresent(node -> nodes.carryMore(node, -1));
        }
    }

    /** Whether the table is still being balanced: moves are planned, in progress, paused, or waiting for a node. */
    boolean isUnbalanced() {
        return table.balanceDue()
                && (!balancing || !isQuiet() || holdings.stream().anyMatch(ProjectedPartition::isMoving));
    }
}
