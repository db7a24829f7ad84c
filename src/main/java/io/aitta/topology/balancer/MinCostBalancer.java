package io.aitta.topology.balancer;

import java.util.Arrays;

/**
 * Balances the replicas of a table with the fewest moves, as a minimum-cost flow.
 *
 * <p>Each partition sends one unit for each of its replicas into zones, within the limits for that zone. A zone passes
 * each unit to a different node, at cost 0 if the node holds the partition already, else at cost 1. Each node passes as
 * many units to the hub as its share, rounded up or down. A flow within all these limits is a balanced placement, and
 * its cost is the number of new replicas. The flow also decides which nodes are rounded up. The shares are such a flow
 * in fractions, and all limits are integers, so an integral flow exists.
 *
 * <p>Algorithm: successive shortest paths (Ahuja, Magnanti, Orlin, Network Flows, section 9.7, as the primal-dual
 * method of 9.8). It starts with the current placement, reduced to the limits. This has minimum cost for its amount of
 * flow, but some vertices have a surplus and others a deficit. Flow is sent from surplus to deficit along the cheapest
 * paths, which keeps the cost minimal, until no surplus is left.
 *
 * <p>Vertices are numbered: partitions, then (partition, zone) by partition, then nodes, then the hub, which takes the
 * flow of all nodes.
 */
final class MinCostBalancer {
    private static final int NEVER = Integer.MAX_VALUE;

    private final int partitions;
    private final int zones;
    private final int firstNode;

    // By vertex: the arcs that leave it.
    private final int[][] arcs;
    // The excess of each vertex: inflow minus outflow.
    private final int[] surplus;
    private final int[] potential;
    private final int[] level;
    private final int[] cursor;
    // By arc: its head vertex, residual capacity and unit cost. Each even-numbered arc is followed by its reverse arc.
    private final int[] head;
    private final int[] capacity;
    private final byte[] cost;
    private int arcCount;

    /**
     * @param zoneOf the zone of each node; the nodes are sorted by zone, and each zone has at least one
     * @param placed by partition, then node: whether the node holds the partition
     * @param free by partition, then node: whether a new replica on the node costs nothing, because the node has a
     *     spare learner of the partition, or is the named replacement of a draining voter
     * @param least by partition, then zone: minimum number of replicas
     * @param most by partition, then zone: maximum number of replicas
     * @param replicas number of replicas of each partition
     * @param shares the number of replicas that each node should have, as a fraction; the shares add up to the number
     *     of all replicas
     */
    MinCostBalancer(
            int[] zoneOf,
            boolean[][] placed,
            boolean[][] free,
            int[][] least,
            int[][] most,
            int[] replicas,
            double[] shares) {
        partitions = replicas.length;
        int nodes = zoneOf.length;
        zones = zoneOf[nodes - 1] + 1;
        firstNode = partitions + partitions * zones;
        int hub = firstNode + nodes;
        arcs = new int[hub + 1][];
        surplus = new int[hub + 1];
        potential = new int[hub + 1];
        level = new int[hub + 1];
        cursor = new int[hub + 1];
        head = new int[2 * (partitions * (zones + nodes) + nodes)];
        capacity = new int[head.length];
        cost = new byte[head.length];

        int[] sizes = ZoneShares.sizes(zoneOf);
        int[] load = new int[nodes];
        for (int partition = 0; partition < partitions; partition++) {
            int[] held = new int[zones];
            for (int node = 0; node < nodes; node++) {
                held[zoneOf[node]] += placed[partition][node] ? 1 : 0;
                load[node] += placed[partition][node] ? 1 : 0;
            }
            surplus[partition] = replicas[partition];
            surplus[hub] -= replicas[partition];
            arcs[partition] = new int[zones];
            for (int zone = 0; zone < zones; zone++) {
                arcs[pair(partition, zone)] = new int[1 + sizes[zone]];
                connect(partition, pair(partition, zone), least[partition][zone], most[partition][zone], held[zone], 0);
            }
        }
        arcs[hub] = new int[nodes];
        for (int node = 0; node < nodes; node++) {
            arcs[firstNode + node] = new int[1 + partitions];
            connect(
                    firstNode + node,
                    hub,
                    WeightedShares.floor(shares[node]),
                    WeightedShares.ceiling(shares[node]),
                    load[node],
                    0);
            // Each node starts at a different partition, so that the nodes do not all lose replicas of the same
            // partitions.
            int first = (int) ((long) node * partitions / nodes);
            for (int i = 0; i < partitions; i++) {
                int partition = (first + i) % partitions;
                boolean isHeld = placed[partition][node];
                int price = isHeld || free[partition][node] ? 0 : 1;
                connect(pair(partition, zoneOf[node]), firstNode + node, 0, 1, isHeld ? 1 : 0, price);
            }
        }
    }

