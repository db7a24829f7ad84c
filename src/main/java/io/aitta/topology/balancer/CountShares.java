package io.aitta.topology.balancer;

import io.aitta.common.Invariant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.function.DoubleUnaryOperator;
import java.util.function.IntUnaryOperator;

/**
 * How the nodes share the third resource: the number of a table's voters, learners or primaries. As with CPU time and
 * bytes ({@link ResourceShares}), the sum of the squared deviations is reduced. But a count has no noise, so the
 * tolerance is only the rounding of the share, and the result is exact: the best balance, at the lowest price.
 *
 * <p>A single change is not always enough: if node c holds every partition of node a, then a passes a replica to b, and b
 * another to c. So each partition first takes its cheapest nodes, and then the best such <em>chain</em> is applied until
 * none is worth its price. These are successive shortest paths with convex costs (Ahuja, Magnanti, Orlin, Network Flows,
 * sections 9.7 and 14.3). Nodes are identified by their positions.
 */
final class CountShares {
    // What it costs to have a partition on a node.
    static final int FREE = 0;
    static final int CHEAP = 1;
    static final int FULL_PRICE = 2;
    static final int FORBIDDEN = -1;

    /** A pull that is worth no price, and so only chooses among equally cheap results. */
    static final DoubleUnaryOperator WEAK_PULL = excess -> 0.1 * excess / (1 + Math.abs(excess));

    // Costs are integers, so that every chain reduces their sum. The table's own balance outweighs any pull and price.
    private static final long PRICE_UNIT = 1L << 16;
    private static final long DEVIATION_UNIT = 1L << 44;

    /** A change adds between -FULL_PRICE and FULL_PRICE to the price. */
    private static final int SURCHARGES = 2 * FULL_PRICE + 1;

    private final int[] zoneOf;
    private final double[] shares;
    private final DoubleUnaryOperator pull;
    private final int[] counts;
    /** By node: its excess in all tables together, without its count here. */
    private final double[] elsewhere;

    private final List<Partition> partitions = new ArrayList<>();
    /** By source, then by {@link Partition#way}: how many partitions can change so. Empty until a source has one. */
    private final int[][] ways;

    private int cursor;

    /**
     * @param zoneOf by node, the index into the zone limits of {@link #add}
     * @param shares by node, the number that it should have, as a fraction
     * @param excess by node, its number in all tables together, minus its shares
     * @param pull for a node with this excess, what one more costs, in prices. Must not decrease
     */
    CountShares(int[] zoneOf, double[] shares, double[] excess, DoubleUnaryOperator pull) {
        this.zoneOf = zoneOf;
        this.shares = shares;
        this.pull = pull;
        elsewhere = excess.clone();
        counts = new int[shares.length];
        ways = new int[shares.length][0];
    }

    /**
     * Counts primaries, which have no limits by zone. A transfer copies nothing, so their pull makes any improvement of the
     * totals worth its price.
     */
    static CountShares ofPrimaries(double[] shares, double[] excess) {
        return new CountShares(new int[shares.length], shares, excess, more -> 1_000 * more);
    }

    /** Adds a partition whose primary must be one of {@code places}. {@code present} has its primary, if it has one. */
    void addPrimary(List<Integer> present, List<Integer> places) {
        int[] prices = new int[counts.length];
        Arrays.fill(prices, FORBIDDEN);
        places.forEach(node -> prices[node] = present.isEmpty() || present.contains(node) ? FREE : CHEAP);
        add(present, 1, new int[] {1}, new int[] {1}, node -> prices[node]);
    }

    /**
     * Adds a partition that needs {@code wanted} nodes. The limits and the prices must allow that many.
     *
     * @param holders the nodes whose excess includes the partition
     * @param least by zone, the minimum number of the partition's nodes
     * @param most by zone, the maximum number
     */
    void add(List<Integer> holders, int wanted, int[] least, int[] most, IntUnaryOperator priceOfNode) {
        for (int node : holders) {
            counts[node]++;
            elsewhere[node]--;
        }
        partitions.add(new Partition(holders, wanted, least, most, priceOfNode));
    }

    /** Returns the nodes that each partition should have, in ascending order. Must be called only once. */
    List<List<Integer>> targets() {
        partitions.forEach(Partition::takeCheapestNodes);
        for (int chains = 0; applyBestChain(); chains++) {
            Invariant.check(chains <= partitions.size() * counts.length, "the counts do not converge");
        }
        partitions.forEach(partition -> Collections.sort(partition.chosen));
        return partitions.stream().map(partition -> partition.chosen).toList();
    }

    /** What it costs to raise the node's count from {@code count} by one. It never falls as the count rises. */
    private long costOfOneMore(int node, int count) {
        int beyond = Math.min(0, count - WeightedShares.floor(shares[node]))
                + Math.max(0, count + 1 - WeightedShares.ceiling(shares[node]));
        return beyond * DEVIATION_UNIT + Math.round(pull.applyAsDouble(elsewhere[node] + count) * PRICE_UNIT);
    }

