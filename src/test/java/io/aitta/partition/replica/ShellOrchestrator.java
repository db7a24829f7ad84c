package io.aitta.partition.replica;

import static io.aitta.sim.World.MILLI;

import com.google.protobuf.Message;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.record.v1.LoadCommand;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Primary;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.reconciler.ClusterUsage;
import io.aitta.topology.reconciler.LoadSupervisor;
import io.aitta.topology.reconciler.MoveSteps;
import io.aitta.topology.reconciler.PartitionReport;
import io.aitta.topology.reconciler.Reconciler;
import io.aitta.topology.reconciler.ReplicaCommand;
import io.aitta.topology.reconciler.SplitSettings;
import io.aitta.topology.rules.Decision;
import io.aitta.topology.rules.TopologyState;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;

/**
 * Runs the real rules of the topology and the real {@link Reconciler} for a {@link ShellWorld}. Only their surroundings are a
 * model: the topology is in memory instead of in {@code _meta}, and the orchestrator reaches every running node, though late.
 */
final class ShellOrchestrator {
    static final String TABLE = "p";

    private static final long TICK = 20 * MILLI;
    private static final long NEVER = TimeUnit.DAYS.toNanos(1);

    /** In about the proportion of the real ones to {@link ShellLoadService#DEADLINE}. */
    static final LoadSupervisor.Timeouts LOAD_TIMEOUTS =
            new LoadSupervisor.Timeouts(750 * MILLI, 1_600 * MILLI, 15_000 * MILLI, 60_000 * MILLI);

    /** Sees each command of the supervisor, and says whether it is applied. */
    Predicate<TopologyCommand> onOverdue = command -> true;

    private final ShellWorld world;
    private final List<TopologyCommand.PrimaryReport> elections = new ArrayList<>();
    private final Map<PartitionId, PartitionReport> reports = new TreeMap<>();
    private Topology topology = Topology.EMPTY;

    /** Null while only admin commands and elections change the topology. */
    private Reconciler reconciler;

    /** The node whose clock the orchestrator reads; null for the true time. */
    private ShellNode host;

    private LoadSupervisor supervisor = new LoadSupervisor(LOAD_TIMEOUTS);

    ShellOrchestrator(ShellWorld world) {
        this.world = world;
        var nodes = world.ids().stream()
                .map(id -> NodeInfo.unregistered(id, "disk-" + id, id.value(), 7400, 7401, 7402, "z", 1))
                .toList();
        var table = CreateTableRequest.newBuilder().setName(TABLE).build();
        apply(new TopologyCommand.BootstrapCluster("shell", nodes, List.copyOf(world.ids()), 3, table, 3));
        tick();
    }

    Topology topology() {
        return topology;
    }

    List<PartitionInfo> partitions() {
        return topology.partitionsOf(TABLE);
    }

    /** The table's partitions, and its coordinator if it has one. */
    List<PartitionInfo> groups() {
        return topology.groupsOf(TABLE);
    }

    PartitionId anyPartition() {
        return world.pick(partitions()).id();
    }

    /** Often the coordinator, since every transaction needs it. */
    PartitionId anyGroup() {
        return topology.coordinatorOf(TABLE)
                .filter(coordinator -> world.planted.hasTransactions() && world.random.nextInt(3) == 0)
                .map(PartitionInfo::id)
                .orElseGet(this::anyPartition);
    }

    void elected(PartitionId partition, Primary primary) {
        world.burst();
        elections.add(new TopologyCommand.PrimaryReport(partition, primary));
    }

    /** Decides an admin command, which the rules may reject. */
    void request(Message command) {
        apply(new TopologyCommand.ByAdmin(command, up()));
    }

    Decision apply(TopologyCommand command) {
        var decision = TopologyState.decide(topology, command);
        if (decision instanceof Decision.Changed changed) {
            topology = changed.next();
            if (!(command instanceof TopologyCommand.ReportPrimaries)) {
                world.burst();
            }
            changed.changes().forEach(change -> world.trace("%s", change));
            world.nodes().forEach(ShellNode::learnSoon);
        }
        return decision;
    }

    /** Starts a reconciler that knows only the topology, as after a failover of the orchestrator. */
    void startReconciler() {
        long returnAfter = world.planted == ShellBug.NONE ? 2_000 * MILLI : NEVER;
        reconciler = new Reconciler(new Reconciler.Settings(
                4, 4, 2, NEVER, returnAfter, 1_000 * MILLI, 500 * MILLI, false, SplitSettings.MANUAL));
        reports.clear();
        supervisor = new LoadSupervisor(LOAD_TIMEOUTS);
    }

    /** Lets another node take over, with its own idea of the time. */
    void moveTo(ShellNode node) {
        world.trace("the orchestrator moves to %s", node.id);
        host = node;
        startReconciler();
    }

    long nowMillis() {
        return host == null || !host.isUp()
                ? world.nowMillis()
                : host.process().orElseThrow().resources.clock().millis();
    }

    void onHeartbeat(LoadCommand heartbeat) {
        supervisor.onHeartbeat(topology, heartbeat);
    }

    void stopReconciler() {
        reconciler = null;
    }

    /** Whether all requested splits and moves have ended. */
    boolean isSettled() {
        return topology.moves().inProgress().isEmpty()
                && topology.splitting().isEmpty()
                && topology.lockPauses().all().isEmpty()
                && !topology.table(TABLE).orElseThrow().awaitsSplits();
    }

    private void tick() {
        if (!elections.isEmpty()) {
            apply(new TopologyCommand.ReportPrimaries(List.copyOf(elections)));
            elections.clear();
        }
        supervisor.tick(topology, up(), world.time.nanos()).stream()
                .filter(onOverdue)
                .forEach(this::apply);
        if (reconciler != null) {
            reconcile();
        }
        world.time.after(isSettled() ? 4 * TICK : TICK, this::tick);
    }

    private void reconcile() {
        var up = up();
        long now = world.time.nanos();
        reports.values().removeIf(report -> !up.contains(report.primary()));
        var actions = reconciler.decide(topology, up, Set.of(), ClusterUsage.UNKNOWN, reports, now, nowMillis());
        reports.keySet().retainAll(actions.watch());
        actions.writes().forEach(this::apply);
        actions.commands().forEach(this::send);
        for (var partition : new TreeSet<>(actions.watch())) {
            up.forEach(node -> askForReport(world.node(node), partition));
        }
    }

    Set<NodeId> up() {
        var up = new TreeSet<>(world.ids());
        up.removeIf(id -> !world.node(id).isUp()
                || world.node(id).process().orElseThrow().health.hasHungDisk(id));
        return up;
    }

    private void send(ReplicaCommand command) {
        var node = world.node(command.primary());
        later(() -> node.process()
                .map(process -> process.replicas.get(command.partition()))
                .filter(replica -> replica.status().isPresent() && MoveSteps.allows(node.topology(), command))
                .ifPresent(replica -> replica.perform(command)));
    }

    private void askForReport(ShellNode node, PartitionId partition) {
        var replica = node.process().orElseThrow().replicas.get(partition);
        if (replica != null && replica.isPrimary()) {
            var epoch = node.topology().epoch();
            replica.report()
                    .thenAccept(found -> found.ifPresent(report -> reports.merge(
                            partition,
                            report.withEpoch(epoch),
                            (old, next) -> old.term().isNewerThan(next.term()) ? old : next)));
        }
    }

    private void later(Runnable arrive) {
        long mostMillis = world.isQuiet() || world.random.nextInt(10) > 0 ? 2 : 1_500;
        world.time.after(world.random.nextLong(mostMillis * MILLI), arrive);
    }
}
