package io.aitta.topology.balancer;

import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_BALANCE;

import io.aitta.common.PartitionId;
import io.aitta.topology.PlannedMove;
import io.aitta.topology.Preference;
import io.aitta.topology.ReplicaInfo.Role;
import io.aitta.topology.Topology;
import io.aitta.topology.balancer.Costs.Cost;
import io.aitta.topology.balancer.Imbalance.Kind;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * Relieves the nodes that are clearly off their shares of CPU time or bytes ({@link NodeCosts}): by primary transfers,
 * which copy nothing, and then by moves. These rules keep it calm:
 *
 * <ul>
 *   <li>It starts when a node deviates by more than its tolerance, and continues until the node is within half of that.
 *   <li>The imbalance must have lasted, unless the partition's table is due for balancing.
 *   <li>Each change must reduce the sum of squares by more than noise could explain, counting the changes in progress.
 *   <li>A partition rests after a change.
 *   <li>A node with missing measurements neither gives nor takes.
 * </ul>
 */
final class CostBalancer {
    private static final long MINUTE_NANOS = 60_000_000_000L;

    /** How long an imbalance must last before a primary is transferred, or a replica is moved for its bytes. */
    private static final long WAIT_NANOS = MINUTE_NANOS;

    /** How long a node must be busy before a replica is moved. A burst has left the averages by then. */
    private static final long BUSY_WAIT_NANOS = 15 * MINUTE_NANOS;

    /** Bounds the time for one plan. The next plan continues. */
    private static final int MAX_CHANGES = 500;

    /**
     * @param imbalances those that exist, or that changes are still planned for
     * @param summary a sentence for operators
     */
    record Result(List<PlannedMove> moves, List<Preference> transfers, Set<Imbalance> imbalances, String summary) {}

    /** @param state the deviation before any change, as a phrase for operators */
    private record Problem(Imbalance imbalance, int node, double deviation, String state) {}

    private record Candidate(ProjectedPartition projected, Cost cost) {}

    private record Change(ProjectedPartition projected, int from, int to, double gain) {}

    private final Topology topology;
    private final PlanNodes nodes;
    private final NodeCosts carried;
    private final Costs costs;
    private final List<TablePlan> tables;
    /** The partitions that must not be changed, or that this plan changes already. */
    private final Set<PartitionId> taken;
    /** The nodes that may give and take. */
    private final int[] usable;
    /** By node, the partitions that it holds and that may be changed. */
    private final List<List<Candidate>> held = new ArrayList<>();

    /** The tables that may be changed without waiting for an imbalance to last. */
    private final Set<String> due = new HashSet<>();

    private final List<PlannedMove> moves = new ArrayList<>();
    private final List<Preference> transfers = new ArrayList<>();
    private final Set<Imbalance> relieved = new HashSet<>();

    /** @param fixed the partitions that must not be changed */
    CostBalancer(
            Topology topology,
            List<TablePlan> tables,
            PlanNodes nodes,
            NodeCosts carried,
            Costs costs,
            Set<PartitionId> fixed) {
        this.topology = topology;
        this.tables = tables;
        this.nodes = nodes;
        this.carried = carried;
        this.costs = costs;
        taken = new HashSet<>(fixed);
        usable = IntStream.range(0, nodes.count()).filter(this::isUsable).toArray();
    }

    private boolean isUsable(int node) {
        return nodes.canAcceptReplicas(node) && carried.isMeasured(node);
    }

    /** Must be called only once. */
    Result plan() {
        List<Problem> problems = problems();
        if (!problems.isEmpty() && !topology.moves().balancingPaused()) {
            findCandidates();
            relieve(problems.stream().filter(CostBalancer::isBusy).toList(), true);
            relieve(problems, false);
        }
        List<Problem> open = problems.stream()
                .filter(problem -> problem.deviation > 1 || relieved.contains(problem.imbalance))
                .toList();
        return new Result(
                moves,
                transfers,
                Set.copyOf(open.stream().map(Problem::imbalance).toList()),
                summary(open));
    }

