package io.aitta.partition.replica;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.history.History;
import io.aitta.history.Linearizability;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.space.LockedKeys;
import io.aitta.partition.replica.requests.Placements;
import io.aitta.sim.Links;
import io.aitta.sim.World;
import io.aitta.storage.journal.BinlogCodec;
import io.aitta.storage.rocksdb.Store;
import io.aitta.topology.PartitionInfo;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;

/**
 * Simulates a growing table with everything between its clients, the disks and the network, in virtual time and on one
 * thread. Nodes are killed, paused and cut off, and their disks hang and fail, as a seed decides. The same seed gives
 * the same run. Then comes a quiet phase: nothing fails any more, and everything must work again.
 *
 * <p>Each {@link ShellProcess} runs the production wiring. The models around it are {@link ShellNetwork}, {@link ShellEntities},
 * the journal's disk, and the surroundings of the reconciler in {@link ShellOrchestrator}.
 */
final class ShellWorld extends World<Random> implements AutoCloseable {
    private static final long TROUBLE = TimeUnit.SECONDS.toNanos(8);
    /** After this time without faults, each request must succeed. */
    private static final long RECOVERY = TimeUnit.SECONDS.toNanos(5);

    private static final long QUIET_PHASE = TimeUnit.SECONDS.toNanos(2);
    /** Clients call at their full rate for this long after an event. */
    static final long BURST = 120 * MILLI;

    /** Splits and moves that have waited for the faults to end must be complete after this further time. */
    private static final long SETTLING = TimeUnit.SECONDS.toNanos(20);

    static final int SNAPSHOT_BYTES_PER_SECOND = 2 << 20;

    final ShellBug planted;
    final Path directory;
    final Links<NodeId> links = new Links<>(time);

    /** Whether some values have up to the maximum size. They make a world much slower, so most worlds have none. */
    final boolean hasLargeValues;

    final ShellNetwork network;
    final ShellClocks clocks;
    final ShellOrchestrator orchestrator;
    final ShellSnapshots snapshots = new ShellSnapshots(this);
    final History history = new History(time::nanos);
    private final Map<NodeId, ShellNode> nodes = new TreeMap<>();
    private final List<ShellClient> clients = new ArrayList<>();
    private final List<ShellQueue> queues = new ArrayList<>();
    private final List<ShellBank> banks = new ArrayList<>();
    private final List<ShellScripts> scripts = new ArrayList<>();

    private final List<ShellRetries> retries = new ArrayList<>();
    private final List<ShellLocks> locks = new ArrayList<>();
    private final List<ShellLeases> leases = new ArrayList<>();
    private final List<ShellExpiry> expiries = new ArrayList<>();
    private final List<ShellMaintenance> maintenances = new ArrayList<>();
    private final List<ShellRanges> ranges = new ArrayList<>();
    private final Set<String> versions = new HashSet<>();

    /** The highest acknowledged version of each key. */
    final Map<String, Long> newestVersions = new HashMap<>();

    /** The time that each task takes in addition to the usual few microseconds. All nodes share one processor. */
    long starvationNanos;

    /** For the processes that start from now on. */
    Duration checkpointInterval = Duration.ofMillis(700);

    /** Whether the processes that start from now on set aside random requests: see {@link SimulatedColdReads}. */
    boolean hasColdReads;

    /** The time that each message between nodes takes in addition to the usual fraction of a millisecond. */
    long distanceNanos;

    /**
     * For the processes that start from now on: if not 0, they retain this much binlog, and send snapshots as a real node does,
     * at {@link #SNAPSHOT_BYTES_PER_SECOND}.
     */
    long binlogBytes;

    /** Whether {@link ShellScripts} run. A script's time is real, so a pause of the JVM can change the schedule of such a world. */
    boolean hasScripts;

    /** Whether {@link ShellRetries} and {@link ShellLocks} run, which use only what a plain gRPC stub has. */
    boolean hasPlainClients;

    /** Whether {@link ShellExpiry} and {@link ShellMaintenance} run. */
    boolean hasTimedClients;

    /** Whether {@link ShellLeases} are the only clients. */
    boolean hasOnlyLeases;

    /** Whether {@link ShellLocks} are the only clients. */
    boolean hasOnlyLocks;

    /** Whether {@link ShellRanges} are the only clients. */
    boolean hasOnlyRanges;

    /** Whether nodes, disks and links fail. Without that, {@link ShellLocks} also check the order of their grants. */
    boolean hasTrouble = true;

    /** Whether the wall clock of a suspended machine stands still too, so that its node cannot detect the suspension. */
    boolean hidesSuspensions;

    /** Whether replicas keep moving from node to node. */
    boolean hasMoves;

