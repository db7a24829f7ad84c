package io.aitta.topology.reconciler;

import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_BALANCE;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_REPAIR;

import io.aitta.common.NodeId;
import io.aitta.common.NumberedDatabases;
import io.aitta.common.PartitionId;
import io.aitta.topology.Move;
import io.aitta.topology.Moves;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.PlannedMove;
import io.aitta.topology.Preference;
import io.aitta.topology.Primary;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.balancer.DiskBudget;
import io.aitta.topology.balancer.Planner;
import io.aitta.topology.balancer.SpaceShortage;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.BiFunction;
import java.util.function.ToIntFunction;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The planned moves that have not started yet. Planning is expensive in a large cluster, so a plan is reused until all
 * its eligible moves have started, a move fails, or the nodes, their reachability or the tables change. The plan
 * is also recomputed periodically while nodes report costs, and more often while disk space is low. Not thread-safe.
 */
final class MoveBacklog {
    /** The maximum number of consecutive plans when nothing but the preferred primaries changes between them. */
    private static final int MAX_PASSES = 3;

    private final BiFunction<Topology, Planner.Conditions, Planner.Plan> planner;
    private final Reconciler.Settings settings;
    private final CostHistory history;

    /** The inputs of the plan. If one changes, the plan is recomputed. */
    private record PlanInputs(
            List<NodeInfo> nodes,
            List<TableInfo> tables,
            boolean paused,
            Set<NodeId> up,
            Set<NodeId> lost,
            int recovering,
            int wantedManually,
            int keepingLearners,
            long lastCancelled,
            List<NodeId> followed) {}

    /**
     * The number of moves that have ever begun, and the number in progress. It changes whenever a move begins or ends.
     */
    private record Progress(long begun, int inProgress) {}

    private @Nullable PlanInputs planInputs;
    private @Nullable Progress plannedAt;
    private long plannedAtNanos;
    private Planner.Plan plan = new Planner.Plan(List.of(), List.of(), Collections.emptySortedSet());
    private List<PlannedMove> waiting = new ArrayList<>();
    private boolean arePreferencesGiven = true;
    private int preferencePasses;

    MoveBacklog(BiFunction<Topology, Planner.Conditions, Planner.Plan> planner, Reconciler.Settings settings) {
        this.planner = planner;
        this.settings = settings;
        history = new CostHistory(settings.balanceAutomatically());
    }

    void refresh(ReconcileContext now, ClusterUsage usage) {
        Topology topology = now.topology();
        NodeUptimes times = now.times();
        var present = new PlanInputs(
                List.copyOf(topology.nodes()),
                List.copyOf(topology.tables()),
                topology.moves().balancingPaused(),
                times.up(),
                times.lost(),
                sum(topology, partition -> partition.recovering() ? 1 : 0),
                sum(topology, PartitionInfo::replicasWanted),
                sum(topology, partition -> partition.keepsLearners() ? 1 : 0),
                lastCancelled(topology.moves()),
                followed(topology));
        Map<PartitionId, Move> inProgress = topology.moves().byPartition();
        waiting.removeIf(planned -> inProgress.containsKey(planned.partition()) || !fits(planned, topology));
        var budget = new DiskBudget(now.capacity(), topology);
        boolean isNew = !present.equals(planInputs) || !progress(topology).equals(plannedAt);
        // The plan counts as exhausted even if some of its moves still wait for a node or for disk space, so that these
        // moves do not delay those of other partitions.
        boolean isExhausted =
                waiting.stream().noneMatch(planned -> canBegin(planned, topology, times) && budget.fits(planned))
                        && (isNew || arePreferencesGiven && preferencePasses > 0 && preferencePasses < MAX_PASSES);
        if (!present.equals(planInputs) || isExhausted) {
            preferencePasses = isNew ? 0 : preferencePasses;
            planInputs = present;
            plannedAt = progress(topology);
            replan(now, usage);
            arePreferencesGiven = false;
        } else if (!usage.nodes().isEmpty() && now.nowNanos() >= reviewAtNanos()) {
            plannedAt = progress(topology);
            replan(now, usage);
            arePreferencesGiven = false;
        } else if (now.nowNanos() - plannedAtNanos >= Reconciler.RECHECK_INTERVAL_NANOS
                && !(plan.shortages().isEmpty() && waiting.stream().allMatch(budget::fits))) {
            // Replan periodically, because changes in free space do not raise an event.
            replan(now, usage);
            arePreferencesGiven &= plan.preferences().stream()
                    .allMatch(transfer -> transfer.reason().isEmpty());
        }
    }

    /** When the plan is old enough for the costs to have changed. */
    long reviewAtNanos() {
        return plannedAtNanos + CostHistory.REVIEW_NANOS;
    }

    private void replan(ReconcileContext now, ClusterUsage usage) {
        var costs = history.update(now.topology(), usage, now.nowNanos());
        plannedAtNanos = now.nowNanos();
        plan = planner.apply(
                now.topology(),
                new Planner.Conditions(now.times().up(), now.times().lost(), now.capacity(), costs));
        history.planned(plan, now.nowNanos());
        waiting = new ArrayList<>(plan.moves());
    }

    String balance() {
        return plan.balance();
    }

    List<SpaceShortage> shortages() {
        return plan.shortages();
    }

    private static int sum(Topology topology, ToIntFunction<PartitionInfo> what) {
        return topology.partitions().stream().mapToInt(what).sum();
    }

