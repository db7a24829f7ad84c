package io.aitta.topology.balancer;

import java.util.Arrays;

/**
 * Computes how many replicas each zone and each node should have, as fractions, for a set of partitions that all have
 * the same number of replicas. The shares are proportional to the weights, with two limits: a node never has two
 * replicas of a partition, and a zone never has more replicas of a partition than necessary.
 *
 * <p>The replicas of a partition are spread evenly over the zones: the numbers of two zones differ by at most one,
 * unless all nodes of a zone are used.
 */
final class ZoneShares {
    private final int[] zoneOf;
    private final int[] weights;
    private final int partitions;
    // By zone: the minimum and maximum number of replicas of one partition. They differ by at most one.
    private final int[] zoneLeast;
    private final int[] zoneMost;
    private final double[] ofZones;

    /**
     * @param zoneOf the zone of each node; the nodes are sorted by zone, and each zone has at least one
     * @param weights the weights of the nodes, above 0
     * @param replicas number of replicas of each partition, 1 to the number of nodes
     */
    ZoneShares(int[] zoneOf, int[] weights, int replicas, int partitions) {
        this.zoneOf = zoneOf;
        this.weights = weights;
        this.partitions = partitions;
        int[] sizes = sizes(zoneOf);
        int most = 1;
        while (Arrays.stream(smaller(sizes, most)).sum() < replicas) {
            most++;
        }
        zoneLeast = smaller(sizes, most - 1);
        zoneMost = smaller(sizes, most);
        int leastWeight = Arrays.stream(weights).min().orElseThrow();
        ofZones =
                WeightedShares.filled(this::zonesAt, (double) partitions * replicas, (double) partitions / leastWeight);
    }

    /** By zone: how many nodes it has. */
    static int[] sizes(int[] zoneOf) {
        int[] sizes = new int[zoneOf[zoneOf.length - 1] + 1];
        for (int zone : zoneOf) {
            sizes[zone]++;
        }
        return sizes;
    }

    private static int[] smaller(int[] sizes, int limit) {
        return Arrays.stream(sizes).map(size -> Math.min(size, limit)).toArray();
    }

    /**
     * The share of each zone if every node gets {@code level} replicas per unit of weight, clamped to the zone's
     * limits.
     */
    private double[] zonesAt(double level) {
        double[] shares = new double[zoneMost.length];
        for (int node = 0; node < zoneOf.length; node++) {
            shares[zoneOf[node]] += Math.min(partitions, level * weights[node]);
        }
        for (int zone = 0; zone < shares.length; zone++) {
            double least = (double) partitions * zoneLeast[zone];
            shares[zone] = Math.min((double) partitions * zoneMost[zone], Math.max(least, shares[zone]));
        }
        return shares;
    }

    int[] zoneLeast() {
        return zoneLeast;
    }

    int[] zoneMost() {
        return zoneMost;
    }

    /** The shares of the zones. Their sum is the number of the partitions' replicas. */
    double[] ofZones() {
        return ofZones;
    }

    /** The share of each node. The shares of a zone's nodes add up to the zone's share. */
    double[] ofNodes() {
        int[] sizes = sizes(zoneOf);
        double[] shares = new double[weights.length];
        int first = 0;
        for (int zone = 0; zone < sizes.length; zone++) {
            int[] caps = new int[sizes[zone]];
            Arrays.fill(caps, partitions);
            int[] ofMembers = Arrays.copyOfRange(weights, first, first + caps.length);
            for (double share : WeightedShares.proportional(ofMembers, caps, ofZones[zone])) {
                shares[first++] = share;
            }
        }
        return shares;
    }
}
