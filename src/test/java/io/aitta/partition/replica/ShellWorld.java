package io.aitta.partition.replica;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.history.History;
import io.aitta.history.Linearizability;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.space.LockedKeys;
import io.aitta.sim.VirtualTime;
import io.aitta.storage.journal.BinlogCodec;
import io.aitta.topology.PartitionInfo;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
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
import java.util.function.Consumer;
import java.util.stream.Collectors;

/**
 * Simulates a growing table with everything between its clients, the disks and the network, in virtual time and on one
 * thread. Nodes are killed, paused and cut off, and their disks hang and fail, as a seed decides. The same seed gives
 * the same run. Then comes a quiet phase: nothing fails any more, and everything must work again.
 */
final class ShellWorld implements AutoCloseable {

    private static final long MILLI = 1_000_000;
    private static final long TROUBLE = TimeUnit.SECONDS.toNanos(8);
    /** After this time without faults, each request must succeed. */
    private static final long RECOVERY = TimeUnit.SECONDS.toNanos(5);

    private static final long QUIET_PHASE = TimeUnit.SECONDS.toNanos(2);
    private static final long DETECTION = 250 * MILLI;

    static final int SNAPSHOT_BYTES_PER_SECOND = 2 << 20;

    private record Link(NodeId from, NodeId to) {}

    final ShellBug planted;
    final Path directory;
    final Random random;
    final VirtualTime time = new VirtualTime();
    final ShellTopology topology;
    final ShellSnapshots snapshots = new ShellSnapshots(this);
    final History history = new History(time::nanos);
    private final Map<NodeId, ShellNode> nodes = new TreeMap<>();
    private final List<ShellClient> clients = new ArrayList<>();
    private final List<ShellQueue> queues = new ArrayList<>();
    private final List<ShellBank> banks = new ArrayList<>();
    private final Map<Link, Long> cutUntil = new HashMap<>();
    private final Map<Link, Long> lastArrival = new HashMap<>();
    private final Map<Link, Long> silentSince = new HashMap<>();
    private final Consumer<String> trace;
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

    /** Whether the table gets a coordinator with its first split. */
    boolean hasTransactions;

    private AssertionError failure;
    private boolean isQuiet;
    private long tasks;

    ShellWorld(long seed, ShellBug planted, Path directory, Consumer<String> trace) {
        this.planted = planted;
        this.directory = directory;
        this.random = new Random(seed);
        this.trace = trace;
        for (int i = 1; i <= 3; i++) {
            var id = new NodeId("n" + i);
            nodes.put(id, new ShellNode(id, this));
        }
        topology = new ShellTopology(this, nodes.values());
    }

    /** @throws AssertionError telling what went wrong */
    void run() {
        hasTransactions = planted.hasTransactions();
        nodes.values().forEach(ShellNode::start);
        detect();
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
        if (hasTransactions) {
            nodes.values().forEach(node -> banks.add(new ShellBank(node, this)));
            banks.forEach(ShellBank::resume);
        }
        new ShellTrouble(this, List.copyOf(nodes.values())).begin();
        if (planted.hasSplits()) {
            topology.splitWithin(TROUBLE);
        }
        until(TROUBLE);
        stopFaults();
        until(TROUBLE + RECOVERY);
        trace("%d calls until now, %d tasks", history.calls().size(), tasks);
        clients.forEach(ShellClient::expectSuccess);
        banks.forEach(ShellBank::expectSuccess);
        until(TROUBLE + RECOVERY + QUIET_PHASE);
        clients.forEach(ShellClient::stop);
        queues.forEach(ShellQueue::stop);
        banks.forEach(ShellBank::stop);
        until(TROUBLE + RECOVERY + 2 * QUIET_PHASE);
        clients.forEach(ShellClient::checkAllResponded);
        while (queues.stream().anyMatch(ShellQueue::isDraining)) {
            until(time.nanos() + QUIET_PHASE);
        }
        queues.forEach(ShellQueue::check);
        banks.forEach(ShellBank::check);
        topology.groups().forEach(this::checkReplicasAreEqual);
        nodes.values().forEach(ShellNode::checkHeapIsReleased);
        checkHistories();
        var verdict = Linearizability.check(history);
        trace("the history is %s", verdict.getClass().getSimpleName());
        if (verdict instanceof Linearizability.Result.NotLinearizable wrong) {
            throw new AssertionError(wrong.toString());
        }
    }

    /** Starts the nodes without clients and random faults. The test then lets time pass with {@link #until}. */
    void startQuietly() {
        isQuiet = true;
        nodes.values().forEach(ShellNode::start);
        detect();
    }

    void until(long endNanos) {
        while (time.nanos() < endNanos) {
            var ready = nodes.values().stream()
                    .flatMap(node -> node.process().stream())
                    .filter(process -> process.virtual.isReady())
                    .toList();
            if (ready.isEmpty()) {
                time.resume();
            } else {
                time.pass(starvationNanos + 1 + random.nextInt(20_000));
                var process = ready.get(random.nextInt(ready.size()));
                if (process.virtual.isReady()) {
                    process.virtual.work();
                    tasks++;
                }
            }
            if (failure != null) {
                throw failure;
            }
        }
    }

