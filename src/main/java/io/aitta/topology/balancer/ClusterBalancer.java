package io.aitta.topology.balancer;

import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_BALANCE;

import io.aitta.topology.PlannedMove;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;

/**
 * Balances the total load across tables, after each table has been balanced on its own. In each table, a node's share
 * is rounded up or down. Over many small tables these roundings can add up: a new node might get nothing from a hundred
 * tables with one partition. So replicas move from a node with at least one too many to a node with at least one too
 * few, if their table stays balanced.
 *
 * <p>Each move reduces the sum of the squares of the nodes' deviations from their shares, so the algorithm terminates.
 * A single table never needs such a move.
 */
final class ClusterBalancer {
    // Slightly below 1, because of floating-point errors.
    private static final double ONE = 1 - 1e-6;

    private final List<TablePlan> tables;
    private final PlanNodes nodes;
    // By node: its voter count across all tables, minus its share.
    private final double[] beyond;

    /** @param tables the tables, before any of their moves are planned */
    ClusterBalancer(List<TablePlan> tables, PlanNodes nodes) {
        this.tables = tables;
        this.nodes = nodes;
        beyond = new double[nodes.count()];
        for (TablePlan table : tables) {
            if (!table.table().isMeta()) {
                TableShares shares = table.shares();
                // A voter outside the table's voter zones has no share to compare it with.
                table.holdings().forEach(holding -> holding.voters()
                        .forEach(node -> beyond[node] += holding.isInVoterZones(node) ? 1 : 0));
                for (int carrier = 0; carrier < shares.carriers().size(); carrier++) {
                    beyond[shares.carriers().get(carrier)] -= shares.shares()[carrier];
                }
            }
        }
    }

    /** Adds moves to the tables that are due for balancing. */
    void plan() {
        tables.stream().filter(TablePlan::isBalanced).forEach(this::plan);
    }

    private void plan(TablePlan table) {
        int[] held = new int[nodes.count()];
        table.holdings().forEach(holding -> holding.voters().forEach(node -> held[node]++));
        for (int partition = 0; partition < table.holdings().size() && isUneven(); partition++) {
            ProjectedPartition holding = table.holdings().get(partition);
            if (!holding.isMoving() && holding.voters().stream().allMatch(nodes::isUp)) {
                moveOf(table, partition, held).ifPresent(table.moves()::add);
            }
        }
    }

    private boolean isUneven() {
        return IntStream.range(0, beyond.length).anyMatch(this::isAbove)
                && IntStream.range(0, beyond.length).anyMatch(this::isBelow);
    }

    private boolean isAbove(int node) {
        return nodes.isCarrier(node) && beyond[node] >= ONE;
    }

    private boolean isBelow(int node) {
        return nodes.mayGet(node) && beyond[node] <= -ONE;
    }

    private Optional<PlannedMove> moveOf(TablePlan table, int partition, int[] held) {
        ProjectedPartition holding = table.holdings().get(partition);
        int bestFrom = -1;
        int bestTo = -1;
        double gain = 0;
        for (int from : holding.voters()) {
            for (int to = 0; to < beyond.length && isAbove(from); to++) {
                if (isBelow(to)
                        && beyond[from] - beyond[to] > gain
                        && !holding.isHeldBy(to)
                        && staysBalanced(table.shares(), partition, held, from, to)
                        && nodes.hasSpaceFor(holding, to)) {
                    bestFrom = from;
                    bestTo = to;
                    gain = beyond[from] - beyond[to];
                }
            }
        }
        if (bestTo < 0) {
            return Optional.empty();
        }
        held[bestFrom]--;
        held[bestTo]++;
        beyond[bestFrom]--;
        beyond[bestTo]++;
        var move = PlannedMove.replace(holding.id(), nodes.id(bestFrom), nodes.id(bestTo), MOVE_CAUSE_BALANCE);
        nodes.reserveSpace(move);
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
