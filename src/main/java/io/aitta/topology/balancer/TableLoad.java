package io.aitta.topology.balancer;

import io.aitta.topology.PlannedMove;
import java.util.function.IntPredicate;

/** The number of a table's replicas on each node after all planned moves, and the best node for another one. */
final class TableLoad {
    private final PlanNodes nodes;
    private final int[] replicas;

    TableLoad(PlanNodes nodes, Iterable<ProjectedPartition> holdings) {
        this.nodes = nodes;
        replicas = new int[nodes.count()];
        for (ProjectedPartition holding : holdings) {
            holding.voters().forEach(node -> replicas[node]++);
            holding.learners().forEach(node -> replicas[node]++);
        }
    }

    /** Also reserves the disk space for the move. */
    void apply(PlannedMove move) {
        nodes.reserveSpace(move);
        move.to().filter(id -> !move.promotes()).ifPresent(id -> replicas[nodes.position(id)]++);
        move.from().filter(id -> !move.demotes()).ifPresent(id -> replicas[nodes.position(id)]--);
    }

    /**
     * Chooses the node for another voter of the partition: the one in the zone with the fewest voters of the partition.
     * Among these, one with a learner, which has the data already. Then the one with the fewest replicas of the table in
     * relation to its weight, and then of all tables.
     *
     * @param leaving a voter that does not count; -1: all count
     * @param allowed a further condition for the node; it is only called for nodes that may get replicas and have no
     *     voter of the partition
     * @return the node's position; -1 if there is none
     */
    int bestFor(ProjectedPartition holding, int leaving, IntPredicate allowed) {
        int best = -1;
        int bestInZone = 0;
        for (int node = 0; node < replicas.length; node++) {
            if (!nodes.mayGet(node)
                    || holding.voters().contains(node)
                    || !allowed.test(node)
                    || !nodes.hasSpaceFor(holding, node)) {
                continue;
            }
            int inZone = holding.votersIn(nodes.zoneOf(node), leaving);
            if (best < 0 || inZone < bestInZone || inZone == bestInZone && isBetter(holding, node, best)) {
                best = node;
                bestInZone = inZone;
            }
        }
        return best;
    }

    private boolean isBetter(ProjectedPartition holding, int node, int other) {
        boolean hasData = holding.isHeldBy(node);
        return hasData != holding.isHeldBy(other) ? hasData : compareFilled(node, other, 1) < 0;
    }

    /**
     * Compares the replicas of two nodes in relation to their weights, as if both got {@code more} replicas.
     *
     * @return negative if {@code node} would have fewer than {@code other}
     */
    int compareFilled(int node, int other, int more) {
        int ofTable = Long.compare(
                (long) (replicas[node] + more) * nodes.weight(other),
                (long) (replicas[other] + more) * nodes.weight(node));
        return ofTable != 0
                ? ofTable
                : Long.compare(
                        (long) (nodes.carried(node) + more) * nodes.weight(other),
                        (long) (nodes.carried(other) + more) * nodes.weight(node));
    }

    /** Whether moving a replica from {@code from} to {@code to} would balance the two better. */
    boolean isEvenerAt(int to, int from) {
        return (2L * replicas[to] + 1) * nodes.weight(from) < (2L * replicas[from] - 1) * nodes.weight(to);
    }
}