    private static boolean isBusy(Problem problem) {
        return problem.imbalance.kind() == Kind.BUSY;
    }

    /** The worst comes first. */
    private List<Problem> problems() {
        var problems = new ArrayList<Problem>();
        for (int node : usable) {
            for (Kind kind : Kind.values()) {
                var imbalance = new Imbalance(nodes.id(node), kind);
                double deviation = deviation(node, kind);
                if (deviation > (costs.lastedNanos().containsKey(imbalance) ? ResourceShares.BALANCED : 1)) {
                    String state = "node " + nodes.id(node) + " has "
                            + resourceOf(kind).percentOfShare(node) + " % of its share of "
                            + (kind == Kind.BUSY ? "CPU time" : "bytes");
                    problems.add(new Problem(imbalance, node, deviation, state));
                }
            }
        }
        problems.sort(Comparator.comparingDouble(problem -> -problem.deviation));
        return problems;
    }

    private ResourceShares resourceOf(Kind kind) {
        return kind == Kind.BUSY ? carried.cpu() : carried.bytes();
    }

    private double deviation(int node, Kind kind) {
        double excess = resourceOf(kind).excess(node);
        return kind == Kind.EMPTY ? -excess : excess;
    }

    private void findCandidates() {
        IntStream.range(0, nodes.count()).forEach(node -> held.add(new ArrayList<>()));
        for (TablePlan table : tables) {
            // A split makes its table due, and may itself be the result of a burst. Its halves are not measured yet.
            if (table.table().balanceDue()
                    && !table.isOfCoordinator()
                    && table.projections().stream()
                            .allMatch(one -> costs.partitions().containsKey(one.id()))) {
                due.add(table.table().name());
            }
            for (ProjectedPartition projected : table.projections()) {
                if (mayChange(projected)) {
                    var candidate = new Candidate(projected, carried.of(projected.id()));
                    projected.holders().forEach(node -> held.get(node).add(candidate));
                }
            }
        }
    }

    private boolean mayChange(ProjectedPartition projected) {
        return !projected.table().isMeta()
                && !projected.table().awaitsSplits()
                && !projected.isMoving()
                && !projected.info().recovering()
                && !projected.info().isPlacedByHand()
                && !costs.resting().contains(projected.id())
                && !topology.splitting().containsKey(projected.id())
                // A move could do harm while another replica is down.
                && projected.holders().stream().allMatch(nodes::isUp);
    }

    /** Gives each node one change in turn, so that the worst node does not take all the spare capacity. */
    private void relieve(List<Problem> problems, boolean byTransfers) {
        var open = new ArrayList<>(problems);
        while (!open.isEmpty()) {
            open.removeIf(problem -> moves.size() + transfers.size() >= MAX_CHANGES
                    || deviation(problem.node, problem.imbalance.kind()) <= ResourceShares.BALANCED
                    || !(byTransfers ? transfer(problem) : move(problem)));
        }
    }

    private boolean hasLasted(Problem problem, long nanos) {
        return costs.automatic() && costs.lastedNanos().getOrDefault(problem.imbalance, 0L) >= nanos;
    }

    private static long waitForMoves(Problem problem) {
        return isBusy(problem) ? BUSY_WAIT_NANOS : WAIT_NANOS;
    }

    private boolean isFree(ProjectedPartition projected, boolean hasLasted) {
        return (hasLasted || due.contains(projected.id().table())) && !taken.contains(projected.id());
    }

    /** Plans the best transfer of a primary from the busy node. Returns false if none is worth making. */
    private boolean transfer(Problem problem) {
        int from = problem.node;
        boolean hasLasted = hasLasted(problem, WAIT_NANOS);
        Change best = null;
        for (Candidate candidate : held.get(from)) {
            ProjectedPartition projected = candidate.projected;
            if (projected.voters().get(0) != from || !isFree(projected, hasLasted)) {
                continue;
            }
            for (int to : projected.voters()) {
                double gain = carried.cpu().certainGain(from, to, carried.coresOfRole(projected));
                if (to != from && exceeds(gain, best) && isUsable(to) && projected.mayBePreferred(to)) {
                    best = new Change(projected, from, to, gain);
                }
            }
        }
        if (best == null) {
            return false;
        }
        carried.prefer(best.projected, best.to);
        transfers.add(new Preference(best.projected.id(), nodes.id(best.to), problem.state));
        taken.add(best.projected.id());
        relieved.add(problem.imbalance);
        return true;
    }

