package io.aitta.topology.balancer;

import io.aitta.common.PartitionId;
import io.aitta.topology.PlannedMove;
import io.aitta.topology.balancer.Costs.Capacity;
import io.aitta.topology.balancer.Costs.Cost;
import java.util.Arrays;
import java.util.List;
import java.util.function.ToDoubleFunction;
import java.util.stream.IntStream;

/**
 * The CPU time and the bytes that each node will carry after the moves in progress and the changes planned so far. The
 * sums follow the preferred primaries, not the elected ones, so a restart or a failover changes nothing here.
 *
 * <p>This is the planner's only measure of balance. A change that evens out the numbers of replicas or primaries is
 * made only if it is a tie by this measure, so it cannot undo a change of the {@link CostBalancer}.
 */
final class NodeCosts {
    /** Fewer bytes do not matter: neither as a node's deviation from its share, nor as the size of a move. */
    private static final long NEGLIGIBLE_BYTES = 48 << 20;

    /** A deviation of less than this fraction of a node's cores does not matter. */
    private static final double NEGLIGIBLE_CPU = 0.05;

    private final PlanNodes nodes;
    private final Planner.Conditions conditions;
    private final ResourceShares cpu;
    private final ResourceShares bytes;
    private final boolean[] measured;

    NodeCosts(PlanNodes nodes, List<TablePlan> tables, Planner.Conditions conditions) {
        this.nodes = nodes;
        this.conditions = conditions;
        measured = new boolean[nodes.count()];
        for (int node = 0; node < measured.length; node++) {
            measured[node] = conditions.costs().nodes().containsKey(nodes.id(node));
        }
        double[] usedCores = new double[nodes.count()];
        double[] usedBytes = new double[nodes.count()];
        for (TablePlan table : tables) {
            for (ProjectedPartition projected : table.projections()) {
                Cost cost = of(projected.id());
                boolean isKnown = conditions.costs().partitions().containsKey(projected.id());
                for (int node : projected.holders()) {
                    usedCores[node] += coresOn(projected, cost, node);
                    usedBytes[node] += cost.bytes();
                    measured[node] &= isKnown;
                }
            }
        }
        double[] cores = reported(Capacity::cores);
        cpu = new ResourceShares(
                usedCores, capacities(cores), node -> measured[node], node -> NEGLIGIBLE_CPU * cores[node]);
        bytes = new ResourceShares(
                usedBytes, capacities(reported(Capacity::bytes)), node -> true, node -> NEGLIGIBLE_BYTES);
    }

    /** By node, one of its capacities. A node that has not reported counts as average. */
    private double[] reported(ToDoubleFunction<Capacity> resource) {
        double[] known = IntStream.range(0, nodes.count())
                .mapToObj(node -> conditions.costs().nodes().get(nodes.id(node)))
                .mapToDouble(capacity -> capacity == null ? 0 : resource.applyAsDouble(capacity))
                .toArray();
        double average = Arrays.stream(known).filter(one -> one > 0).average().orElse(1);
        return Arrays.stream(known).map(one -> one > 0 ? one : average).toArray();
    }

    /**
     * By node, the number to which its share is proportional. Unequal weights replace the reported capacities: an
     * operator who has given a node twice the weight for its larger disk does not want it to carry four times as much.
     */
    private double[] capacities(double[] reported) {
        long weights = IntStream.range(0, nodes.count())
                .filter(nodes::isCarrier)
                .map(nodes::weight)
                .distinct()
                .count();
        return IntStream.range(0, nodes.count())
                .mapToDouble(node -> !nodes.isCarrier(node) ? 0 : weights > 1 ? nodes.weight(node) : reported[node])
                .toArray();
    }

    ResourceShares cpu() {
        return cpu;
    }

    ResourceShares bytes() {
        return bytes;
    }

    /** Whether the node's capacity and the costs of all its replicas are known. */
    boolean isMeasured(int node) {
        return measured[node];
    }

    /** An unknown cost counts as 0. */
    Cost of(PartitionId id) {
        Cost known = conditions.costs().partitions().get(id);
        return known != null ? known : new Cost(conditions.capacity().bytesOf(id), 0, 0);
    }

    static double coresOn(ProjectedPartition projected, Cost cost, int node) {
        return projected.voters().get(0) == node ? cost.primaryCores() : cost.secondaryCores();
    }

    /** Whether the partition is too large to be moved only for the numbers of replicas. */
    boolean isLarge(ProjectedPartition projected) {
        long size = of(projected.id()).bytes();
        var record = projected.info().message();
        // The child of a split has no size until its replicas have reported.
        boolean isNewChild = size == 0 && record.hasParent();
        return (isNewChild ? of(projected.id().sibling(record.getParent())).bytes() : size) >= NEGLIGIBLE_BYTES;
    }

    /** Whether the replica may move to even out the numbers of replicas. */
    boolean isTie(ProjectedPartition projected, int from, int to) {
        Cost cost = of(projected.id());
        return !isLarge(projected)
                && bytes.isHarmless(from, to, (double) cost.bytes())
                && cpu.isHarmless(from, to, coresOn(projected, cost, from));
    }

    /** The CPU time that a primary transfer takes from one node to another. */
    double coresOfRole(ProjectedPartition projected) {
        Cost cost = of(projected.id());
        return Math.max(0, cost.primaryCores() - cost.secondaryCores());
    }

    /** By how much a further secondary of the partition on this node would worsen the balance. */
    double priceOf(ProjectedPartition projected, int node) {
        Cost cost = of(projected.id());
        return bytes.growth(node, (double) cost.bytes()) + cpu.growth(node, cost.secondaryCores());
    }

    /** Counts a planned move, and reserves the disk space for it. The new replica takes the role of the old one. */
    void apply(ProjectedPartition projected, PlannedMove move) {
        nodes.reserveSpace(move);
        Cost cost = of(projected.id());
        double cores = move.from()
                .map(from -> coresOn(projected, cost, nodes.position(from)))
                .orElse(cost.secondaryCores());
        move.from().map(nodes::position).ifPresent(from -> {
            cpu.add(from, move.demotes() ? cost.secondaryCores() - cores : -cores);
            bytes.add(from, move.demotes() ? 0 : (double) -cost.bytes());
        });
        move.to().map(nodes::position).ifPresent(to -> {
            cpu.add(to, move.promotes() ? cores - cost.secondaryCores() : cores);
            bytes.add(to, move.promotes() ? 0 : (double) cost.bytes());
        });
    }

    /** Counts a new preferred primary, and makes it the partition's first voter. */
    void prefer(ProjectedPartition projected, int node) {
        double cores = coresOfRole(projected);
        cpu.add(projected.voters().get(0), -cores);
        cpu.add(node, cores);
        projected.voters().remove(/* element */ (Integer) node);
        projected.voters().add(0, node);
    }
}