    /** Returns false if no chain is worth its price. */
    private boolean applyBestChain() {
        long[] costs = new long[counts.length];
        Arrays.setAll(costs, node -> -costOfOneMore(node, counts[node] - 1));
        int[] previous = new int[counts.length];
        int[] reachedBy = findChains(costs, previous);
        int taker = -1;
        long best = 0;
        for (int node = 0; node < counts.length; node++) {
            long cost = costs[node] + costOfOneMore(node, counts[node]);
            if (reachedBy[node] >= 0 && cost < best) {
                taker = node;
                best = cost;
            }
        }
        for (int to = taker; to >= 0 && reachedBy[to] >= 0; to = previous[to]) {
            partitionFor(previous[to], to, reachedBy[to]).change(previous[to], to);
        }
        return taker >= 0;
    }

    /**
     * Lowers each node's cost to that of the cheapest chain that ends there (Bellman-Ford). No cycle has a negative price,
     * because the nodes are always the cheapest for their counts. Of equally cheap chains the shortest wins, and so no
     * change of a chain takes the place in a zone that another needs.
     *
     * @param costs by node, at first the cost of having one less
     * @param previous receives the source of the last change of each chain
     * @return by node, the {@link Partition#way} of that change; -1 if the chain is empty
     */
    private int[] findChains(long[] costs, int[] previous) {
        int[] reachedBy = new int[costs.length];
        Arrays.fill(reachedBy, -1);
        boolean[] isDone = new boolean[costs.length];
        for (int from = 0, done = 0; done < costs.length; from = (from + 1) % costs.length) {
            done = isDone[from] ? done + 1 : 0;
            for (int to = 0; !isDone[from] && to * SURCHARGES < ways[from].length; to++) {
                long cost = costs[from] - FULL_PRICE * PRICE_UNIT + 1;
                for (int way = to * SURCHARGES; way < (to + 1) * SURCHARGES && cost < costs[to]; way++) {
                    if (ways[from][way] > 0) {
                        costs[to] = cost;
                        previous[to] = from;
                        reachedBy[to] = way;
                        isDone[to] = false;
                    }
                    cost += PRICE_UNIT;
                }
            }
            isDone[from] = true;
        }
        return reachedBy;
    }

    /** Prefers a partition that has no change yet, because the moves of one partition run one after another. */
    private Partition partitionFor(int from, int to, int way) {
        int found = -1;
        for (int tried = 0; tried < partitions.size() && (found < 0 || partitions.get(found).isChanged); tried++) {
            cursor = (cursor + 1) % partitions.size();
            found = partitions.get(cursor).way(from, to) == way ? cursor : found;
        }
        return partitions.get(found);
    }

    private final class Partition {
        private final List<Integer> holders;
        private final int wanted;
        private final int[] least;
        private final int[] most;
        private final int[] prices = new int[counts.length];
        private final int[] allowed;
        private final List<Integer> chosen = new ArrayList<>();
        private final boolean[] isChosen = new boolean[counts.length];
        private final int[] inZone;
        private boolean isChanged;

        Partition(List<Integer> holders, int wanted, int[] least, int[] most, IntUnaryOperator priceOfNode) {
            this.holders = holders;
            this.wanted = wanted;
            this.least = least;
            this.most = most;
            int[] found = new int[prices.length];
            int count = 0;
            for (int node = 0; node < prices.length; node++) {
                prices[node] = priceOfNode.applyAsInt(node);
                if (prices[node] != FORBIDDEN) {
                    found[count++] = node;
                }
            }
            allowed = Arrays.copyOf(found, count);
            inZone = new int[most.length];
        }

        void takeCheapestNodes() {
            holders.forEach(node -> counts[node]--);
            // The nodes that are still needed for the minimums of the zones.
            int owed = Arrays.stream(least).sum();
            while (chosen.size() < wanted) {
                int[] limits = wanted - chosen.size() > owed ? most : least;
                int best = -1;
                for (int node : allowed) {
                    if (!isChosen[node] && inZone[zoneOf[node]] < limits[zoneOf[node]] && isCheaper(node, best)) {
                        best = node;
                    }
                }
                owed -= inZone[zoneOf[best]] < least[zoneOf[best]] ? 1 : 0;
                isChanged |= prices[best] != FREE;
                chosen.add(best);
                count(best, 1);
            }
            countWays(1);
        }

        private boolean isCheaper(int node, int other) {
            return other < 0
                    || prices[node] < prices[other]
                    || prices[node] == prices[other]
                            && costOfOneMore(node, counts[node]) < costOfOneMore(other, counts[other]);
        }

        /** The target and the surcharge of this change, as one number; -1 if the change is impossible. */
        int way(int from, int to) {
            boolean isPossible = isChosen[from]
                    && !isChosen[to]
                    && prices[to] != FORBIDDEN
                    && (zoneOf[from] == zoneOf[to]
                            || inZone[zoneOf[from]] > least[zoneOf[from]] && inZone[zoneOf[to]] < most[zoneOf[to]]);
            return isPossible ? to * SURCHARGES + FULL_PRICE + prices[to] - prices[from] : -1;
        }

        void change(int from, int to) {
            countWays(-1);
            chosen.set(chosen.indexOf(from), to);
            count(from, -1);
            count(to, 1);
            countWays(1);
            isChanged = true;
        }

        private void count(int node, int more) {
            isChosen[node] = more > 0;
            inZone[zoneOf[node]] += more;
            counts[node] += more;
        }

        private void countWays(int more) {
            for (int from : chosen) {
                if (ways[from].length == 0) {
                    ways[from] = new int[prices.length * SURCHARGES];
                }
                for (int to : allowed) {
                    int way = way(from, to);
                    if (way >= 0) {
                        ways[from][way] += more;
                    }
                }
            }
        }
    }
}
