package io.aitta.topology.reconciler;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.AlterTableRequest;
import io.aitta.proto.v1.RemoveNodeRequest;
import io.aitta.raft.Term;
import io.aitta.topology.EpochPacing;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.PlannedMove;
import io.aitta.topology.Preference;
import io.aitta.topology.Primary;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.TopologyCommand.BeginMoves;
import io.aitta.topology.TopologyCommand.BeginSplits;
import io.aitta.topology.TopologyCommand.ByAdmin;
import io.aitta.topology.TopologyCommand.PlannedSplit;
import io.aitta.topology.balancer.Planner;
import io.aitta.topology.balancer.SpaceShortage;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.BiFunction;
import java.util.function.Function;

/**
 * The orchestrator's control loop: it starts the moves that the {@link Planner} proposes, advances them by
 * {@link MoveSteps}, completes them, begins the splits that the {@link SplitPolicy} wants, and transfers primary roles
 * to the preferred replicas. Deterministic: its inputs
 * are the time, the state of the nodes and reports on groups; its outputs are commands for the topology and for
 * primaries. Besides the topology, it only remembers how long nodes have been unreachable, recent costs, and what it has tried, so
 * another instance can take over at any time.
 *
 * <p>Two instances can safely run at the same time. A write is rejected if the other instance has changed the topology.
 * A replica command is bound to a primary's term, and its node checks it again ({@link MoveSteps#allows}). A report
 * counts only if its node knew the relevant topology. Not thread-safe.
 */
public final class Reconciler {
    /**
     * @param maxMoves maximum moves in the cluster, at least 1
     * @param maxMovesPerNode maximum moves to or from one node, at least 1
     * @param maxTransfers maximum transfers of primaries in the cluster, at least 1
     * @param repairAfterNanos how long a node must be unreachable before its replicas are rebuilt elsewhere
     * @param returnAfterNanos how long a preferred primary must have been up before it gets its role back
     * @param targetTimeoutNanos how long the target node of a move must be unreachable before the move is cancelled
     * @param slowDownAfterNanos time after which writes are throttled if a learner with a complete snapshot has not
     *     caught up
     * @param balanceAutomatically whether uneven costs, new nodes, changed weights and splits start a rebalance
     */
    public record Settings(
            int maxMoves,
            int maxMovesPerNode,
            int maxTransfers,
            long repairAfterNanos,
            long returnAfterNanos,
            long targetTimeoutNanos,
            long slowDownAfterNanos,
            boolean balanceAutomatically,
            SplitPolicy.Settings splits) {}

    /**
     * @param writes commands that change the topology, to be applied in this order. Several may be combined into one
     *     epoch
     * @param commands commands for primaries
     * @param watch partitions whose reports are needed for the next call
     * @param planned number of moves that have not started
     * @param shortages the moves that are not planned for lack of disk space
     * @param balance see {@link Planner.Plan#balance}
     * @param wakeAtNanos the latest time at which to call {@link Reconciler#decide} again; {@link Long#MAX_VALUE} if
     *     there is no deadline
     */
    public record Actions(
            List<TopologyCommand> writes,
            List<ReplicaCommand> commands,
            Set<PartitionId> watch,
            int planned,
            List<SpaceShortage> shortages,
            String balance,
            long wakeAtNanos) {}

    /** The maximum interval between reports of watched partitions. */
    private static final long POLL_NANOS = 1_000_000_000L;
    /** The interval at which waiting moves are considered again. */
    static final long RECHECK_INTERVAL_NANOS = 5_000_000_000L;

    private final Settings settings;
    private final NodeUptimes times = new NodeUptimes();
    private final MaintenanceTimers maintenance = new MaintenanceTimers();
    private final PauseTimers lockPauses = new PauseTimers();
    private final PendingCommands commands = new PendingCommands();
    private final MoveBacklog backlog;
    private final MoveDriver driver;
    private final SplitPolicy policy;
    private final PrimaryTransfers transfers;
    private final MembershipAudit audit = new MembershipAudit();
    private Optional<Topology> last = Optional.empty();
    /**
     * The tables that became due for balancing only because the nodes changed. With automatic balancing off, they must
     * not be balanced. Always empty if balancing is automatic.
     */
    private final Set<String> dueByNodes = new HashSet<>();

    /**
     * The nodes that have returned after their replicas were rebuilt elsewhere. They trigger a rebalance, and the set
     * is cleared when the commands for the topology are next returned.
     */
    private final Set<NodeId> returnedNodes = new HashSet<>();

