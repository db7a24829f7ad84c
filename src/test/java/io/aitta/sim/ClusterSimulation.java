package io.aitta.sim;

import static io.aitta.sim.SimulationFailure.unless;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.history.Operation;
import io.aitta.orchestrator.OrchestratorSettings;
import io.aitta.partition.replica.host.ReplicaSettings;
import io.aitta.platform.config.LiveSettings;
import io.aitta.platform.config.Settings;
import io.aitta.proto.v1.TableOptions;
import io.aitta.raft.Command;
import io.aitta.raft.Entry;
import io.aitta.raft.Input;
import io.aitta.raft.Membership;
import io.aitta.raft.PeerMessage;
import io.aitta.raft.RaftConfig;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Primary;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.balancer.Planner;
import io.aitta.topology.reconciler.Reconciler;
import io.aitta.topology.reconciler.SplitSettings;
import io.aitta.topology.rules.AdminRequests;
import io.aitta.topology.rules.Decision;
import io.aitta.topology.rules.TopologyState;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.IdentityHashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.function.BooleanSupplier;
import java.util.stream.IntStream;

/**
 * Simulates a cluster with hundreds of partitions and its orchestrators, without sockets and in virtual time. The seed
 * determines everything. First there are random faults and admin commands. Then the faults end, and the cluster must
 * reach the state that the planner wants: the groups match the topology, and no node has leftover replicas.
 *
 * <p>A {@linkplain #measured measured} cluster has any size and the default settings, and only the faults that its test
 * causes. It counts what they cost.
 */
final class ClusterSimulation extends World<SplittableRandom> {
    static final int NODES = 5;
    private static final long TROUBLE_NANOS = 25_000 * Plan.MS;
    private static final long MAX_DELAY_NANOS = 200 * Plan.MS;
    private static final long MAX_SNAPSHOT_NANOS = 1_500 * Plan.MS;
    /** The maximum time without progress: until another move begins, or everything is done. */
    private static final long TIMEOUT_NANOS = 60_000 * Plan.MS;

    final Links<NodeId> links = new Links<>(time);
    final ClusterBug bug;
    final Operations operations = new Operations();
    final ClusterChecks checks = new ClusterChecks(this);
    final RaftConfig config;
    final Reconciler.Settings settings;
    /** A scripted scenario may change it. */
    long maxSnapshotNanos;
    /** Whether a checkpoint removes all entries that no reachable peer needs. */
    final boolean trimsLogs;

    /** Present if the cluster is measured. */
    final Optional<SimControlPlane> measured;

    private final Map<NodeId, SimNode> nodes = new LinkedHashMap<>();
    private final Map<PartitionId, SimGroup> groups = new HashMap<>();
    /** The children that log entries create, by the identity of their batches. */
    private final Map<byte[], PartitionId> splitEntries = new IdentityHashMap<>();

    private final ClusterTrouble trouble;
    private Topology topology = Topology.EMPTY;
    private SimOrchestrator orchestrator;
    private boolean troubled = true;
    private long movesDone;

    private ClusterSimulation(
            SplittableRandom random,
            long maxSnapshotNanos,
            boolean trimsLogs,
            ClusterBug bug,
            int partitions,
            Trace trace) {
        super(random, trace);
        this.bug = bug;
        this.maxSnapshotNanos = maxSnapshotNanos;
        this.trimsLogs = trimsLogs;
        this.config = new RaftConfig(
                400 * Plan.MS,
                40 * Plan.MS,
                20 * Plan.MS,
                100 * Plan.MS,
                60 * Plan.MS,
                10 * Plan.MS,
                500 * Plan.MS,
                1 << 16,
                4,
                64);
        this.settings = new Reconciler.Settings(
                random.nextInt(2, 20) * (1 + partitions / 30),
                random.nextInt(2, 8) * (1 + partitions / 30),
                random.nextInt(1, 10),
                6_000 * Plan.MS,
                1_000 * Plan.MS,
                3_000 * Plan.MS,
                500 * Plan.MS,
                true,
                SplitSettings.MANUAL);
        this.measured = Optional.empty();
        this.trouble = new ClusterTrouble(this);
        found(partitions);
    }

    private ClusterSimulation(long seed, Settings defaults) {
        super(new SplittableRandom(seed), null);
        this.bug = ClusterBug.NONE;
        this.maxSnapshotNanos = MAX_SNAPSHOT_NANOS;
        this.trimsLogs = false;
        this.config = ReplicaSettings.read(new LiveSettings(defaults)).replication();
        var orchestration = OrchestratorSettings.from(defaults.config());
        this.settings = orchestration.reconciler();
        this.measured = Optional.of(new SimControlPlane(this, orchestration));
        this.trouble = new ClusterTrouble(this);
        troubled = false;
    }

