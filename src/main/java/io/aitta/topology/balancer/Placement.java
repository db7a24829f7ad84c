package io.aitta.topology.balancer;

import static io.aitta.topology.balancer.CountShares.FREE;
import static io.aitta.topology.balancer.CountShares.FULL_PRICE;

import io.aitta.common.NodeId;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.ToIntFunction;
import java.util.stream.IntStream;

/**
 * Chooses the nodes of a new table's partitions. A pure function: the same input gives the same placement.
 *
 * <ul>
 *   <li>A partition never has two replicas on a node, nor in a zone if there are enough zones. With fewer zones than
 *       replicas, the replicas of a partition are spread over the zones as evenly as the zones' nodes allow.
 *   <li>Each node's share of the table's replicas is in proportion to its weight, within the limits of the rule above.
 *       The node gets this share, rounded up or down. The replicas that nodes already have decide whose share is
 *       rounded up. So many small tables are balanced too, and a new node is used first.
 *   <li>Each node's number of preferred primaries is in proportion to its weight, rounded up or down, if the replica
 *       placement allows this.
 * </ul>
 *
 * <p>Each table is balanced separately. Otherwise a table that is created after a node has
 * joined would have all its traffic on that node.
 *
 * <p>Algorithm: first, zones and nodes get integral quotas, by filling them to a common level of replicas per weight.
 * Then each partition takes the nodes that are most behind their quotas. {@link CountShares} corrects the few
 * assignments that break a rule.
 */
public final class Placement {
    /**
     * A node on which the new table's replicas may be placed.
     *
     * @param replicas the number of replicas that the node already holds, of all tables
     * @param primaries how many of those replicas are preferred primaries
     */
    public record Candidate(NodeId id, String zone, int weight, int replicas, int primaries) {}

    // Sorted by zone.
    private final List<Candidate> nodes;
    private final int[] weights;
    private final int[] zoneOf;
    private final int replicas;
    private final int partitions;
    private final ZoneShares shares;

    private Placement(List<Candidate> nodes, int replicas, int partitions) {
        this.nodes = nodes;
        this.replicas = replicas;
        this.partitions = partitions;
        List<String> zones = nodes.stream().map(Candidate::zone).distinct().toList();
        zoneOf = nodes.stream().mapToInt(node -> zones.indexOf(node.zone())).toArray();
        weights = nodes.stream().mapToInt(Candidate::weight).toArray();
        shares = new ZoneShares(zoneOf, weights, replicas, partitions);
    }

    /**
     * @param candidates distinct nodes; those with weight 0 get no replicas
     * @param replicas number of replicas of each partition, at least 1
     * @param partitions at least 1
     * @return for each partition its nodes in order of election preference; empty if there are fewer nodes than
     *     replicas
     */
    public static Optional<List<List<NodeId>>> place(List<Candidate> candidates, int replicas, int partitions) {
        if (replicas < 1 || partitions < 1) {
            throw new IllegalArgumentException(partitions + " partitions of " + replicas + " replicas");
        }
        List<Candidate> nodes = candidates.stream()
                .filter(node -> node.weight() > 0)
                .sorted(Comparator.comparing(Candidate::zone).thenComparing(Candidate::id))
                .toList();
        return nodes.size() < replicas
                ? Optional.empty()
                : Optional.of(new Placement(nodes, replicas, partitions).places());
    }

    private List<List<NodeId>> places() {
        int[] quotas = quotas();
        var voters = new CountShares(
                zoneOf, Arrays.stream(quotas).asDoubleStream().toArray(), new double[quotas.length], excess -> 0);
        for (boolean[] first : firstPlaces(quotas)) {
            List<Integer> holders = IntStream.range(0, first.length)
                    .filter(node -> first[node])
                    .boxed()
                    .toList();
            voters.add(
                    holders, replicas, shares.zoneLeast(), shares.zoneMost(), node -> first[node] ? FREE : FULL_PRICE);
        }
        List<List<Integer>> places = voters.targets();
        List<List<Integer>> primaries = primaries(places, quotas);
        int[][] follows = new int[quotas.length][quotas.length];
        return IntStream.range(0, partitions)
                .mapToObj(partition -> inElectionOrder(
                        places.get(partition), primaries.get(partition).get(0), follows))
                .toList();
    }

