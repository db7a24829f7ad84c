package io.aitta.topology.balancer;

import static java.util.Objects.requireNonNull;

import io.aitta.common.NodeId;
import io.aitta.common.NumberedDatabases;
import io.aitta.common.PartitionId;
import io.aitta.topology.Preference;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * Chooses the replicas that should be preferred as primaries. If the node of the preferred replica is draining, another
 * replica is chosen immediately. If a table is being balanced, each node gets primaries in proportion to its weight,
 * rounded up or down, if the replica placement allows this. The primaries of all tables together decide whose share is
 * rounded up. Every change improves the balance, so the algorithm terminates. A table is left as it is if evening out its
 * primaries would harm the balance of CPU time ({@link NodeCosts}).
 *
 * <p>The tables of Redis's databases 1 to 15 are not balanced. Their primaries follow the primary of the table
 * {@code default}, because Sentinel sends the clients of all databases to that node. This does not apply to sharded
 * tables, or to databases that were split.
 */
final class PreferredPrimaries {
    private final List<TablePlan> tables;
    private final PlanNodes nodes;
    private final NodeCosts costs;
    // By node, across all tables: the number of preferred primaries that it has, and the number that it should have.
    private final int[] led;
    private final double[] shares;
    private final Map<PartitionId, NodeId> preferred = new TreeMap<>();
    /**
     * The first partition of the table {@code default} (Redis's database 0); null if that table is missing or sharded.
     */
    private final @Nullable ProjectedPartition firstDatabase;

    PreferredPrimaries(List<TablePlan> tables, PlanNodes nodes, NodeCosts costs) {
        this.tables = tables;
        this.nodes = nodes;
        this.costs = costs;
        led = new int[nodes.count()];
        shares = new double[nodes.count()];
        firstDatabase = tables.stream()
                .filter(table -> table.table().name().equals(NumberedDatabases.FIRST)
                        && !table.table().isSharded()
                        && !table.isOfCoordinator())
                .map(table -> table.projections().get(0))
                .findFirst()
                .orElse(null);
    }

    List<Preference> preferences() {
        for (TablePlan table : tables) {
            table.projections().forEach(projected -> led[projected.voters().get(0)]++);
            table.projections().forEach(this::avoidDraining);
        }
        if (tables.stream().anyMatch(TablePlan::isBalanced)) {
            List<double[]> own = tables.stream().map(this::sharesOf).toList();
            own.forEach(more -> Arrays.setAll(shares, node -> shares[node] + more[node]));
            for (int table = 0; table < tables.size(); table++) {
                if (tables.get(table).isBalanced() && !follows(tables.get(table))) {
                    evenOut(tables.get(table), own.get(table));
                }
            }
        }
        tables.stream()
                .filter(this::follows)
                .forEach(table -> follow(table.projections().get(0)));
        return preferred.entrySet().stream()
                .map(entry -> new Preference(entry.getKey(), entry.getValue()))
                .toList();
    }

    /** The partitions of Redis's databases whose primaries must stay together. */
    Set<PartitionId> tiedTogether() {
        boolean isFollowed = tables.stream().anyMatch(this::follows);
        return tables.stream()
                .filter(table ->
                        follows(table) || isFollowed && table.projections().get(0) == firstDatabase)
                .map(table -> table.projections().get(0).id())
                .collect(Collectors.toSet());
    }

    private boolean follows(TablePlan table) {
        return firstDatabase != null
                && !table.table().isSharded()
                && table.table().partitions() == 1
                && NumberedDatabases.TABLES.indexOf(table.table().name()) > 0;
    }