    /** Commands for the topology wait until this time ({@link EpochPacing}). Commands for primaries never wait. */
    private long writeAtNanos = Long.MIN_VALUE;

    private long repairAfterNanos;

    public Reconciler(Settings settings) {
        this(settings, Planner::plan);
    }

    /** @param planner used instead of {@link Planner#plan} */
    public Reconciler(Settings settings, BiFunction<Topology, Planner.Conditions, Planner.Plan> planner) {
        this.settings = settings;
        this.backlog = new MoveBacklog(planner, settings);
        this.driver = new MoveDriver(settings);
        this.policy = new SplitPolicy(settings.splits(), settings.balanceAutomatically());
        this.transfers = new PrimaryTransfers(settings);
        this.repairAfterNanos = settings.repairAfterNanos();
    }

    /** Replaces {@link Settings#repairAfterNanos} from the next decision on, also for nodes that are already down. */
    public void setRepairAfter(long nanos) {
        repairAfterNanos = nanos;
    }

    /**
     * Decides the next actions. Must be called whenever the topology or the nodes change, when reports have arrived,
     * and at the requested time. If a new plan is needed, this takes up to a second for 10,000 partitions.
     *
     * @param up nodes that can be reached now, without those whose disks hang
     * @param unhealthy nodes that can be reached, but must not be given primaries
     * @param usage disk usage and traffic, which must have been measured after the last move ended
     * @param reports the newest report of each watched partition; some partitions may have none
     * @param nowNanos a monotonic clock
     * @param wallMillis Unix time in milliseconds, for display
     */
    public Actions decide(
            Topology topology,
            Set<NodeId> up,
            Set<NodeId> unhealthy,
            ClusterUsage usage,
            Map<PartitionId, PartitionReport> reports,
            long nowNanos,
            long wallMillis) {
        returnedNodes.addAll(times.update(topology, up, unhealthy, nowNanos, repairAfterNanos));
        maintenance.update(topology, nowNanos, wallMillis);
        lockPauses.update(topology, nowNanos);
        var now = new ReconcileContext(topology, times, usage.disks(), usage.indexes(), reports, commands, nowNanos);
        backlog.refresh(now, usage);
        driver.decide(now);
        transfers.decide(now);
        audit.decide(now);
        List<PartitionId> recovered = recover(now);

        boolean mayWrite = nowNanos >= writeAtNanos;
        List<TopologyCommand> writes = mayWrite ? writes(now, up, usage, recovered, wallMillis) : List.of();
        if (!writes.isEmpty()) {
            writeAtNanos = nowNanos + EpochPacing.intervalNanos(topology);
        }
        Set<PartitionId> watch = watch(topology);
        long wakeAt = Math.min(
                wakeAt(topology, usage, !watch.isEmpty(), nowNanos),
                Math.max(nowNanos + POLL_NANOS, Math.min(maintenance.nextEndNanos(), lockPauses.nextEndNanos())));
        return new Actions(
                writes,
                commands.take(nowNanos),
                watch,
                backlog.size(),
                backlog.shortages(),
                backlog.balance(),
                Math.min(wakeAt, mayWrite ? Long.MAX_VALUE : writeAtNanos));
    }

    /** The commands for the topology that are due. Some are returned only once, so the caller must not drop them. */
    private List<TopologyCommand> writes(
            ReconcileContext now, Set<NodeId> up, ClusterUsage usage, List<PartitionId> recovered, long wallMillis) {
        Topology topology = now.topology();
        var writes = new ArrayList<TopologyCommand>();
        // BeginMoves and BeginSplits come first, because the other commands change the topology for which they were
        // planned.
        List<PlannedMove> begun = new ArrayList<>(backlog.begin(now));
        begun.addAll(audit.missing());
        writes.addAll(commandFor(begun, moves -> new BeginMoves(topology, moves, wallMillis)));
        List<PlannedSplit> splits = splits(now, usage);
        writes.addAll(
                commandFor(splits, all -> new BeginSplits(topology.epoch(), all, settings.balanceAutomatically())));
        List<Preference> promoted = new ArrayList<>(audit.promoted());
        promoted.addAll(driver.promoted());
        writes.addAll(commandFor(promoted, TopologyCommand.ReportPromoted::new));
        driver.cancels().forEach(id -> writes.add(new TopologyCommand.AbortMove(id)));
        writes.addAll(commandFor(primaries(now), TopologyCommand.ReportPrimaries::new));
        writes.addAll(commandFor(driver.ends(), ends -> new TopologyCommand.EndMoves(ends, wallMillis)));
        writes.addAll(commandFor(recovered, TopologyCommand.ReportRecovered::new));
        writes.addAll(manualSplitsForIndexes(topology, up, usage.indexes()));
        writes.addAll(forBalance(topology, splits));
        writes.addAll(removals(topology, up));
        var over = maintenance.over(now.nowNanos());
        if (!over.isEmpty()) {
            writes.add(new TopologyCommand.ExpireMaintenance(over));
        }
        var resumed = lockPauses.over(now.nowNanos());
        if (!resumed.isEmpty()) {
            writes.add(new TopologyCommand.EndLockPauses(resumed));
        }
        last = Optional.of(topology);
        returnedNodes.clear();
        return writes;
    }

