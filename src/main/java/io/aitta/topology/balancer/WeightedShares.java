package io.aitta.topology.balancer;

import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.function.DoubleFunction;
import java.util.stream.IntStream;

/** Divides a number in proportion to weights, within limits: first into fractions, then into integers. */
final class WeightedShares {
    // Far larger than the error of the bisection, far smaller than any real difference between shares.
    private static final double TOLERANCE = 1e-6;

    private WeightedShares() {}

    /**
     * Water-filling: finds by bisection the level at which the parts add up to {@code total}, and returns the parts at
     * that level.
     *
     * @param parts computes the parts at a level; a higher level must not make any part smaller
     * @param top a level at which the parts add up to at least {@code total}
     */
    static double[] filled(DoubleFunction<double[]> parts, double total, double top) {
        double low = 0;
        double high = top;
        for (int step = 0; step < 100 && Math.nextUp(low) < high; step++) {
            double middle = (low + high) / 2;
            if (Arrays.stream(parts.apply(middle)).sum() < total) {
                low = middle;
            } else {
                high = middle;
            }
        }
        return parts.apply(high);
    }

    /**
     * Divides {@code total} in proportion to the weights. No part exceeds its cap.
     *
     * @param weights above 0
     * @param caps the maximum of each part; their sum is at least {@code total}
     */
    static double[] proportional(int[] weights, int[] caps, double total) {
        IntStream all = IntStream.range(0, weights.length);
        double top = all.mapToDouble(i -> (double) caps[i] / weights[i]).max().orElse(0);
        DoubleFunction<double[]> parts = level -> {
            double[] atLevel = new double[weights.length];
            Arrays.setAll(atLevel, i -> Math.min(caps[i], level * weights[i]));
            return atLevel;
        };
        return filled(parts, total, top);
    }

    /**
     * Rounds each fraction up or down, so that the results add up to {@code total}, which must be possible. The
     * fractions with the largest sum of fractional part and claim are rounded up. A claim is a bonus, such as the
     * number of replicas that a node lacks in other tables.
     */
    static int[] rounded(double[] fractions, double[] claims, int total) {
        int[] whole = new int[fractions.length];
        int rest = total;
        for (int i = 0; i < whole.length; i++) {
            whole[i] = floor(fractions[i]);
            rest -= whole[i];
        }
        Comparator<Integer> byClaim = Comparator.comparingDouble((Integer i) -> fractions[i] - whole[i] + claims[i]);
        List<Integer> order = IntStream.range(0, whole.length)
                .boxed()
                .filter(i -> fractions[i] - whole[i] > TOLERANCE)
                .sorted(byClaim.reversed())
                .limit(Math.max(0, rest))
                .toList();
        order.forEach(i -> whole[i]++);
        if (rest != order.size()) {
            throw new IllegalStateException(Arrays.toString(fractions) + " cannot be rounded to a sum of " + total);
        }
        return whole;
    }

    static int floor(double fraction) {
        return (int) Math.floor(fraction + TOLERANCE);
    }

    static int ceiling(double fraction) {
        return (int) Math.ceil(fraction - TOLERANCE);
    }
}
