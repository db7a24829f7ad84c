package io.aitta.topology.balancer;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.MoveCause;
import io.aitta.topology.Move;
import io.aitta.topology.PlannedMove;
import io.aitta.topology.Preference;
import io.aitta.topology.Topology;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Plans which replicas to move where. A pure function of weights, zones, disk space, costs and the current placement.
 * The constraints come first. Then three resources are balanced: CPU time and bytes ({@link NodeCosts}), and the count of
 * replicas or primaries ({@link CountShares}). The count only breaks ties, which keeps an idle cluster even.
 */
public final class Planner {
    private Planner() {}

    /**
     * The state of the nodes, which is not part of the topology.
     *
     * @param up nodes that can be reached now; only they get replicas
     * @param lost nodes that were unreachable for too long; their replicas are replaced
     * @param capacity the free disk space and the partition sizes; a node gets only the replicas that fit on its disk
     */
    public record Conditions(Set<NodeId> up, Set<NodeId> lost, DiskCapacity capacity, Costs costs) {
        /** Conditions with unknown costs. */
        public Conditions(Set<NodeId> up, Set<NodeId> lost, DiskCapacity capacity) {
            this(up, lost, capacity, Costs.UNKNOWN);
        }

        /** Conditions with unlimited disk space. */
        public Conditions(Set<NodeId> up, Set<NodeId> lost) {
            this(up, lost, DiskCapacity.UNLIMITED);
        }
    }

    /**
     * @param moves the moves to make, the most urgent first. There is at most one for each partition, and none for a
     *     partition with a move in progress. Some changes take two steps, so a later plan may have further moves
     * @param preferences the new preferred primaries; at most one for each partition
     * @param unbalanced the tables that are due for balancing and not balanced yet, because a move is planned or in
     *     progress, or because a move waits: for a node that is down to return or be lost, for balancing to be resumed,
     *     or for disk space
     * @param shortages the moves that could not be planned for lack of disk space, the most urgent first
     * @param imbalances the nodes that are off their shares. The caller tracks how long each lasts, for {@link Costs}
     * @param balance a sentence for operators: the worst imbalance and what is done about it, or that there is none
     */
    public record Plan(
            List<PlannedMove> moves,
            List<Preference> preferences,
            Set<String> unbalanced,
            List<SpaceShortage> shortages,
            Set<Imbalance> imbalances,
            String balance) {
        public Plan(
                List<PlannedMove> moves,
                List<Preference> preferences,
                Set<String> unbalanced,
                List<SpaceShortage> shortages) {
            this(moves, preferences, unbalanced, shortages, Set.of(), "");
        }

        public Plan(List<PlannedMove> moves, List<Preference> preferences, Set<String> unbalanced) {
            this(moves, preferences, unbalanced, List.of());
        }

        public Plan {
            shortages = List.copyOf(shortages);
            moves = List.copyOf(moves);
            preferences = List.copyOf(preferences);
            unbalanced = Collections.unmodifiableSortedSet(new TreeSet<>(unbalanced));
        }
    }

    /**
     * Plans what to do now. Nothing is balanced while balancing is paused. Costs are balanced at any time, but counts
     * only in the tables that are due for balancing: first each table is brought within one replica of its shares, with
     * the fewest moves, in any order. Then further moves even out all tables together.
     */
    public static Plan plan(Topology topology, Conditions conditions) {
        var nodes = new PlanNodes(topology, conditions);
        Map<PartitionId, Move> inProgress = topology.moves().byPartition();
        List<TablePlan> tables = topology.tables().stream()
                .flatMap(table -> TablePlan.of(topology, table, inProgress, nodes).stream())
                .toList();
        var costs = new NodeCosts(nodes, tables, conditions);
        // Coordinators hold no data, so they are counted among themselves.
        Collection<List<TablePlan>> kinds = tables.stream()
                .collect(Collectors.partitioningBy(TablePlan::isOfCoordinator))
                .values();
        kinds.forEach(alike -> planMoves(alike, nodes, costs));
        var preferences = new ArrayList<Preference>();
        var fixed = new HashSet<PartitionId>();
        for (List<TablePlan> alike : kinds) {
            var primaries = new PreferredPrimaries(alike, nodes, costs);
            preferences.addAll(primaries.preferences());
            fixed.addAll(primaries.tiedTogether());
        }
        preferences.forEach(preference -> fixed.add(preference.partition()));
        tables.forEach(table -> table.moves().forEach(move -> fixed.add(move.partition())));
        var byCost = new CostBalancer(topology, tables, nodes, costs, conditions.costs(), fixed).plan();
        preferences.addAll(byCost.transfers());

        List<PlannedMove> moves = Stream.concat(
                        tables.stream().flatMap(table -> table.moves().stream()), byCost.moves().stream())
                // Among moves with the same cause, those of _meta come first: no move can begin or end without its
                // majority.
                .sorted(Comparator.comparing(PlannedMove::cause)
                        .thenComparing(move -> !move.partition().equals(PartitionId.META)))
                .toList();
        Set<String> changing = Stream.concat(
                        preferences.stream().map(Preference::partition),
                        byCost.moves().stream().map(PlannedMove::partition))
                .map(PartitionId::table)
                .collect(Collectors.toSet());
        Set<String> unbalanced = tables.stream()
                .filter(table -> table.isUnbalanced()
                        || table.table().balanceDue()
                                && changing.contains(table.table().name()))
                .map(table -> table.table().name())
                .collect(Collectors.toCollection(TreeSet::new));
        return new Plan(
                moves,
                preferences,
                unbalanced,
                nodes.hasLackedSpace() ? shortages(topology, conditions, moves) : List.of(),
                byCost.imbalances(),
                byCost.summary());
    }

    private static void planMoves(List<TablePlan> tables, PlanNodes nodes, NodeCosts costs) {
        double[] excess = new double[nodes.count()];
        if (tables.stream().anyMatch(TablePlan::isBalancing)) {
            tables.stream()
                    .filter(table -> !table.table().isMeta())
                    .forEach(table -> table.shares().addExcess(excess));
        }
        tables.forEach(table -> table.planMoves(costs, excess));
        if (tables.stream().allMatch(TablePlan::isQuiet)) {
            tables.forEach(table -> table.planMovesForTotals(costs, excess));
        }
    }

    /**
     * Finds the moves that were left out for lack of disk space, by comparing {@code moves} with a plan for unlimited
     * disks.
     */
    private static List<SpaceShortage> shortages(Topology topology, Conditions conditions, List<PlannedMove> moves) {
        var budget = new DiskBudget(conditions.capacity(), topology);
        moves.forEach(budget::reserve);
        Set<PartitionId> moving = moves.stream().map(PlannedMove::partition).collect(Collectors.toSet());
        var shortages = new LinkedHashMap<Map.Entry<MoveCause, NodeId>, SpaceShortage>();
        var unlimited = new DiskCapacity(Map.of(), conditions.capacity().partitionBytes());
        for (PlannedMove wanted : plan(
                        topology, new Conditions(conditions.up(), conditions.lost(), unlimited, conditions.costs()))
                .moves()) {
            if (!moving.contains(wanted.partition()) && !budget.fits(wanted)) {
                NodeId to = wanted.to().orElseThrow();
                long bytes = conditions.capacity().bytesOf(wanted.partition());
                shortages.merge(
                        Map.entry(wanted.cause(), to),
                        new SpaceShortage(wanted.cause(), to, 1, bytes),
                        SpaceShortage::plus);
            }
        }
        return List.copyOf(shortages.values());
    }
}