    /**
     * The splits that may begin now. Splits in progress that are stuck without a majority do not count towards the
     * limit on concurrent splits.
     */
    private List<PlannedSplit> splits(ReconcileContext now, ClusterUsage usage) {
        Topology topology = now.topology();
        long halves = topology.splitting().keySet().stream()
                .flatMap(id -> topology.partition(id).stream())
                .filter(times::isMajorityUp)
                .count();
        return policy.wanted(topology, usage, now.nowNanos()).stream()
                .filter(split -> !usage.indexes().hasIndexes(split.partition()))
                .filter(split -> audit.hasPassed(split.partition()))
                .filter(split -> topology.partition(split.partition())
                        .filter(times::isMajorityUp)
                        .filter(topology::maySplit)
                        .isPresent())
                .limit(Math.max(0, settings.splits().maxConcurrent() - halves / 2))
                .toList();
    }

    /**
     * Stops the automatic splits of the tables that have a search index. Otherwise such a table could split between an
     * application's FT.DROPINDEX and FT.CREATE, and would never take an index again.
     */
    private static List<ByAdmin> manualSplitsForIndexes(Topology topology, Set<NodeId> up, IndexReadiness indexes) {
        return indexes.unreadyMillis().keySet().stream()
                .filter(id -> topology.partition(id).isPresent())
                .flatMap(id -> topology.table(id.table()).stream())
                .filter(TableInfo::isSharded)
                .map(table ->
                        AlterTableRequest.newBuilder().setName(table.name()).setManualSplits(true))
                .map(alter -> new ByAdmin(alter.build(), up))
                .toList();
    }

    /** Returns one command for all the items, or no command if the list is empty. */
    private static <T> List<TopologyCommand> commandFor(List<T> items, Function<List<T>, TopologyCommand> command) {
        return items.isEmpty() ? List.of() : List.of(command.apply(items));
    }

    /**
     * The primaries that have reported a newer term than the topology has. The topology must record them before a move
     * of their partition ends: a removed replica may come back without its data, and must then ignore primaries of
     * earlier terms.
     */
    private static List<TopologyCommand.PrimaryReport> primaries(ReconcileContext now) {
        return now.reports().values().stream()
                .filter(PartitionReport::serving)
                .filter(report -> now.topology()
                        .partition(report.partition())
                        .filter(partition -> partition.isHeldBy(report.primary())
                                && report.term().isNewerThan(partition.term()))
                        .isPresent())
                .sorted(Comparator.comparing(PartitionReport::partition))
                .map(report -> new TopologyCommand.PrimaryReport(
                        report.partition(), new Primary(report.term(), report.primary())))
                .toList();
    }

    /**
     * Sends recovery commands to the survivor of each partition in forced recovery, until the partition's primary
     * reports the voters that the topology lists. Returns the partitions for which this is the case. A recovery that
     * release 0.3.0 has begun with several survivors gets no commands: the administrator must repeat it with one.
     */
    private List<PartitionId> recover(ReconcileContext now) {
        var done = new ArrayList<PartitionId>();
        for (PartitionInfo partition : now.topology().partitions()) {
            if (!partition.recovering()) {
                continue;
            }
            PartitionReport report = now.report(partition.id());
            List<NodeId> voters = partition.voters();
            if (report != null
                    && report.serving()
                    && report.settled()
                    && Set.copyOf(report.membership().voters()).equals(Set.copyOf(voters))) {
                done.add(partition.id());
            } else if (voters.size() == 1 && times.isUp(voters.get(0))) {
                Term after = termToExceed(now.topology(), partition.id());
                now.submit(new ReplicaCommand.Recover(partition.id(), voters.get(0), after));
            }
        }
        return done;
    }

