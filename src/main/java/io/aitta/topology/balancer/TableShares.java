package io.aitta.topology.balancer;

import static java.util.Objects.requireNonNull;

import io.aitta.topology.TableInfo;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.TreeMap;
import java.util.stream.IntStream;

/**
 * Computes how many voters of a table each node should have: in proportion to the weights, if the zones allow this.
 * Only <em>carriers</em> get a share: the nodes in the table's voter zones that should hold replicas
 * ({@link PlanNodes#isCarrier}). They include nodes that are temporarily down, because these are expected back.
 *
 * <p>For {@code _meta}, weights do not count: it is small, and a node that carries no tables may keep it.
 */
final class TableShares {
    private final TableInfo table;
    private final List<ProjectedPartition> projections;
    private final PlanNodes nodes;
    // The node positions of the carriers, sorted by zone. This class numbers only the zones that have carriers, from 0
    // without gaps.
    private final List<Integer> carriers = new ArrayList<>();
    private final int[] zoneOfCarrier;
    private final int[] carrierAt;
    private final int[] replicas;
    private final TreeMap<Integer, ZoneShares> byReplicas = new TreeMap<>();
    private final double[] shares;

    TableShares(TableInfo table, List<ProjectedPartition> projections, PlanNodes nodes) {
        this.table = table;
        this.projections = projections;
        this.nodes = nodes;
        for (int node = 0; node < nodes.count(); node++) {
            if ((nodes.isCarrier(node) || keepsMeta(node)) && table.isVoterZone(nodes.zoneName(node))) {
                carriers.add(node);
            }
        }
        // In a zone, the nodes with the fewest replicas per weight come first, so that they are preferred.
        carriers.sort(Comparator.<Integer>comparingInt(nodes::zoneOf)
                .thenComparingDouble(node -> (double) nodes.carried(node) / weight(node))
                .thenComparing(node -> node));
        List<Integer> zones = carriers.stream().map(nodes::zoneOf).distinct().toList();
        zoneOfCarrier = carriers.stream()
                .mapToInt(node -> zones.indexOf(nodes.zoneOf(node)))
                .toArray();
        carrierAt = new int[nodes.count()];
        Arrays.fill(carrierAt, -1);
        for (int i = 0; i < zoneOfCarrier.length; i++) {
            carrierAt[carriers.get(i)] = i;
        }
        replicas = projections.stream().mapToInt(this::replicasOf).toArray();
        shares = new double[carriers.size()];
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

    private int weight(int node) {
        return table.isMeta() ? 1 : nodes.weight(node);
    }

    private int replicasOf(ProjectedPartition projected) {
        int possible = Math.min(projected.wanted(), carriers.size());
        boolean oneTooMany = table.isMeta() && possible % 2 == 0 && carried(projected) < possible;
        return oneTooMany ? possible - 1 : possible;
    }

    private int carried(ProjectedPartition projected) {
        return (int) projected.voters().stream().filter(carriers::contains).count();
    }

    private void findShares() {
        var partitionsByReplicas = new TreeMap<Integer, Integer>();
        for (int count : replicas) {
            partitionsByReplicas.merge(count, 1, Integer::sum);
        }
        int[] weights = carriers.stream().mapToInt(this::weight).toArray();
        partitionsByReplicas.forEach((count, partitions) -> {
            var ofThese = new ZoneShares(zoneOfCarrier, weights, count, partitions);
            byReplicas.put(count, ofThese);
            double[] more = ofThese.ofNodes();
            Arrays.setAll(shares, carrier -> shares[carrier] + more[carrier]);
        });
    }

    /** The node positions of the carriers. A carrier's index in this list is its index in the arrays of this class. */
    List<Integer> carriers() {
        return carriers;
    }

    /** The node's index in {@link #carriers()}; -1 if the node is not a carrier. */
    int carrier(int node) {
        return carrierAt[node];
    }

    /** The zone of each carrier, in ascending order from 0 without gaps. */
    int[] zoneOfCarrier() {
        return zoneOfCarrier;
    }

    /**
     * The number of voters that each carrier should have, as a fraction. The shares add up to the number of voters that
     * all partitions should have.
     */
    double[] shares() {
        return shares;
    }

    /** For each partition, the number of voters that it should have on carriers. */
    int[] replicas() {
        return replicas;
    }

    /** For each zone, the minimum number of voters that the partition should have there. */
    int[] zoneLeast(int partition) {
        return zoneSharesOf(partition).zoneLeast();
    }

    /** For each zone, the maximum number of voters that the partition should have there. */
    int[] zoneMost(int partition) {
        return zoneSharesOf(partition).zoneMost();
    }

    private ZoneShares zoneSharesOf(int partition) {
        return requireNonNull(byReplicas.get(replicas[partition]), "the table has no carriers");
    }

    /** For each zone, the number of voters that the partition has there. */
    int[] inZones(int partition) {
        int[] inZone = new int[zoneMost(partition).length];
        for (int voter : projections.get(partition).voters()) {
            if (carrierAt[voter] >= 0) {
                inZone[zoneOfCarrier[carrierAt[voter]]]++;
            }
        }
        return inZone;
    }

    boolean hasZonesRight(int partition) {
        int[] inZone = inZones(partition);
        return IntStream.range(0, inZone.length)
                .allMatch(zone ->
                        inZone[zone] >= zoneLeast(partition)[zone] && inZone[zone] <= zoneMost(partition)[zone]);
    }
}