    /**
     * The nodes of the preferred and the actual primary of the table {@code default}, which the primaries of Redis's
     * databases 1 to 15 follow. Empty if none of these databases has a table.
     */
    private static List<NodeId> followed(Topology topology) {
        if (NumberedDatabases.TABLES.stream()
                .skip(1)
                .allMatch(table -> topology.partition(table, 0).isEmpty())) {
            return List.of();
        }
        return topology.partition(NumberedDatabases.FIRST, 0).stream()
                .flatMap(first ->
                        Stream.concat(Stream.of(first.preferredPrimary()), first.primary().map(Primary::node).stream()))
                .toList();
    }

    private static Progress progress(Topology topology) {
        return new Progress(
                topology.moves().begun(), topology.moves().inProgress().size());
    }

    private static long lastCancelled(Moves moves) {
        return moves.ended().stream()
                .filter(ended -> ended.outcome() != Move.Outcome.DONE)
                .mapToLong(ended -> ended.id())
                .max()
                .orElse(0);
    }

    private static boolean fits(PlannedMove planned, Topology topology) {
        return topology.partition(planned.partition()).filter(planned::fits).isPresent();
    }

    int size() {
        return waiting.size();
    }

    /**
     * Returns the plan's changes of preferred primaries, only once for each plan. A change is left out if its node is
     * not a voter yet; the end of the move that adds the voter leads to another plan.
     */
    List<Preference> takePreferences(Topology topology) {
        if (arePreferencesGiven) {
            return List.of();
        }
        arePreferencesGiven = true;
        preferencePasses = plan.preferences().isEmpty() ? 0 : preferencePasses + 1;
        return plan.preferences().stream()
                .filter(wanted -> topology.partition(wanted.partition())
                        .filter(held -> !held.preferredPrimary().equals(wanted.primary())
                                && held.voters().contains(wanted.primary()))
                        .isPresent())
                .toList();
    }

    /** Tables that were due for balancing and are balanced now. Empty if the plan is outdated. */
    List<String> balanced(Topology topology) {
        if (!progress(topology).equals(plannedAt)) {
            return List.of();
        }
        return topology.tables().stream()
                .filter(TableInfo::balanceDue)
                .map(TableInfo::name)
                .filter(table -> !plan.unbalanced().contains(table)
                        && topology.moves().inProgress().stream()
                                .noneMatch(move -> move.partition().table().equals(table)))
                .toList();
    }

    /**
     * The moves that may start now, the most urgent first, within the limits on concurrent moves. Moves of partitions
     * without a majority do not count towards the limits, because they cannot continue. No move starts in such a
     * partition.
     */
    List<PlannedMove> begin(ReconcileContext now) {
        Topology topology = now.topology();
        NodeUptimes times = now.times();
        var budget = new DiskBudget(now.capacity(), topology);
        var movesPerNode = new HashMap<NodeId, Integer>();
        int active = 0;
        for (Move move : topology.moves().inProgress()) {
            if (topology.partition(move.partition()).filter(times::isMajorityUp).isPresent()) {
                active++;
                count(movesPerNode, move.to().stream().toList());
                count(movesPerNode, move.from().filter(times::isUp).stream().toList());
            }
        }
        boolean doRepairsWait = waiting.stream().anyMatch(move -> move.cause() == MOVE_CAUSE_REPAIR);
        var begun = new ArrayList<PlannedMove>();
        for (PlannedMove planned : waiting) {
            var nodes = new ArrayList<>(planned.to().stream().toList());
            planned.from().filter(times::isUp).ifPresent(nodes::add);
            boolean hasCapacity = active + begun.size() < settings.maxMoves()
                    && nodes.stream().allMatch(node -> movesPerNode.getOrDefault(node, 0) < settings.maxMovesPerNode());
            boolean mustWait = doRepairsWait && planned.cause() == MOVE_CAUSE_BALANCE;
            if (hasCapacity && !mustWait && canBegin(planned, topology, times) && budget.fits(planned)) {
                begun.add(planned);
                budget.reserve(planned);
                count(movesPerNode, nodes);
            }
        }
        return begun;
    }

    private static void count(Map<NodeId, Integer> movesPerNode, List<NodeId> nodes) {
        nodes.forEach(node -> movesPerNode.merge(node, 1, Integer::sum));
    }

    private static boolean canBegin(PlannedMove planned, Topology topology, NodeUptimes times) {
        PartitionInfo partition = topology.partition(planned.partition()).orElseThrow();
        boolean isTargetUp = planned.to().map(times::isUp).orElse(true);
        // Do not remove a voter that is up, without a replacement, while another voter is down or in maintenance.
        boolean isSpare = planned.to().isPresent()
                || partition.voters().stream()
                        .filter(voter -> !planned.from().equals(Optional.of(voter)))
                        .allMatch(voter -> times.isUp(voter) && !times.isInMaintenance(voter))
                || planned.from()
                        .filter(from -> times.isUp(from) && partition.voters().contains(from))
                        .isEmpty();
        boolean awaitsSplit = topology.splitting().containsKey(partition.id())
                || planned.cause() == MOVE_CAUSE_BALANCE
                        && topology.table(partition.id().table()).orElseThrow().awaitsSplits();
        return isTargetUp && isSpare && !partition.recovering() && !awaitsSplit && times.isMajorityUp(partition);
    }
}
