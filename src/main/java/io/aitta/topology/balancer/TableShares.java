package io.aitta.topology.balancer;

import static io.aitta.topology.balancer.CountShares.CHEAP;
import static io.aitta.topology.balancer.CountShares.FORBIDDEN;
import static io.aitta.topology.balancer.CountShares.FREE;
import static io.aitta.topology.balancer.CountShares.FULL_PRICE;
import static io.aitta.topology.balancer.CountShares.WEAK_PULL;
import static java.util.Objects.requireNonNull;

import io.aitta.topology.TableInfo;
import java.util.Arrays;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.TreeMap;
import java.util.function.DoubleUnaryOperator;
import java.util.function.Function;
import java.util.function.IntUnaryOperator;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * How many voters and learners of a table each node should have, and which: in proportion to the weights, if the zones
 * allow this. Only <em>carriers</em> get a share of the voters: the nodes in the table's voter zones that should hold
 * replicas ({@link PlanNodes#isCarrier}). They include nodes that are temporarily down, because these are expected back.
 *
 * <p>For {@code _meta}, weights do not count: it is small, and a node that carries no tables may keep it.
 */
final class TableShares {
    // A deviation of one whole replica. Slightly below 1, to allow for floating-point errors.
    private static final double ONE = 1 - 1e-6;

    private final TableInfo table;
    private final List<ProjectedPartition> projections;
    private final PlanNodes nodes;
    /** Sorted by zone. */
    private final List<Integer> carriers;
    /** By node, its number among the zones that have carriers; -1 if it is no carrier. */
    private final int[] zoneOf;

    private final TreeMap<Integer, ZoneShares> byReplicas = new TreeMap<>();
    /** By node, the number of voters that it should have, as a fraction. */
    private final double[] shares;

    TableShares(TableInfo table, List<ProjectedPartition> projections, PlanNodes nodes) {
        this.table = table;
        this.projections = projections;
        this.nodes = nodes;
        carriers = IntStream.range(0, nodes.count())
                .filter(node -> (nodes.isCarrier(node) || keepsMeta(node)) && table.isVoterZone(nodes.zoneName(node)))
                .boxed()
                .sorted(Comparator.comparingInt(nodes::zoneOf))
                .toList();
        List<Integer> zones = carriers.stream().map(nodes::zoneOf).distinct().toList();
        zoneOf = new int[nodes.count()];
        Arrays.fill(zoneOf, -1);
        carriers.forEach(node -> zoneOf[node] = zones.indexOf(nodes.zoneOf(node)));
        shares = new double[nodes.count()];
        if (!carriers.isEmpty()) {
            findShares();
        }
    }

    private boolean keepsMeta(int node) {
        return table.isMeta()
                && !nodes.isLost(node)
                && !nodes.isDraining(node)
                && projections.get(0).voters().contains(node);
    }

    /** The number of voters that the partition should have on carriers. */
    private int replicasOf(ProjectedPartition projected) {
        int possible = Math.min(projected.wanted(), carriers.size());
        boolean oneTooMany = table.isMeta()
                && possible % 2 == 0
                && projected.voters().stream().filter(this::isCarrier).count() < possible;
        return oneTooMany ? possible - 1 : possible;
    }

    private void findShares() {
        var partitionsByReplicas = new TreeMap<Integer, Integer>();
        projections.forEach(projected -> partitionsByReplicas.merge(replicasOf(projected), 1, Integer::sum));
        int[] zones = carriers.stream().mapToInt(node -> zoneOf[node]).toArray();
        int[] weights = carriers.stream()
                .mapToInt(node -> table.isMeta() ? 1 : nodes.weight(node))
                .toArray();
        partitionsByReplicas.forEach((count, partitions) -> {
            var ofThese = new ZoneShares(zones, weights, count, partitions);
            byReplicas.put(count, ofThese);
            double[] more = ofThese.ofNodes();
            IntStream.range(0, more.length).forEach(carrier -> shares[carriers.get(carrier)] += more[carrier]);
        });
    }

    boolean isCarrier(int node) {
        return zoneOf[node] >= 0;
    }

    /** Adds each carrier's voters to {@code excess}, and subtracts its share. */
    void addExcess(double[] excess) {
        projections.forEach(projected -> projected.voters().forEach(node -> excess[node] += isCarrier(node) ? 1 : 0));
        Arrays.setAll(excess, node -> excess[node] - shares[node]);
    }

    boolean hasZonesRight(ProjectedPartition projected) {
        return hasZonesRight(projected, projected.voters().stream());
    }

    /** Whether the zones stay right, if they are, when a voter moves. The partition's next move may never come. */
    boolean keepsZonesRight(ProjectedPartition projected, int from, int to) {
        return !hasZonesRight(projected)
                || hasZonesRight(projected, projected.voters().stream().map(voter -> voter == from ? to : voter));
    }

    private boolean hasZonesRight(ProjectedPartition projected, Stream<Integer> voters) {
        ZoneShares limits = zoneSharesOf(projected);
        int[] inZone = new int[limits.zoneMost().length];
        voters.filter(this::isCarrier).forEach(voter -> inZone[zoneOf[voter]]++);
        return IntStream.range(0, inZone.length)
                .allMatch(zone -> inZone[zone] >= limits.zoneLeast()[zone] && inZone[zone] <= limits.zoneMost()[zone]);
    }

    private ZoneShares zoneSharesOf(ProjectedPartition projected) {
        return requireNonNull(byReplicas.get(replicasOf(projected)), "the table has no carriers");
    }

    /**
     * By partition, the nodes of its voters when each carrier has its share, after the fewest moves. A node is cheap if it
     * has a spare learner, or is the named replacement of a draining voter.
     *
     * @param excess by node, its voters of all tables minus its shares
     */
    List<List<Integer>> voters(double[] excess) {
        return voters(excess, WEAK_PULL, projected -> {
            int[] prices = new int[nodes.count()];
            Arrays.fill(prices, FULL_PRICE);
            projected.learners().stream().filter(projected::isSurplus).forEach(node -> prices[node] = CHEAP);
            projected.voters().stream()
                    .filter(voter -> !isCarrier(voter) && nodes.replacementOf(voter) >= 0)
                    .forEach(voter -> prices[nodes.replacementOf(voter)] = CHEAP);
            projected.voters().forEach(node -> prices[node] = FREE);
            return node -> prices[node];
        });
    }

    /**
     * The same for a table that is balanced on its own, and stays so. Its shares are rounded up or down, and over many
     * small tables these roundings add up: a new node might get nothing from a hundred tables with one partition.
     */
    List<List<Integer>> votersForTotals(double[] excess, NodeCosts costs) {
        return voters(excess, TableShares::pullOfTotals, projected -> pricesNow(projected, projected.voters(), costs));
    }

    /** Worth one move from a node with a voter too many to a node with one too few, and no move that helps only one. */
    private static double pullOfTotals(double excess) {
        return WEAK_PULL.applyAsDouble(excess) + 0.75 * FULL_PRICE * (excess <= -ONE ? -1 : excess + 1 >= ONE ? 1 : 0);
    }

    static boolean areUneven(double[] excess) {
        return Arrays.stream(excess).anyMatch(one -> one >= ONE)
                && Arrays.stream(excess).anyMatch(one -> one <= -ONE);
    }

    private List<List<Integer>> voters(
            double[] excess, DoubleUnaryOperator pull, Function<ProjectedPartition, IntUnaryOperator> prices) {
        if (carriers.isEmpty()) {
            return Collections.nCopies(projections.size(), List.of());
        }
        var counts = new CountShares(zoneOf, shares, excess, pull);
        for (ProjectedPartition projected : projections) {
            ZoneShares limits = zoneSharesOf(projected);
            IntUnaryOperator price = prices.apply(projected);
            counts.add(
                    projected.voters(),
                    replicasOf(projected),
                    limits.zoneLeast(),
                    limits.zoneMost(),
                    node -> isCarrier(node) ? price.applyAsInt(node) : FORBIDDEN);
        }
        return counts.targets();
    }

    /** By partition, the nodes of its learners when the nodes of each zone or region share all its replicas by weight. */
    List<List<Integer>> learners(NodeCosts costs) {
        List<String> groups = IntStream.range(0, nodes.count())
                .mapToObj(node -> table.learnerGroupOf(nodes.zoneName(node)))
                .toList();
        int[] groupOf = groups.stream().mapToInt(groups::indexOf).toArray();
        var counts = new CountShares(groupOf, learnerShares(groupOf), new double[groupOf.length], excess -> 0);
        for (ProjectedPartition projected : projections) {
            List<Integer> learners = projected.learners();
            int[] inGroup = new int[groupOf.length];
            learners.forEach(node -> inGroup[groupOf[node]]++);
            counts.add(learners, learners.size(), inGroup, inGroup, pricesNow(projected, learners, costs));
        }
        return counts.targets();
    }

    private double[] learnerShares(int[] groupOf) {
        double[] voters = new double[groupOf.length];
        double[] replicas = new double[groupOf.length];
        double[] weights = new double[groupOf.length];
        projections.forEach(projected -> projected.voters().forEach(node -> voters[node]++));
        projections.forEach(projected -> projected.learners().forEach(node -> replicas[groupOf[node]]++));
        IntStream.range(0, groupOf.length).filter(nodes::isCarrier).forEach(node -> {
            replicas[groupOf[node]] += voters[node];
            weights[groupOf[node]] += nodes.weight(node);
        });
        // A node that should hold nothing is further above its share than any other node can be.
        return IntStream.range(0, groupOf.length)
                .mapToDouble(node -> nodes.isCarrier(node)
                        ? replicas[groupOf[node]] * nodes.weight(node) / weights[groupOf[node]] - voters[node]
                        : -2.0 * projections.size())
                .toArray();
    }

    /** Prices that allow only moves that can begin now. */
    private IntUnaryOperator pricesNow(ProjectedPartition projected, List<Integer> holders, NodeCosts costs) {
        boolean mayMove = !projected.isMoving()
                && projected.holders().stream().allMatch(nodes::isUp)
                && !(costs.isLarge(projected) && holders.stream().allMatch(nodes::isCarrier));
        return node -> holders.contains(node) ? FREE : mayMove && projected.canMoveTo(node) ? FULL_PRICE : FORBIDDEN;
    }
}
