package io.aitta.topology.balancer;

import io.aitta.topology.PlannedMove;
import java.util.function.IntPredicate;

/**
 * Counts a table's replicas on each node as they will be after the moves planned so far, and chooses the best node for
 * an additional replica.
 */
final class ReplicaCounts {
    private final PlanNodes nodes;
    private final NodeCosts costs;
    private final int[] replicas;

    ReplicaCounts(PlanNodes nodes, NodeCosts costs, Iterable<ProjectedPartition> projections) {
        this.nodes = nodes;
        this.costs = costs;
        replicas = new int[nodes.count()];
        for (ProjectedPartition projected : projections) {
            projected.voters().forEach(node -> replicas[node]++);
            projected.learners().forEach(node -> replicas[node]++);
        }
    }

    /** Updates the counts for a newly planned move. */
    void apply(PlannedMove move) {
        move.to().filter(id -> !move.promotes()).ifPresent(id -> replicas[nodes.position(id)]++);
        move.from().filter(id -> !move.demotes()).ifPresent(id -> replicas[nodes.position(id)]--);
    }

    /**
     * Chooses the node for a new replica of the partition. The criteria are, in this order: the zone with the fewest
     * voters of the partition; a node with a learner, which has the data already; for a large partition, the best
     * balance of CPU time and bytes; the fewest replicas of this table relative to the node's weight; the fewest voters
     * of all tables relative to its weight.
     *
     * @param leaving the position of the voter that is being replaced, which is not counted in its zone; -1 if there is
     *     none
     * @param allowed a further condition for the node; it is only called for nodes that may get replicas and have no
     *     voter of the partition
     * @return the node's position; -1 if there is none
     */
    int bestFor(ProjectedPartition projected, int leaving, IntPredicate allowed) {
        int best = -1;
        int bestInZone = 0;
        for (int node = 0; node < replicas.length; node++) {
            if (!nodes.canAcceptReplicas(node)
                    || projected.voters().contains(node)
                    || !allowed.test(node)
                    || !nodes.hasSpaceFor(projected, node)) {
                continue;
            }
            int inZone = projected.votersIn(nodes.zoneOf(node), leaving);
            if (best < 0 || inZone < bestInZone || inZone == bestInZone && isBetter(projected, node, best)) {
                best = node;
                bestInZone = inZone;
            }
        }
        return best;
    }

    private boolean isBetter(ProjectedPartition projected, int node, int other) {
        boolean hasData = projected.isHeldBy(node);
        if (hasData != projected.isHeldBy(other)) {
            return hasData;
        }
        int byCost = costs.isLarge(projected)
                ? Double.compare(costs.priceOf(projected, node), costs.priceOf(projected, other))
                : 0;
        return (byCost != 0 ? byCost : compareFullness(node, other, 1)) < 0;
    }

    /**
     * Compares how full two nodes are, as if each got {@code more} additional replicas. The measure is the number of
     * this table's replicas relative to the node's weight. The voters of all tables break ties.
     *
     * @return negative if {@code node} would be less full than {@code other}
     */
    int compareFullness(int node, int other, int more) {
        int ofTable = Long.compare(
                (long) (replicas[node] + more) * nodes.weight(other),
                (long) (replicas[other] + more) * nodes.weight(node));
        return ofTable != 0
                ? ofTable
                : Long.compare(
                        (long) (nodes.carried(node) + more) * nodes.weight(other),
                        (long) (nodes.carried(other) + more) * nodes.weight(node));
    }

    /** Orders nodes with the fullest first; see {@link #compareFullness}. */
    int fullestFirst(int node, int other) {
        return -compareFullness(node, other, 0);
    }
}