    /** A cluster whose nodes have no replicas yet. {@link MeasuredCluster} drives it. */
    static ClusterSimulation measured(long seed, List<NodeInfo> first) {
        var world = new ClusterSimulation(seed, Settings.of(Map.of()));
        first.forEach(info -> world.add(info.id()));
        world.every(100 * Plan.MS, world::keepAnOrchestrator);
        return world;
    }

    /** @throws AssertionError or RuntimeException if a promise is broken */
    static ClusterSimulation run(long seed, ClusterBug bug, int partitions, Trace trace) {
        var random = new SplittableRandom(seed);
        long maxSnapshotNanos = random.nextLong(1, 1500) * Plan.MS;
        boolean trimsLogs = random.nextBoolean();
        var world = new ClusterSimulation(random, maxSnapshotNanos, trimsLogs, bug, partitions, trace);
        world.begin();
        world.trouble.begin();
        world.time.passUntil(TROUBLE_NANOS);
        world.end();
        return world;
    }

    /**
     * A cluster in which messages are lost or late, but nothing else fails by itself. Logs are not kept, so a new
     * replica always gets a snapshot.
     */
    static ClusterSimulation withoutCrashes(long seed, int partitions, Trace trace) {
        var world = new ClusterSimulation(
                new SplittableRandom(seed), MAX_SNAPSHOT_NANOS, true, ClusterBug.NONE, partitions, trace);
        world.begin();
        return world;
    }

    /** Like {@link #run}, and nodes also lose their disks. Returns how often one has rejoined. */
    static int runWithLostDisks(long seed, int partitions) {
        var world = new ClusterSimulation(
                new SplittableRandom(seed), 300 * Plan.MS, true, ClusterBug.NONE, partitions, null);
        world.begin();
        world.trouble.begin();
        world.every(1_000 * Plan.MS, () -> {
            if (world.troubled) {
                world.trouble.loseDisk();
            }
        });
        world.time.passUntil(TROUBLE_NANOS);
        world.end();
        return world.trouble.rejoined();
    }

    /** Like {@link #run}, and the voters also move back and forth between the two zones, whose learners they replace. */
    static ClusterSimulation runWithRegionMoves(long seed, int partitions) {
        var world = new ClusterSimulation(
                new SplittableRandom(seed), 300 * Plan.MS, true, ClusterBug.NONE, partitions, null);
        world.begin();
        world.trouble.begin();
        world.every(4_000 * Plan.MS, () -> {
            if (world.troubled) {
                world.trouble.moveToOtherRegion();
            }
        });
        world.time.passUntil(TROUBLE_NANOS);
        world.end();
        return world;
    }

    private void found(int partitions) {
        List<NodeInfo> initialVoters =
                IntStream.rangeClosed(1, NODES).mapToObj(this::info).toList();
        List<NodeId> ids = initialVoters.stream().map(NodeInfo::id).toList();
        ids.forEach(id -> nodes.put(id, new SimNode(this, id)));
        var table = AdminRequests.createTable(
                "t", OptionalInt.of(partitions), OptionalInt.of(3), TableOptions.getDefaultInstance());
        change(new TopologyCommand.BootstrapCluster("c", initialVoters, ids.subList(0, 3), 3, table, 3));
    }

    NodeInfo info(int number) {
        var id = new NodeId("n" + number);
        return NodeInfo.unregistered(id, "i-" + id, "h", 1, 2, 3, "z" + number % 2, 1 + number % 3);
    }

    private void begin() {
        every(
                50 * Plan.MS,
                () -> nodes.values().forEach(node -> {
                    if (random.nextInt(3) > 0 && reachesMeta(node)) {
                        node.hear(topology);
                    }
                }));
        every(100 * Plan.MS, this::detectFailures);
        every(500 * Plan.MS, () -> nodes.values().forEach(SimNode::reportPrimaries));
        every(100 * Plan.MS, this::keepAnOrchestrator);
        every(10 * Plan.MS, this::writeSomething);
        every(200 * Plan.MS, () -> nodes.values().forEach(SimNode::continueSplits));
    }

    /** Ends the faults, and waits until the cluster is as the planner wants it. */
    void end() {
        trace("trouble is over");
        troubled = false;
        links.heal();
        nodes.values().forEach(SimNode::resume);
        nodes.values().forEach(SimNode::restart);
        // A command to pause may still be on its way, and must not arrive last.
        time.after(
                MAX_DELAY_NANOS,
                () -> submit(new TopologyCommand.ByAdmin(AdminRequests.pauseBalancing(false), Set.of())));
        converge();
        movesDone = topology.moves().begun();
    }

