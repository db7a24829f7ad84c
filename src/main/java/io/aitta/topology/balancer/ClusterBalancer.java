package io.aitta.topology.balancer;

import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_BALANCE;

import io.aitta.topology.PlannedMove;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;

/**
 * Balances the nodes' total numbers of replicas across tables, after each table has been balanced on its own. In each
 * table, a node's share is rounded up or down. Over many small tables these roundings can add up: a new node might get
 * nothing from a hundred tables with one partition. So replicas move from a node with at least one too many to a node
 * with at least one too few, if their table stays balanced and the move is a tie by {@link NodeCosts}.
 *
 * <p>Each move reduces the sum of the squares of the nodes' deviations from their shares, so the algorithm terminates.
 * A single table never needs such a move.
 */
final class ClusterBalancer {
    // A deviation of one whole replica. Slightly below 1, to allow for floating-point errors.
    private static final double ONE = 1 - 1e-6;

    private final List<TablePlan> tables;
    private final PlanNodes nodes;
    private final NodeCosts costs;
    // By node: its number of voters across all tables, minus its share. Negative if the node has too few.
    private final double[] excess;

    /** @param tables the tables, before any of their moves are planned */
    ClusterBalancer(List<TablePlan> tables, PlanNodes nodes, NodeCosts costs) {
        this.tables = tables;
        this.nodes = nodes;
        this.costs = costs;
        excess = new double[nodes.count()];
        for (TablePlan table : tables) {
            if (!table.table().isMeta()) {
                TableShares shares = table.shares();
                // A voter outside the table's voter zones has no share to compare it with.
                table.projections().forEach(projected -> projected
                        .voters()
                        .forEach(node -> excess[node] += projected.isInVoterZones(node) ? 1 : 0));
                for (int carrier = 0; carrier < shares.carriers().size(); carrier++) {
                    excess[shares.carriers().get(carrier)] -= shares.shares()[carrier];
                }
            }
        }
    }

    /** Adds moves to the plans of the tables that are due for balancing and are balanced on their own. */
    void plan() {
        tables.stream().filter(TablePlan::isBalanced).forEach(this::plan);
    }

    private void plan(TablePlan table) {
        int[] held = new int[nodes.count()];
        table.projections().forEach(projected -> projected.voters().forEach(node -> held[node]++));
        for (int partition = 0; partition < table.projections().size() && isUneven(); partition++) {
            ProjectedPartition projected = table.projections().get(partition);
            if (!projected.isMoving() && projected.voters().stream().allMatch(nodes::isUp)) {
                moveOf(table, partition, held).ifPresent(table.moves()::add);
            }
        }
    }

    private boolean isUneven() {
        return IntStream.range(0, excess.length).anyMatch(this::isAbove)
                && IntStream.range(0, excess.length).anyMatch(this::isBelow);
    }

    private boolean isAbove(int node) {
        return nodes.isCarrier(node) && excess[node] >= ONE;
    }

    private boolean isBelow(int node) {
        return nodes.canAcceptReplicas(node) && excess[node] <= -ONE;
    }

    private Optional<PlannedMove> moveOf(TablePlan table, int partition, int[] held) {
        ProjectedPartition projected = table.projections().get(partition);
        int bestFrom = -1;
        int bestTo = -1;
        double gain = 0;
        for (int from : projected.voters()) {
            for (int to = 0; to < excess.length && isAbove(from); to++) {
                if (isBelow(to)
                        && excess[from] - excess[to] > gain
                        && !projected.isHeldBy(to)
                        && staysBalanced(table.shares(), partition, held, from, to)
                        && costs.isTie(projected, from, to)
                        && nodes.hasSpaceFor(projected, to)) {
                    bestFrom = from;
                    bestTo = to;
                    gain = excess[from] - excess[to];
                }
            }
        }
        if (bestTo < 0) {
            return Optional.empty();
        }
        held[bestFrom]--;
        held[bestTo]++;
        excess[bestFrom]--;
        excess[bestTo]++;
        var move = PlannedMove.replace(projected.id(), nodes.id(bestFrom), nodes.id(bestTo), MOVE_CAUSE_BALANCE);
        costs.apply(projected, move);
        return Optional.of(move);
    }

    private static boolean staysBalanced(TableShares shares, int partition, int[] held, int from, int to) {
        int giver = shares.carrier(from);
        int taker = shares.carrier(to);
        if (giver < 0
                || taker < 0
                || held[from] <= WeightedShares.floor(shares.shares()[giver])
                || held[to] >= WeightedShares.ceiling(shares.shares()[taker])) {
            return false;
        }
        int fromZone = shares.zoneOfCarrier()[giver];
        int toZone = shares.zoneOfCarrier()[taker];
        int[] inZones = shares.inZones(partition);
        return fromZone == toZone
                || inZones[fromZone] > shares.zoneLeast(partition)[fromZone]
                        && inZones[toZone] < shares.zoneMost(partition)[toZone];
    }
}