    /** For the processes that start from now on: the size at which the file of a snapshot or of a load is ingested. */
    long incomingFileBytes = 100_000;

    // With these, a scenario observes the processes that start from now on, or plants a bug in them.
    UnaryOperator<Store> aroundStore = UnaryOperator.identity();
    Function<ShellNode, Placements> placements = ShellNode::placements;

    private boolean isQuiet;
    private long burstUntilNanos;
    private long tasks;

    ShellWorld(long seed, ShellBug planted, Path directory, Consumer<String> trace) {
        super(new Random(seed), trace);
        this.planted = planted;
        this.directory = directory;
        clocks = new ShellClocks(this, seed);
        for (int i = 1; i <= 3; i++) {
            var id = new NodeId("n" + i);
            nodes.put(id, new ShellNode(id, this));
        }
        hasLargeValues = random.nextInt(4) == 0;
        network = new ShellNetwork(this);
        orchestrator = new ShellOrchestrator(this);
    }

    /** @throws AssertionError telling what went wrong */
    void run() {
        clocks.begin();
        nodes.values().forEach(ShellNode::start);
        orchestrator.startReconciler();
        startClients();
        causeTrouble();
        recover();
        expectSuccess();
        checkAtRest();
    }

    private void startClients() {
        if (hasOnlyRanges) {
            ranges.add(new ShellRanges(this));
            ranges.forEach(ShellRanges::begin);
            return;
        }
        if (hasOnlyLocks) {
            locks.add(new ShellLocks(this));
            locks.forEach(ShellLocks::begin);
            return;
        }
        if (hasOnlyLeases) {
            leases.add(new ShellLeases(this));
            leases.forEach(ShellLeases::begin);
            return;
        }
        for (var node : nodes.values()) {
            for (int i = 1; i <= 2; i++) {
                var client = new ShellClient(node.id + "/" + i, node, this);
                clients.add(client);
                client.resume();
            }
        }
        if (planted == ShellBug.NONE) {
            nodes.values().forEach(node -> queues.add(new ShellQueue(node, List.copyOf(nodes.values()), this)));
            queues.forEach(ShellQueue::begin);
        }
        if (planted.hasTransactions()) {
            nodes.values().forEach(node -> banks.add(new ShellBank(node, this)));
            banks.forEach(ShellBank::resume);
        }
        if (hasPlainClients) {
            retries.addAll(List.of(new ShellRetries("ann", this), new ShellRetries("bob", this)));
            retries.forEach(ShellRetries::resume);
            locks.add(new ShellLocks(this));
            locks.forEach(ShellLocks::begin);
        }
        if (hasTimedClients) {
            expiries.add(new ShellExpiry(this));
            expiries.forEach(ShellExpiry::begin);
            maintenances.add(new ShellMaintenance(this));
            maintenances.forEach(ShellMaintenance::begin);
        }
        if (hasScripts) {
            nodes.values().forEach(node -> scripts.add(new ShellScripts(node, this)));
            scripts.forEach(ShellScripts::resume);
        }
    }

    private void causeTrouble() {
        if (hasTrouble && planted != ShellBug.MOVE_LOSES_LOCKS) {
            new ShellTrouble(this, List.copyOf(nodes.values())).begin();
        }
        // A few worlds have no lulls, for the bugs that need a long backlog.
        burstUntilNanos = planted == ShellBug.NONE && random.nextInt(10) == 0 ? TROUBLE : 0;
        var admin = new ShellAdmin(this);
        if (planted.hasSplits()) {
            admin.splitWithin(TROUBLE);
        }
        if (hasMoves) {
            admin.keepMoving();
        }
        until(TROUBLE);
    }

    private void recover() {
        burstUntilNanos = TROUBLE + 2 * BURST;
        stopFaults();
        until(TROUBLE + RECOVERY);
        await("each maintenance ends", QUIET_PHASE, () -> maintenances.stream().allMatch(ShellMaintenance::hasEnded));
        if (!orchestrator.isSettled()) {
            await("all splits and moves end", SETTLING, orchestrator::isSettled);
            until(time.nanos() + QUIET_PHASE);
        }
        orchestrator.stopReconciler();

        trace("%d calls until now, %d tasks", history.calls().size(), tasks);
    }