    private void converge() {
        // The plan is final only when dead nodes count as lost.
        time.pass(settings.repairAfterNanos() + 1_000 * Plan.MS);
        long limit = time.nanos() + TIMEOUT_NANOS;
        long begun = topology.moves().begun();
        String left = left();
        while (!left.isEmpty()) {
            unless(time.nanos() < limit, "not as the plan wants it: %s", left);
            time.pass(500 * Plan.MS);
            left = left();
            if (topology.moves().begun() > begun) {
                begun = topology.moves().begun();
                limit = time.nanos() + TIMEOUT_NANOS;
            }
        }
    }

    String left() {
        var up = new HashSet<NodeId>();
        var lost = new HashSet<NodeId>();
        topology.nodes().forEach(info -> (node(info.id()).isRunning() ? up : lost).add(info.id()));
        var plan = Planner.plan(topology, new Planner.Conditions(up, lost));
        if (!plan.moves().isEmpty()) {
            return "planned: " + plan.moves();
        }
        if (topology.tables().stream().anyMatch(TableInfo::awaitsSplits)
                || !topology.splitting().isEmpty()) {
            return "splits are due: " + topology.tables() + topology.splitting();
        }
        String unfinished = checks.unfinished();
        if (!unfinished.isEmpty()) {
            return unfinished;
        }
        for (PartitionInfo partition : topology.partitions()) {
            var rank = topology.electionRank(partition);
            NodeId primary = partition.primary().map(Primary::node).orElse(partition.preferredPrimary());
            if (partition.voters().stream()
                    .filter(voter -> up.contains(voter)
                            && !topology.node(voter).orElseThrow().draining())
                    .anyMatch(voter -> rank.applyAsInt(voter) < rank.applyAsInt(primary))) {
                return "the primary is outside its zones: " + partition;
            }
        }
        if (topology.tables().stream().anyMatch(TableInfo::balanceDue)) {
            return "a balance is due: " + plan;
        }
        boolean isCalm = orchestrator != null && orchestrator.isCalm();
        return isCalm ? "" : "the orchestrator is busy: " + orchestrator;
    }

    // ---- time and the network -----------------------------------------------------------------------------------

    /** Runs events until the condition is true, and no further. */
    void runUntil(String what, BooleanSupplier isSo) {
        long limit = now() + TIMEOUT_NANOS;
        while (!isSo.getAsBoolean()) {
            unless(now() < limit, "not within %d s: %s", TIMEOUT_NANOS / (1_000 * Plan.MS), what);
            time.resume();
        }
    }

    /** Runs an action after the delay of a message. */
    void later(Runnable action) {
        time.after(delay(), action);
    }

    /** Runs an action after the delay of a command. It may take seconds while there are faults. */
    void lately(Runnable action) {
        boolean isLate = troubled && random.nextInt(10) == 0;
        time.after(isLate ? random.nextLong(4_000 * Plan.MS) : delay(), action);
    }

    private long delay() {
        boolean isLate = troubled && random.nextInt(50) == 0;
        return random.nextLong(Plan.MS / 10, isLate ? MAX_DELAY_NANOS : 2 * Plan.MS);
    }

    void send(SimMember from, NodeId to, PeerMessage message) {
        measured.ifPresent(plane -> plane.costs.sentRaft(from.id(), to, from.group.id, message));
        boolean isLost = troubled && random.nextInt(200) == 0;
        if (!isLost) {
            later(() -> {
                SimNode target = nodes.get(to);
                if (target != null && areConnected(from.id(), to)) {
                    target.whenAwake(() -> member(to, from.group.id)
                            .ifPresent(member -> member.tell(new Input.Receive(from.id(), message))));
                }
            });
        }
    }

    boolean areConnected(NodeId a, NodeId b) {
        return !links.isCut(a, b);
    }

    /** Whether the node reaches {@code _meta}, which is always on the majority's side of the network. */
    boolean reachesMeta(SimNode node) {
        return !links.isCutOff(node.id);
    }

    private void detectFailures() {
        for (SimNode observer : nodes.values()) {
            for (SimNode peer : nodes.values()) {
                if (observer != peer && observer.isRunning() && random.nextInt(3) > 0) {
                    observer.observe(peer.id, peer.isRunning() && areConnected(observer.id, peer.id));
                }
            }
        }
    }

    // ---- the topology -------------------------------------------------------------------------------------------

    Topology topology() {
        return topology;
    }