    private void stopFaults() {
        trace("quiet phase");
        isQuiet = true;
        cutUntil.clear();
        for (var node : nodes.values()) {
            node.disk().hang(0);
            node.disk().fail(0);
            if (node.process().isEmpty()) {
                restart(node);
            }
        }
    }

    boolean isQuiet() {
        return isQuiet;
    }

    ShellNode node(NodeId id) {
        return nodes.get(id);
    }

    Set<NodeId> ids() {
        return nodes.keySet();
    }

    void trace(String what, Object... arguments) {
        trace.accept(time.nanos() / MILLI + " ms: " + String.format(what, arguments));
    }

    /** Ends the simulation with a failure. */
    AssertionError failed(String why) {
        if (failure == null) {
            failure = new AssertionError("after " + time.nanos() / MILLI + " ms: " + why);
        }
        return failure;
    }

    // ---- the network ------------------------------------------------------------------------------------------------

    /** Messages between two nodes arrive in their order, if at all. */
    void send(ShellNode.Process from, NodeId to, Consumer<ShellNode.Process> arrive) {
        var link = new Link(from.node().id, to);
        if (link.from().equals(to)) {
            arrive.accept(from);
            return;
        }
        long delay = distanceNanos + 50_000 + random.nextInt(isQuiet || random.nextInt(50) > 0 ? 500_000 : 60_000_000);
        long arrival = Math.max(lastArrival.getOrDefault(link, 0L), time.nanos() + delay);
        lastArrival.put(link, arrival);
        time.after(arrival - time.nanos(), () -> {
            if (!isCut(link)) {
                nodes.get(to).process().ifPresent(arrive);
            }
        });
    }

    void cut(NodeId from, NodeId to, long nanos) {
        cutUntil.merge(new Link(from, to), time.nanos() + nanos, Math::max);
    }

    void isolate(ShellNode victim, long nanos) {
        for (var other : nodes.keySet()) {
            cut(victim.id, other, nanos);
            cut(other, victim.id, nanos);
        }
    }

    private boolean isCut(Link link) {
        return cutUntil.getOrDefault(link, 0L) > time.nanos();
    }

    /** The failure detector of all nodes. */
    private void detect() {
        for (var node : nodes.values()) {
            for (var other : nodes.values()) {
                if (node != other && node.isUp()) {
                    detect(node, other);
                }
            }
        }
        time.after(20 * MILLI, this::detect);
    }

    private void detect(ShellNode node, ShellNode other) {
        var link = new Link(node.id, other.id);
        boolean isSilent = !other.isUp() || isCut(link) || isCut(new Link(other.id, node.id));
        if (isSilent) {
            long since = silentSince.computeIfAbsent(link, first -> time.nanos());
            if (time.nanos() - since >= DETECTION) {
                node.process().orElseThrow().directory.found(other.id, false);
            }
        } else {
            silentSince.remove(link);
            boolean isStalled =
                    other.process().orElseThrow().replicas.resources().isStalled();
            node.process().orElseThrow().directory.found(other.id, !isStalled);
        }
    }

    /** A restarted process is a new member of the cluster. The others see the old member leave first. */
    void restart(ShellNode node) {
        nodes.values().stream()
                .filter(other -> other != node)
                .flatMap(other -> other.process().stream())
                .forEach(process -> process.directory.found(node.id, false));
        node.start();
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
        var contents =
                nodes.values().stream().collect(Collectors.toMap(node -> node.id, node -> contentOf(node, partition)));
        if (Set.copyOf(contents.values()).size() > 1) {
            throw new AssertionError("the replicas of " + partition.id() + " differ: " + contents);
        }
    }

    /** Each replica can read all that it claims to retain, without a gap, and all replicas have the same entries. */
    private void checkHistories() {
        var reads = new ArrayList<CompletableFuture<Void>>();
        for (var partition : topology.groups()) {
            var contents = new HashMap<Long, Integer>();
            for (var node : nodes.values()) {
                var replica = node.process().orElseThrow().replicas.get(partition.id());
                reads.add(checkHistory(replica, replica.history().keptAfter(), contents));
            }
        }
        var all = CompletableFuture.allOf(reads.toArray(CompletableFuture[]::new));
        long limit = time.nanos() + RECOVERY;
        while (!all.isDone() && time.nanos() < limit) {
            until(time.nanos() + 10 * MILLI);
        }
        if (!all.isDone()) {
            throw new AssertionError("the histories were not read in time");
        }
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
        return replica.applyState().getAppliedIndex() + " " + ShellSnapshots.digestOf(replica);
    }

    Optional<ShellNode> primary() {
        var partition = topology.anyGroup();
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