    /** A lock may first have to pass a crashed holder, and the waiters of failed nodes. */
    private void expectPlainClientsToSucceed() {
        retries.forEach(ShellRetries::expectSuccess);
        locks.forEach(ShellLocks::expectSuccess);
        await(
                "each plain client succeeds",
                SETTLING,
                () -> retries.stream().allMatch(ShellRetries::hasSucceeded)
                        && locks.stream().allMatch(ShellLocks::hasSucceeded));
        retries.forEach(ShellRetries::stop);
        locks.forEach(ShellLocks::stop);
        await("the locks are at rest", SETTLING, () -> locks.stream().allMatch(ShellLocks::isAtRest));
        if (!retries.isEmpty()) {
            // These clients wait for no response, so they can overload the coordinator. Calls behind them may time out.
            until(time.nanos() + QUIET_PHASE);
        }
    }

    private void expectSuccess() {
        ranges.forEach(scenario -> scenario.finish(SETTLING));
        expectPlainClientsToSucceed();
        leases.forEach(scenario -> scenario.finish(SETTLING));
        expiries.forEach(ShellExpiry::expectSuccess);
        await("a key expires on time", QUIET_PHASE, () -> expiries.stream().allMatch(ShellExpiry::hasSucceeded));
        expiries.forEach(ShellExpiry::stop);
        clients.forEach(ShellClient::expectSuccess);
        banks.forEach(ShellBank::expectSuccess);
        scripts.forEach(ShellScripts::expectSuccess);
        burstUntilNanos = Long.MAX_VALUE;
        until(time.nanos() + 2 * BURST);
        await(
                "each client succeeds",
                QUIET_PHASE,
                () -> clients.stream().allMatch(ShellClient::hasSucceeded)
                        && queues.stream().allMatch(ShellQueue::hasSucceeded)
                        && banks.stream().allMatch(ShellBank::hasSucceeded)
                        && scripts.stream().allMatch(ShellScripts::hasSucceeded));
        clients.forEach(ShellClient::stop);
        queues.forEach(ShellQueue::stop);
        banks.forEach(ShellBank::stop);
        scripts.forEach(ShellScripts::stop);
        until(time.nanos() + QUIET_PHASE);
        clients.forEach(ShellClient::checkAllResponded);
        while (queues.stream().anyMatch(ShellQueue::isDraining)) {
            until(time.nanos() + QUIET_PHASE);
        }
        queues.forEach(ShellQueue::check);
        banks.forEach(ShellBank::check);
    }

    void checkAtRest() {
        // A binlog that has failed several times in a row waits longer for its next attempt than the quiet phase lasts.
        if (!areBinlogsOpen()) {
            await("each binlog is open again", Replica.RESTART_MAX.toNanos(), this::areBinlogsOpen);
            until(time.nanos() + QUIET_PHASE);
        }
        orchestrator.groups().forEach(this::checkReplicasAreEqual);
        nodes.values().forEach(ShellNode::checkHeapIsReleased);
        checkHistories();
        var verdict = Linearizability.check(history);
        trace("the history is %s", verdict.getClass().getSimpleName());
        if (verdict instanceof Linearizability.Result.NotLinearizable wrong) {
            throw new AssertionError(wrong.toString());
        }
    }

    private boolean areBinlogsOpen() {
        return nodes.values().stream()
                .flatMap(node -> node.process().orElseThrow().replicas.all().stream())
                .allMatch(replica -> replica.status().isPresent());
    }

    /** Starts the nodes without clients and random faults. The test then lets time pass with {@link #until}. */
    void startQuietly() {
        isQuiet = true;
        nodes.values().forEach(ShellNode::start);
    }

    void await(String what, long limitNanos, BooleanSupplier condition) {
        long endNanos = time.nanos() + limitNanos;
        while (!condition.getAsBoolean()) {
            if (time.nanos() >= endNanos) {
                throw failed("not in time: " + what);
            }
            until(time.nanos() + 10 * MILLI);
        }
    }

    /**
     * Raises the load around a fault, an election, or a step of a split or a move. Calls are most of a world's cost, and those
     * that meet no such event find little.
     */
    void burst() {
        if (!isQuiet) {
            burstUntilNanos = Math.max(burstUntilNanos, time.nanos() + BURST);
        }
    }

    /** Whether a client leaves out its next call. */
    boolean skipsCall() {
        return time.nanos() >= burstUntilNanos && random.nextInt(isQuiet ? 100 : 20) > 0;
    }

    void until(long endNanos) {
        var ready = new ArrayList<ShellProcess>();
        while (time.nanos() < endNanos) {
            ready.clear();
            for (var node : nodes.values()) {
                node.process().filter(process -> process.virtual.isReady()).ifPresent(ready::add);
            }
            if (ready.isEmpty()) {
                time.resume();
            } else {
                time.pass(starvationNanos + 1 + random.nextInt(20_000));
                var process = pick(ready);
                if (process.virtual.isReady()) {
                    process.virtual.work();
                    tasks++;
                }
            }
            throwIfFailed();
        }
    }