    private List<List<Integer>> primaries(List<List<Integer>> places, int[] quotas) {
        double[] own = WeightedShares.proportional(weights, quotas, partitions);
        double[] excess = claims(Candidate::primaries);
        Arrays.setAll(excess, node -> -excess[node] - own[node]);
        var counts = CountShares.ofPrimaries(own, excess);
        places.forEach(place -> counts.addPrimary(List.of(), place));
        return counts.targets();
    }

    /**
     * Sorts the nodes after the primary so that, when a node is lost, many nodes take over its partitions.
     *
     * @param follows by node, how often each other node comes next in the partitions so far; this method updates it
     */
    private List<NodeId> inElectionOrder(List<Integer> place, int primary, int[][] follows) {
        var order = new ArrayList<>(place);
        Collections.swap(order, 0, order.indexOf(primary));
        for (int next = 1; next < replicas - 1; next++) {
            int[] after = follows[order.get(next - 1)];
            int best = Collections.min(order.subList(next, replicas), Comparator.comparingInt(node -> after[node]));
            Collections.swap(order, next, order.indexOf(best));
            after[best]++;
        }
        return order.stream().map(node -> nodes.get(node).id()).toList();
    }

    /**
     * Computes the initial placement, by partition and then node. It is greedy, so some replicas may be left unplaced.
     * Among nodes that are equally far behind their quotas, it chooses the node that shares the fewest partitions with
     * the partition's other nodes. This spreads the work of a lost node over many nodes.
     */
    private boolean[][] firstPlaces(int[] quotas) {
        boolean[][] placed = new boolean[partitions][quotas.length];
        int[][] together = new int[quotas.length][quotas.length];
        int[] taken = new int[quotas.length];
        // For each node, the fraction of its quota that it would use after one more replica. Above 1: it is full.
        double[] used = Arrays.stream(quotas).mapToDouble(quota -> 1.0 / quota).toArray();
        for (boolean[] place : placed) {
            int[] inZone = new int[shares.zoneMost().length];
            // The replicas still needed to meet the zone minimums.
            int owed = Arrays.stream(shares.zoneLeast()).sum();
            int[] shared = new int[quotas.length];
            for (int replica = 0; replica < replicas; replica++) {
                int best = -1;
                for (int node = 0; node < quotas.length; node++) {
                    int limit = (replicas - replica > owed ? shares.zoneMost() : shares.zoneLeast())[zoneOf[node]];
                    boolean fits = used[node] <= 1 && !place[node] && inZone[zoneOf[node]] < limit;
                    if (fits
                            && (best < 0
                                    || used[node] < used[best]
                                    || used[node] == used[best] && shared[node] < shared[best])) {
                        best = node;
                    }
                }
                if (best >= 0) {
                    for (int other = 0; other < quotas.length; other++) {
                        together[best][other] += place[other] ? 1 : 0;
                        together[other][best] += place[other] ? 1 : 0;
                        shared[other] += together[best][other];
                    }
                    place[best] = true;
                    owed -= inZone[zoneOf[best]]++ < shares.zoneLeast()[zoneOf[best]] ? 1 : 0;
                    used[best] = (++taken[best] + 1.0) / quotas[best];
                }
            }
        }
        return placed;
    }

    /** How many replicas each node gets; by the position in {@link #nodes}. */
    private int[] quotas() {
        double[] claims = claims(Candidate::replicas);
        double[] claimsOfZones = new double[shares.ofZones().length];
        for (int node = 0; node < claims.length; node++) {
            claimsOfZones[zoneOf[node]] += claims[node];
        }
        int[] zoneQuotas = WeightedShares.rounded(shares.ofZones(), claimsOfZones, partitions * replicas);
        int[] sizes = ZoneShares.sizes(zoneOf);
        double[] fractions = shares.ofNodes();
        int[] quotas = new int[claims.length];
        int first = 0;
        for (int zone = 0; zone < sizes.length; zone++) {
            int end = first + sizes[zone];
            double[] ofMembers = Arrays.copyOfRange(fractions, first, end);
            for (int quota :
                    WeightedShares.rounded(ofMembers, Arrays.copyOfRange(claims, first, end), zoneQuotas[zone])) {
                quotas[first++] = quota;
            }
        }
        return quotas;
    }

    /** By node: its deficit of replicas or primaries across all tables, relative to its weighted share. */
    private double[] claims(ToIntFunction<Candidate> held) {
        long weights = nodes.stream().mapToLong(Candidate::weight).sum();
        long all = nodes.stream().mapToLong(held::applyAsInt).sum();
        return nodes.stream()
                .mapToDouble(node -> (double) all * node.weight() / weights - held.applyAsInt(node))
                .toArray();
    }
}