    /** Plans the best move from the node, or to it if it is empty. Returns false if none is worth making. */
    private boolean move(Problem problem) {
        boolean hasLasted = hasLasted(problem, waitForMoves(problem));
        int[] own = {problem.node};
        boolean isEmpty = problem.imbalance.kind() == Kind.EMPTY;
        Change best = null;
        for (int from : isEmpty ? usable : own) {
            for (Candidate candidate : held.get(from)) {
                if (isFree(candidate.projected, hasLasted)) {
                    best = bestMove(problem, candidate, from, isEmpty ? own : usable, best);
                }
            }
        }
        if (best == null) {
            return false;
        }
        var move = new PlannedMove(
                        best.projected.id(),
                        Optional.of(nodes.id(best.to)),
                        Optional.of(nodes.id(best.from)),
                        best.projected.voters().contains(best.from) ? Role.VOTER : Role.LEARNER,
                        MOVE_CAUSE_BALANCE)
                .because(problem.state);
        carried.apply(best.projected, move);
        moves.add(move);
        taken.add(best.projected.id());
        relieved.add(problem.imbalance);
        return true;
    }

    private @Nullable Change bestMove(
            Problem problem, Candidate candidate, int from, int[] targets, @Nullable Change bestSoFar) {
        ProjectedPartition projected = candidate.projected;
        double cores = NodeCosts.coresOn(projected, candidate.cost, from);
        Change best = bestSoFar;
        for (int to : targets) {
            double ofCpu = carried.cpu().certainGain(from, to, cores);
            double ofBytes = carried.bytes().certainGain(from, to, (double) candidate.cost.bytes());
            // The move must solve this problem. The other resource may not have waited long enough for a move.
            if ((isBusy(problem) ? ofCpu : ofBytes) > 0
                    && exceeds(ofCpu + ofBytes, best)
                    && projected.mayMove(from, to)
                    && nodes.hasSpaceFor(projected, to)) {
                best = new Change(projected, from, to, ofCpu + ofBytes);
            }
        }
        return best;
    }

    private static boolean exceeds(double gain, @Nullable Change best) {
        return gain > (best == null ? 0 : best.gain);
    }

    private String summary(List<Problem> open) {
        if (open.isEmpty()) {
            long unmeasured = IntStream.range(0, nodes.count())
                    .filter(node -> nodes.canAcceptReplicas(node) && !carried.isMeasured(node))
                    .count();
            return unmeasured == 0
                    ? "no node is far from its share of CPU time and bytes"
                    : "waiting for measurements of CPU time from " + unmeasured + " of " + nodes.count() + " nodes";
        }
        Problem worst = open.get(0);
        return worst.state + ": " + remedyOf(worst);
    }

    private String remedyOf(Problem problem) {
        if (topology.moves().balancingPaused()) {
            return "balancing is paused";
        }
        if (relieved.contains(problem.imbalance)) {
            return "changes are planned";
        }
        boolean areAllDue =
                tables.stream().map(TablePlan::table).allMatch(table -> table.isMeta() || table.balanceDue());
        if (areAllDue || hasLasted(problem, waitForMoves(problem))) {
            return "no transfer or move helps now. Partitions may be too large, placed by hand, recently moved,"
                    + " or held by their zones or by a lack of disk space";
        }
        if (!costs.automatic()) {
            return "automatic balancing is off; run 'aitta rebalance'";
        }
        return hasLasted(problem, WAIT_NANOS)
                ? "no primary transfer helps now, and replicas move only if this lasts for "
                        + BUSY_WAIT_NANOS / MINUTE_NANOS + " minutes"
                : "waiting to see whether this lasts";
    }
}