    /**
     * Revisions begin at a partition's recovery epoch, and transactions carry them from one partition of a table to
     * another. So a recovered group must continue above the recovery epochs of all groups of its table, or it would issue
     * the versions of its lost writes again. Even a table's only partition has a survivor that may have missed an earlier recovery.
     */
    private static Term termToExceed(Topology topology, PartitionId recovered) {
        // The table's count includes this recovery, and no group has a recovery epoch above it.
        int recoveries =
                topology.table(recovered.table()).orElseThrow().message().getRecoveries();
        return Term.firstOfRecoveryEpoch(Math.max(0, recoveries - 1));
    }

    private List<TopologyCommand> forBalance(Topology topology, List<PlannedSplit> splits) {
        var writes =
                new ArrayList<>(commandFor(backlog.takePreferences(topology), TopologyCommand.PreferPrimaries::new));
        var balanced = new HashSet<>(backlog.balanced(topology));
        splits.forEach(split -> balanced.remove(split.partition().table()));
        if (settings.balanceAutomatically()) {
            // These nodes were lost, so their replicas were rebuilt elsewhere, and new tables were placed without them.
            // Rebalance to give them their share again.
            if (!returnedNodes.isEmpty()) {
                writes.add(new TopologyCommand.ReportReturned());
                balanced.clear();
            }
        } else {
            // Automatic balancing is off, so report these tables as balanced until the topology reflects that.
            dueByNodes.addAll(newlyDueByNodes(topology));
            dueByNodes.removeIf(
                    table -> topology.table(table).filter(TableInfo::balanceDue).isEmpty());
            balanced.addAll(dueByNodes);
        }
        writes.addAll(commandFor(
                List.copyOf(balanced), tables -> new TopologyCommand.ReportBalanced(topology.epoch(), tables)));
        return writes;
    }

    /** Tables that became due for balancing by a change of the nodes, not by an admin command. */
    private List<String> newlyDueByNodes(Topology topology) {
        if (last.isEmpty() || List.copyOf(last.get().nodes()).equals(List.copyOf(topology.nodes()))) {
            return List.of();
        }
        return topology.tables().stream()
                .filter(TableInfo::balanceDue)
                .map(TableInfo::name)
                .filter(table -> last.get()
                        .table(table)
                        .filter(before -> !before.balanceDue())
                        .isPresent())
                .toList();
    }

    /** Commands that remove the nodes that were declared lost and no longer hold replicas. */
    private List<TopologyCommand> removals(Topology topology, Set<NodeId> up) {
        return topology.nodes().stream()
                .filter(node -> node.isDeclaredLost()
                        && topology.partitionsOn(node.id()).isEmpty())
                .<TopologyCommand>map(node -> new ByAdmin(
                        RemoveNodeRequest.newBuilder()
                                .setNode(node.id().value())
                                .setForce(!up.contains(node.id()))
                                .build(),
                        up))
                .toList();
    }

    private Set<PartitionId> watch(Topology topology) {
        var watch = new HashSet<PartitionId>();
        topology.moves().inProgress().forEach(move -> watch.add(move.partition()));
        topology.partitions().stream()
                .filter(PartitionInfo::recovering)
                .forEach(partition -> watch.add(partition.id()));
        watch.addAll(topology.splitting().keySet());
        watch.addAll(transfers.watched());
        watch.addAll(audit.watched());
        return watch;
    }

    private long wakeAt(Topology topology, ClusterUsage usage, boolean isWatching, long now) {
        long at = Math.min(times.nextLossAt(repairAfterNanos), transfers.nextAt());
        if (policy.isWatching(topology)) {
            at = Math.min(at, now + settings.splits().intervalNanos());
        }
        // No event announces new costs, or that the nodes have measured for long enough to report any.
        if (!usage.nodes().isEmpty()) {
            at = Math.min(at, backlog.reviewAtNanos());
        } else if (!usage.disks().availableBytes().isEmpty()) {
            at = Math.min(at, now + CostHistory.REVIEW_NANOS);
        }
        if (isWatching) {
            at = Math.min(at, now + POLL_NANOS);
        }
        return backlog.size() > 0 || !backlog.shortages().isEmpty() ? Math.min(at, now + RECHECK_INTERVAL_NANOS) : at;
    }
}