    private int pair(int partition, int zone) {
        return partitions + partition * zones + zone;
    }

    /**
     * Adds an arc whose flow must be between {@code least} and {@code most}. Its initial flow is {@code present},
     * clamped to this range.
     */
    private void connect(int tail, int end, int least, int most, int present, int price) {
        int flow = Math.max(least, Math.min(most, present));
        surplus[tail] -= flow;
        surplus[end] += flow;
        addArc(tail, end, most - flow, price);
        addArc(end, tail, flow - least, -price);
    }

    private void addArc(int tail, int end, int units, int price) {
        head[arcCount] = end;
        capacity[arcCount] = units;
        cost[arcCount] = (byte) price;
        arcs[tail][cursor[tail]++] = arcCount++;
    }

    /** Solves the flow problem. Returns, for each partition, the positions of the nodes that should hold it. */
    int[][] targets() {
        while (Arrays.stream(surplus).anyMatch(excess -> excess > 0)) {
            int raise = findLevels();
            if (raise == 0) {
                sendAlongLevels();
            } else if (raise == NEVER) {
                break;
            } else {
                raisePotentials(raise);
            }
        }
        int[][] targets = new int[partitions][];
        for (int partition = 0; partition < partitions; partition++) {
            targets[partition] = Arrays.stream(arcs, pair(partition, 0), pair(partition, zones))
                    .flatMapToInt(ofPair -> Arrays.stream(ofPair).skip(1))
                    .filter(arc -> capacity[arc] == 0)
                    .map(arc -> head[arc] - firstNode)
                    .toArray();
        }
        return targets;
    }

    /**
     * Computes the level (the breadth-first distance) of each vertex that can be reached from a vertex with a surplus
     * over arcs of reduced cost 0.
     *
     * @return 0 if a vertex with a deficit was reached; otherwise the amount by which the potentials of the unreached
     *     vertices must rise for the search to reach more of them; {@link #NEVER} if no more can be reached
     */
    private int findLevels() {
        Arrays.fill(level, -1);
        int[] queue = new int[level.length];
        int end = 0;
        for (int vertex = 0; vertex < level.length; vertex++) {
            if (surplus[vertex] > 0) {
                level[vertex] = 0;
                queue[end++] = vertex;
            }
        }
        boolean arrived = false;
        for (int begin = 0; begin < end; begin++) {
            int vertex = queue[begin];
            arrived |= surplus[vertex] < 0;
            for (int arc : arcs[vertex]) {
                if (capacity[arc] > 0 && level[head[arc]] < 0 && reducedCost(vertex, arc) == 0) {
                    level[head[arc]] = level[vertex] + 1;
                    queue[end++] = head[arc];
                }
            }
        }
        return arrived ? 0 : leastCostOutOf(queue, end);
    }

    private int leastCostOutOf(int[] reached, int count) {
        int lowest = NEVER;
        for (int i = 0; i < count; i++) {
            for (int arc : arcs[reached[i]]) {
                if (capacity[arc] > 0 && level[head[arc]] < 0) {
                    lowest = Math.min(lowest, reducedCost(reached[i], arc));
                }
            }
        }
        return lowest;
    }

    private int reducedCost(int vertex, int arc) {
        return cost[arc] + potential[vertex] - potential[head[arc]];
    }

    private void raisePotentials(int raise) {
        for (int vertex = 0; vertex < level.length; vertex++) {
            if (level[vertex] < 0) {
                potential[vertex] += raise;
            }
        }
    }

    private void sendAlongLevels() {
        Arrays.fill(cursor, 0);
        for (int vertex = 0; vertex < level.length; vertex++) {
            while (surplus[vertex] > 0 && sendFrom(vertex)) {
                surplus[vertex]--;
            }
        }
    }

    /**
     * Sends one unit of flow from {@code vertex} to a vertex with a deficit, and returns false if there is no path. The
     * recursion is bounded: a path has at most four vertices for each node of the cluster.
     */
    private boolean sendFrom(int vertex) {
        if (surplus[vertex] < 0) {
            surplus[vertex]++;
            return true;
        }
        for (; cursor[vertex] < arcs[vertex].length; cursor[vertex]++) {
            int arc = arcs[vertex][cursor[vertex]];
            if (capacity[arc] > 0
                    && level[head[arc]] == level[vertex] + 1
                    && reducedCost(vertex, arc) == 0
                    && sendFrom(head[arc])) {
                capacity[arc]--;
                capacity[arc ^ 1]++;
                return true;
            }
        }
        return false;
    }
}