    void stopFaults() {
        trace("quiet phase, after %d tasks", tasks);
        isQuiet = true;
        clocks.setRight();
        for (var node : nodes.values()) {
            node.disk().hang(0);
            node.disk().fail(0);
            if (node.process().isEmpty()) {
                node.start();
            }
        }
    }

    /** The number of tasks that all nodes have run. */
    long tasks() {
        return tasks;
    }

    boolean isQuiet() {
        return isQuiet;
    }

    ShellNode node(NodeId id) {
        return nodes.get(id);
    }

    Collection<ShellNode> nodes() {
        return nodes.values();
    }

    Set<NodeId> ids() {
        return nodes.keySet();
    }

    // ---- what must be true ------------------------------------------------------------------------------------------

    /** Checks that no two acknowledged writes of a partition, or of a key, have the same version. */
    void acknowledged(PartitionId partition, String key, long version) {
        newestVersions.merge(key, version, Math::max);
        if (!versions.add(partition + " " + version) || !versions.add(key + " " + version)) {
            failed("two writes got the version " + version);
        }
    }

    private void checkReplicasAreEqual(PartitionInfo partition) {
        for (var node : nodes.values()) {
            if (!partition.isHeldBy(node.id)
                    && node.process().orElseThrow().store.find(partition.id()).isPresent()) {
                throw failed(node.id + " has kept the data of " + partition.id());
            }
        }
        var contents = partition.replicas().stream()
                .map(replica -> node(replica.node()))
                .collect(Collectors.toMap(node -> node.id, node -> contentOf(node, partition)));
        if (Set.copyOf(contents.values()).size() > 1) {
            throw new AssertionError("the replicas of " + partition.id() + " differ: " + contents);
        }
    }

    /** Each replica can read all that it claims to retain, without a gap, and all replicas have the same entries. */
    private void checkHistories() {
        var reads = new ArrayList<CompletableFuture<Void>>();
        for (var partition : orchestrator.groups()) {
            var contents = new HashMap<Long, Integer>();
            for (var voter : partition.voters()) {
                var replica = node(voter).process().orElseThrow().replicas.get(partition.id());
                reads.add(checkHistory(replica, replica.history().keptAfter(), contents));
            }
        }
        var all = CompletableFuture.allOf(reads.toArray(CompletableFuture[]::new));
        await("the histories are read", RECOVERY, all::isDone);
        all.join();
    }

    /** @param contents a hash of each entry that any replica of the partition has, by its index */
    private CompletableFuture<Void> checkHistory(LocalReplica replica, long after, Map<Long, Integer> contents) {
        if (after >= replica.appliedIndex()) {
            return CompletableFuture.completedFuture(null);
        }
        var read = replica.changes().oldestAfter(after, replica.store().applyState());
        return read.toCompletableFuture().thenCompose(entries -> {
            long index = after;
            for (var entry : entries) {
                int hash = BinlogCodec.encode(List.of(entry)).hashCode();
                if (entry.index().value() != ++index || contents.computeIfAbsent(index, first -> hash) != hash) {
                    throw failed(replica.node() + " has another entry than " + index + " of " + replica.id());
                }
            }
            if (index == after) {
                throw failed(replica.node() + " lacks the entries after " + after + " of " + replica.id());
            }
            return checkHistory(replica, index, contents);
        });
    }

    private String contentOf(ShellNode node, PartitionInfo partition) {
        var replica = node.process().orElseThrow().store.replica(partition.id());
        if (!SlotRanges.of(replica.applyState()).equals(partition.slots())
                || LockedKeys.holdsAny(replica.applyState().getLocks())) {
            throw new AssertionError(partition.id() + " on " + node.id + " has " + replica.applyState());
        }
        // Plain clients leave request ids and locks, which expire later. So do keys that were written under a wrong
        // clock.
        boolean mayKeepSome = hasPlainClients || hasTimedClients || clocks.faults != ShellClocks.Faults.NONE;
        if (replica.nextExpiryMillis().stream().anyMatch(millis -> !mayKeepSome || millis < nowMillis() - 1_000)) {
            throw failed(partition.id() + " on " + node.id + " has kept an expired key");
        }
        return replica.applyState().getAppliedIndex() + " " + ShellSnapshots.digestOf(replica);
    }

    Optional<ShellNode> primary() {
        var partition = orchestrator.anyGroup();
        return nodes.values().stream()
                .filter(node -> node.process()
                        .filter(process -> process.isPrimary(partition))
                        .isPresent())
                .findFirst();
    }

    @Override
    public void close() {
        nodes.values().forEach(ShellNode::close);
    }
}
