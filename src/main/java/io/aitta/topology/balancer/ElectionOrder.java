package io.aitta.topology.balancer;

import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.List;

/**
 * Sorts the nodes of each partition by election preference. Nodes are identified by their position.
 *
 * <p>First it chooses the preferred primaries. Each partition takes the node that is furthest below its share of
 * primaries. Then primaries are shifted along chains (node a passes one partition to b, and b another partition to c)
 * while this improves the balance. Balanced means that each node has its share by weight, rounded up or down. The
 * primaries that a node has in other tables decide whose share is rounded up. Then it sorts the other nodes so that,
 * when a node is lost, its partitions are taken over by many nodes.
 */
final class ElectionOrder {
    // The cost if a node has one primary more than its share rounded up, or one less than its share rounded down. It
    // exceeds all other costs.
    private static final double BEYOND_SHARE = 1e9;

    private final int[][] places;
    private final double[] wanted;
    private final int[] least;
    private final int[] most;
    private final int[] counts;

    /**
     * @param shares how many primaries each node should have
     * @param claims by node: how many primaries it lacks in other tables. The nodes that lack the most have their
     *     shares rounded up
     * @param places the nodes of each partition, at least one; this class changes their order
     */
    ElectionOrder(double[] shares, double[] claims, int[][] places) {
        this.places = places;
        wanted = new double[shares.length];
        least = new int[shares.length];
        most = new int[shares.length];
        counts = new int[shares.length];
        for (int node = 0; node < shares.length; node++) {
            wanted[node] = shares[node] + claims[node];
            least[node] = WeightedShares.floor(shares[node]);
            most[node] = WeightedShares.ceiling(shares[node]);
        }
    }

    /** Sorts the nodes of each partition by preference as primary. */
    void sort() {
        boolean[] open = new boolean[places.length];
        Arrays.fill(open, true);
        evenOut(open);
        spreadSuccessors();
    }

    /**
     * Balances the preferred primaries: chooses the first node of each partition, and changes an existing choice only
     * where this improves the balance.
     *
     * @param open by partition: true if the partition has no preferred primary yet, so that its current first node is
     *     ignored
     */
    void evenOut(boolean[] open) {
        for (int partition = 0; partition < places.length; partition++) {
            if (!open[partition]) {
                counts[places[partition][0]]++;
            }
        }
        for (int partition = 0; partition < places.length; partition++) {
            if (open[partition]) {
                putBestFirst(places[partition]);
            }
        }
        shiftPrimaries();
    }

    private void putBestFirst(int[] place) {
        int best = 0;
        for (int i = 1; i < place.length; i++) {
            if (costOfOneMore(place[i]) < costOfOneMore(place[best])) {
                best = i;
            }
        }
        counts[place[best]]++;
        swap(place, 0, best);
    }

    private void shiftPrimaries() {
        boolean shifted = true;
        while (shifted) {
            shifted = false;
            for (int node = 0; node < counts.length; node++) {
                while (shiftFrom(node)) {
                    shifted = true;
                }
            }
        }
    }

    private double cost(int node, int count) {
        double distance = count - wanted[node];
        int beyond = Math.max(Math.max(least[node] - count, count - most[node]), 0);
        return distance * distance + BEYOND_SHARE * beyond * beyond;
    }

    private double costOfOneMore(int node) {
        return cost(node, counts[node] + 1) - cost(node, counts[node]);
    }

    private double costOfOneLess(int node) {
        return cost(node, counts[node] - 1) - cost(node, counts[node]);
    }

    /**
     * Moves a primary from {@code giver} to the node that needs it most, through a chain of other nodes if necessary.
     *
     * @return false if no move would improve the balance
     */
    private boolean shiftFrom(int giver) {
        if (counts[giver] == 0) {
            return false;
        }
        int[] reachedBy = chainsFrom(giver);
        int taker = giver;
        double best = -1e-3;
        for (int node = 0; node < counts.length; node++) {
            double gain = costOfOneLess(giver) + costOfOneMore(node);
            if (node != giver && reachedBy[node] >= 0 && gain < best) {
                taker = node;
                best = gain;
            }
        }
        if (taker == giver) {
            return false;
        }
        counts[giver]--;
        counts[taker]++;
        for (int node = taker; node != giver; ) {
            int[] place = places[reachedBy[node]];
            int previous = place[0];
            swap(place, 0, indexOf(place, node));
            node = previous;
        }
        return true;
    }

    /**
     * Searches breadth-first for chains of nodes that start at {@code giver}. Returns, for each node, the partition
     * whose primary the node can take over from its predecessor in the chain; -1 if no chain reaches the node.
     */
    private int[] chainsFrom(int giver) {
        int[][] ledBy = partitionsLed();
        int[] reachedBy = new int[counts.length];
        Arrays.fill(reachedBy, -1);
        var queue = new ArrayDeque<Integer>(List.of(giver));
        while (!queue.isEmpty()) {
            for (int partition : ledBy[queue.poll()]) {
                for (int node : places[partition]) {
                    if (node != giver && reachedBy[node] < 0) {
                        reachedBy[node] = partition;
                        queue.add(node);
                    }
                }
            }
        }
        return reachedBy;
    }

    private int[][] partitionsLed() {
        int[][] ledBy = new int[counts.length][];
        for (int node = 0; node < counts.length; node++) {
            ledBy[node] = new int[counts[node]];
        }
        int[] filled = new int[counts.length];
        for (int partition = 0; partition < places.length; partition++) {
            int leader = places[partition][0];
            ledBy[leader][filled[leader]++] = partition;
        }
        return ledBy;
    }

    private void spreadSuccessors() {
        int[][] follows = new int[counts.length][counts.length];
        for (int[] place : places) {
            for (int from = 1; from < place.length - 1; from++) {
                int best = from;
                for (int i = from + 1; i < place.length; i++) {
                    if (follows[place[from - 1]][place[i]] < follows[place[from - 1]][place[best]]) {
                        best = i;
                    }
                }
                swap(place, from, best);
                follows[place[from - 1]][place[from]]++;
            }
        }
    }

    private static int indexOf(int[] place, int node) {
        int index = 0;
        while (place[index] != node) {
            index++;
        }
        return index;
    }

    private static void swap(int[] place, int i, int j) {
        int held = place[i];
        place[i] = place[j];
        place[j] = held;
    }
}
