package io.aitta.topology.balancer;

import java.util.Arrays;
import java.util.function.IntPredicate;
import java.util.function.IntToDoubleFunction;
import java.util.stream.IntStream;

/**
 * How the nodes share one resource, CPU time or bytes. Deviations from a node's share are measured in
 * <em>tolerances</em>, so that both resources, and nodes of any size, can be compared. The balancer reduces the sum of
 * the squares of the deviations. Nodes are identified by their positions.
 */
final class ResourceShares {
    /** The tolerance of a node, as a fraction of its share. */
    private static final double TOLERANCE = 0.15;

    /** A node that deviates by less than this many tolerances is balanced. */
    static final double BALANCED = 0.5;

    /**
     * A change is worth making only if its source still exceeds its target by this many tolerances when half of the
     * amount has moved. So the measurements must shift by twice as much before the reverse change is worth making.
     */
    private static final double MARGIN = 0.5;

    /** The margin grows by this fraction of the amount, because a large partition's cost has a large error. */
    private static final double NOISE = 0.1;

    private final double[] used;
    private final double[] shares;
    private final double[] tolerances;
    private final double meanTolerance;

    /**
     * @param used by node; this object changes the array
     * @param capacities by node, in any unit; 0 for a node that should carry nothing
     * @param isKnown whether {@code used} has all that the node uses
     * @param leastTolerance by node, a deviation that is too small to matter; above 0
     */
    ResourceShares(double[] used, double[] capacities, IntPredicate isKnown, IntToDoubleFunction leastTolerance) {
        this.used = used;
        // Unknown amounts must not lower the shares, or all nodes with known amounts would seem to exceed theirs.
        double level = Math.max(level(used, capacities, node -> true), level(used, capacities, isKnown));
        shares = Arrays.stream(capacities).map(own -> own * level).toArray();
        tolerances = new double[used.length];
        Arrays.setAll(tolerances, node -> Math.max(TOLERANCE * shares[node], leastTolerance.applyAsDouble(node)));
        meanTolerance = Arrays.stream(tolerances).average().orElse(1);
    }

    private static double level(double[] used, double[] capacities, IntPredicate counts) {
        double capacity = IntStream.range(0, used.length)
                .filter(counts)
                .mapToDouble(node -> capacities[node])
                .sum();
        double total = IntStream.range(0, used.length)
                .filter(counts)
                .mapToDouble(node -> used[node])
                .sum();
        return capacity > 0 ? total / capacity : 0;
    }

    /** By how many tolerances the node exceeds its share; negative if the node has less than its share. */
    double excess(int node) {
        return (used[node] - shares[node]) / tolerances[node];
    }

    long percentOfShare(int node) {
        return Math.round(100 * used[node] / shares[node]);
    }

    /** By how much the sum of squares grows if the node gets this amount; a negative amount is taken from the node. */
    double growth(int node, double amount) {
        return amount / meanTolerance * (excess(node) + amount / 2 / tolerances[node]);
    }

    /** By how much moving this amount reduces the sum of squares. */
    double gain(int from, int to, double amount) {
        return -growth(from, -amount) - growth(to, amount);
    }

    /** The gain, less what noise in the measurements could explain. */
    double certainGain(int from, int to, double amount) {
        double size = Math.abs(amount) / meanTolerance;
        return gain(from, to, amount) - size * (MARGIN + NOISE * size);
    }

    /** Whether moving this amount does no harm: it brings the nodes closer together, or leaves both balanced. */
    boolean isHarmless(int from, int to, double amount) {
        return gain(from, to, amount) >= 0
                || excess(from) - amount / tolerances[from] >= -BALANCED
                        && excess(to) + amount / tolerances[to] <= BALANCED;
    }

    /** The same for a change of several nodes. {@code more} has what each node gets, or loses if it is negative. */
    boolean isHarmless(double[] more) {
        return IntStream.range(0, more.length)
                                .mapToDouble(node -> growth(node, more[node]))
                                .sum()
                        <= 0
                || IntStream.range(0, more.length)
                        .allMatch(node ->
                                Math.signum(more[node]) * (excess(node) + more[node] / tolerances[node]) <= BALANCED);
    }

    void add(int node, double amount) {
        used[node] += amount;
    }
}