    /** Writes the topology, but only if its epoch is still that of {@code before}. Returns whether it did. */
    boolean write(Topology before, TopologyCommand command, Decision.Changed changed) {
        boolean isNewest = topology.epoch().equals(before.epoch());
        if (!isNewest && bug != ClusterBug.WRITE_WITHOUT_COMPARE) {
            return false;
        }
        Topology next = changed.next();
        if (!(command instanceof TopologyCommand.ReportPrimaries)) {
            trace("epoch %s: %s", next.epoch(), changed.changes());
        }
        topology = next;
        return true;
    }

    /** Submits a command that does not come from the reconciler. Any current orchestrator accepts it. */
    void submit(TopologyCommand command) {
        if (measured.isPresent() && command instanceof TopologyCommand.ReportPrimaries news) {
            measured.get().report(news.reports());
        } else {
            later(() -> change(command));
        }
    }

    void change(TopologyCommand command) {
        if (TopologyState.decide(topology, command) instanceof Decision.Changed changed) {
            write(topology, command, changed);
        }
    }

    // ---- orchestrators ------------------------------------------------------------------------------------------

    SimOrchestrator orchestrator() {
        return orchestrator;
    }

    private void keepAnOrchestrator() {
        boolean isGone = orchestrator == null || orchestrator.hasEnded() || !reachesMeta(orchestrator.host());
        if (isGone && (!troubled || random.nextInt(5) == 0)) {
            nextOrchestrator(false);
        }
    }

    /** @param isTold whether the previous orchestrator learns at once that it was replaced, or some time later */
    void nextOrchestrator(boolean isTold) {
        if (orchestrator != null) {
            time.after(isTold ? 0 : random.nextLong(8_000 * Plan.MS), orchestrator::end);
        }
        List<SimNode> able = nodes.values().stream()
                .filter(node -> node.isRunning() && reachesMeta(node))
                .toList();
        if (!able.isEmpty()) {
            orchestrateFrom(pick(able));
        }
    }

    private void orchestrateFrom(SimNode host) {
        orchestrator = new SimOrchestrator(this, host);
        trace("orchestrator on %s", host.id);
    }

    /** Stops the current orchestrator, and starts one on this node. */
    void moveOrchestratorTo(SimNode host) {
        if (orchestrator != null) {
            orchestrator.end();
        }
        orchestrateFrom(host);
    }

    // ---- nodes and groups ---------------------------------------------------------------------------------------

    Collection<SimNode> nodes() {
        return nodes.values();
    }

    SimNode node(NodeId id) {
        return nodes.get(id);
    }

    void join() {
        NodeInfo info = info(nodes.size() + 1);
        add(info.id());
        submit(new TopologyCommand.RegisterNode(info));
    }

    /** Starts a node that the topology does not have yet. */
    SimNode add(NodeId id) {
        nodes.put(id, new SimNode(this, id));
        return nodes.get(id);
    }

    SimGroup group(PartitionInfo partition) {
        return groups.computeIfAbsent(
                partition.id(), id -> new SimGroup(id, new Membership(partition.initialVoters(), List.of())));
    }

    byte[] splitEntry(PartitionId child) {
        byte[] batch = operations.add(Operation.set("split", child.encoded()), 0);
        splitEntries.put(batch, child);
        return batch;
    }

    /** A committed split creates the child's group. It starts empty: ShellSimulationTest covers the transfer of data. */
    void committed(Entry entry, Membership members) {
        PartitionId id = entry.command() instanceof Command.Data data ? splitEntries.get(data.batch()) : null;
        if (id != null && !groups.containsKey(id)) {
            PartitionInfo child = topology.partition(id).orElseThrow();
            unless(ClusterChecks.isSame(members, child), "%s is split from a group of %s", child, members);
            groups.put(id, new SimGroup(id, members));
        }
    }

    SimGroup groupOf(PartitionId id) {
        return groups.get(id);
    }

    Collection<SimGroup> groups() {
        return groups.values();
    }

    Optional<SimMember> member(NodeId node, PartitionId partition) {
        return Optional.ofNullable(nodes.get(node))
                .flatMap(held -> Optional.ofNullable(held.members().get(partition)));
    }

    private void writeSomething() {
        if (!troubled) {
            return;
        }
        PartitionInfo one = pick(topology.partitionsOf("t"));
        byte[] batch = operations.add(Operation.set("k" + random.nextInt(3), "v" + now()), 0);
        for (SimNode node : nodes.values()) {
            SimMember member = node.members().get(one.id());
            if (member != null && node.isRunning() && member.isPrimary()) {
                member.tell(new Input.Propose(batch));
                return;
            }
        }
    }

    boolean troubled() {
        return troubled;
    }

    /** How many moves were begun in all. */
    long moves() {
        return movesDone;
    }
}