    private void follow(ProjectedPartition database) {
        ProjectedPartition first = requireNonNull(firstDatabase);
        int wanted = first.voters().get(0);
        // While the preferred node is down, the databases may have elected different primaries. Follow the actual
        // primary of database 0 then.
        int node = nodes.isUp(wanted)
                ? wanted
                : first.info()
                        .primary()
                        .map(primary -> nodes.position(primary.node()))
                        .orElse(wanted);
        if (node != database.voters().get(0)
                && nodes.isUp(node)
                && !nodes.isDraining(node)
                && database.voters().contains(node)
                && database.mayBePreferred(node)
                && database.info().voters().contains(nodes.id(node))) {
            prefer(database, node);
        }
    }

    private void avoidDraining(ProjectedPartition projected) {
        int first = nodes.position(projected.info().preferredPrimary());
        if (!nodes.isDraining(first) || nodes.isLost(first)) {
            return;
        }
        projected.info().voters().stream()
                .map(nodes::position)
                .filter(projected.voters()::contains)
                .filter(node -> nodes.isUp(node) && !nodes.isDraining(node) && !projected.isLeaving(node))
                .filter(projected::mayBePreferred)
                .min(Comparator.comparingDouble(node -> (led[node] + 1.0) / nodes.weight(node)))
                .ifPresent(node -> prefer(projected, node));
    }

    private void prefer(ProjectedPartition projected, int node) {
        preferred.put(projected.id(), nodes.id(node));
        led[projected.voters().get(0)]--;
        led[node]++;
        costs.prefer(projected, node);
    }

    /**
     * The changes are judged together for their harm to the balance of CPU time: a part of them might only pass a surplus
     * primary around, plan after plan.
     */
    private void evenOut(TablePlan table, double[] own) {
        double[] excess = new double[led.length];
        Arrays.setAll(excess, node -> led[node] - shares[node]);
        var counts = CountShares.ofPrimaries(own, excess);
        var movable = new ArrayList<ProjectedPartition>();
        for (ProjectedPartition projected : table.projections()) {
            List<Integer> places = places(projected);
            if (!places.isEmpty()) {
                movable.add(projected);
                counts.addPrimary(List.of(projected.voters().get(0)), places);
            }
        }
        List<List<Integer>> targets = counts.targets();
        double[] more = new double[nodes.count()];
        for (int partition = 0; partition < movable.size(); partition++) {
            double cores = costs.coresOfRole(movable.get(partition));
            more[movable.get(partition).voters().get(0)] -= cores;
            more[targets.get(partition).get(0)] += cores;
        }
        if (costs.cpu().isHarmless(more)) {
            for (int partition = 0; partition < movable.size(); partition++) {
                int node = targets.get(partition).get(0);
                if (movable.get(partition).voters().get(0) != node) {
                    prefer(movable.get(partition), node);
                }
            }
        }
    }

    /**
     * The nodes that can be the partition's preferred primary: the voters that are on carriers, are up (or are already
     * preferred), and rank best by the table's zones. Empty if there are none.
     */
    private List<Integer> places(ProjectedPartition projected) {
        int first = projected.voters().get(0);
        return projected.voters().stream()
                .filter(node -> nodes.isCarrier(node) && (node == first || nodes.isUp(node)))
                .filter(projected::mayBePreferred)
                .toList();
    }

    private double[] sharesOf(TablePlan table) {
        if (table.table().isMeta() || follows(table)) {
            // This primary is not balanced, so it belongs to the share of its current node.
            double[] own = new double[nodes.count()];
            own[table.projections().get(0).voters().get(0)] = 1;
            return own;
        }
        // Nodes that are not carriers hold nothing here, so their weight does not matter. But it must be above 0.
        int[] weights = IntStream.range(0, nodes.count())
                .map(node -> Math.max(1, nodes.weight(node)))
                .toArray();
        int[] held = new int[weights.length];
        int primaries = 0;
        for (ProjectedPartition projected : table.projections()) {
            List<Integer> places = places(projected);
            primaries += places.isEmpty() ? 0 : 1;
            places.forEach(node -> held[node]++);
        }
        return WeightedShares.proportional(weights, held, primaries);
    }
}
