package io.aitta.partition.replica;

import com.google.common.collect.EvictingQueue;
import com.google.common.collect.Queues;
import io.aitta.common.Feature;
import io.aitta.common.HeapBudget;
import io.aitta.common.HeapShare;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.health.ClusterHealth;
import io.aitta.kv.RemovalHistory;
import io.aitta.kv.WorkMemory;
import io.aitta.partition.replica.binlog.LogCache;
import io.aitta.partition.replica.binlog.SharedFlush;
import io.aitta.partition.replica.cold.ColdReads;
import io.aitta.partition.replica.flow.CatchUpBudget;
import io.aitta.partition.replica.flow.ElectionQueue;
import io.aitta.partition.replica.flow.QueueMemory;
import io.aitta.partition.replica.flow.StallDetector;
import io.aitta.partition.replica.flow.WritePacer;
import io.aitta.partition.replica.host.ReplicaHost;
import io.aitta.partition.replica.retention.BinlogRetention;
import io.aitta.partition.transport.DiskSpaceTracker;
import io.aitta.partition.transport.NodeClock;
import io.aitta.proto.record.v1.RetentionReport;
import io.aitta.raft.Status;
import io.aitta.storage.rocksdb.Corruption;
import io.aitta.storage.rocksdb.DiskLatency;
import java.util.Collection;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** The replicas that live on this node. Thread-safe. */
public final class LocalReplicas {
    private static final int TRANSFERS_KEPT = 1_000;

    private final NodeClock clock;
    private final DiskSpaceTracker disks;
    private final StallDetector stalls;
    private final Map<PartitionId, LocalReplica> replicas = new ConcurrentHashMap<>();
    private final CopyOnWriteArrayList<Consumer<NodeId>> lostListeners = new CopyOnWriteArrayList<>();
    private final CopyOnWriteArrayList<Consumer<PartitionId>> removedListeners = new CopyOnWriteArrayList<>();

    private final Set<PartitionId> leaving = ConcurrentHashMap.newKeySet();
    private final Set<PartitionId> unsure = ConcurrentHashMap.newKeySet();
    private final Queue<Long> primaryTransfers = Queues.synchronizedQueue(EvictingQueue.create(TRANSFERS_KEPT));
    /** Keys read from replicas of this node since it was started. */
    public final LongAdder readsServed = new LongAdder();
    /** Operations that primaries of this node have appended to their logs since it was started. */
    final LongAdder writesOrdered = new LongAdder();
    /** The bytes of the batches that replicas of this node have applied since it was started. */
    public final LongAdder bytesApplied = new LongAdder();

    /** See {@link #changes()}. */
    final LongAdder changes = new LongAdder();

    private final HeapBudget heap;

    /** The heap budget that all primaries of this node share for evaluating large writes. */
    final WorkMemory writeMemory;

    final LogCache logCache;
    final QueueMemory queueMemory;

    /** The keys that the primaries have removed lately, for Redis's WATCH. */
    final RemovalHistory removals;

    /** Makes installed snapshots durable. */
    final SharedFlush sharedFlush = new SharedFlush();

    final ElectionQueue elections = new ElectionQueue();

    /** See {@link #queuedReplays()}. Maintained by {@link ReplicaHost}. */
    volatile int queuedReplays;

    /** Whether a replica that may start does not run yet. Cluster Sharding starts none before the node has joined. */
    volatile boolean awaitsStarts;

    private final WritePacer pacer = new WritePacer();
    private final Corruption corruption = new Corruption();

    /** When corrupt data was found on this node, in monotonic nanoseconds of {@link #clock}; null if none was found. */
    volatile @Nullable Long corruptSinceNanos;

    private volatile boolean suspended;

    /** Whether a replica has found, since this process started, that the disk was restored to an earlier state. */
    volatile boolean isDiskRestored;

    /**
     * Called when a split or a snapshot has changed the slots of a replica, because a child partition that waits for
     * those slots may now be able to start.
     */
    volatile Runnable onSlotsChanged = () -> {};

    volatile PublicationHandler publications = PublicationHandler.NONE;

    /** Until {@link #setColdReads} is called, this is a placeholder that never considers the disk slow. */
    private volatile ColdReads coldReads = new ColdReads(new DiskLatency(), 1);

    /**
     * The cluster version in the topology, which decides which features may be used; 0 until the node has a topology.
     */
    volatile int clusterVersion;

    volatile Set<String> tablesAnnouncingExpired = Set.of();

    /** When the last backup began, in Unix milliseconds; 0 if there was none. */
    volatile long lastBackupMillis;

    /** See {@link #retention()}. Set by {@link BinlogRetention}. */
    volatile RetentionReport retention = RetentionReport.getDefaultInstance();

    final CatchUpBudget catchUp = new CatchUpBudget();

    public LocalReplicas() {
        this(new NodeClock());
    }

    LocalReplicas(NodeClock clock) {
        this(clock, new HeapBudget());
    }

    LocalReplicas(NodeClock clock, HeapBudget heap) {
        this.heap = heap;
        this.logCache = new LogCache(heap.pool(HeapShare.LOG_CACHE));
        this.queueMemory = new QueueMemory(heap.pool(HeapShare.WRITE_QUEUES));
        long largeWriteBytes = heap.limitBytes(HeapShare.LARGE_WRITES);
        this.writeMemory = new WorkMemory(largeWriteBytes);
        heap.measure(HeapShare.LARGE_WRITES, largeWriteBytes, writeMemory::usedBytes);
        long removalBytes = heap.limitBytes(HeapShare.REMOVALS);
        this.removals = new RemovalHistory(removalBytes);
        heap.measure(HeapShare.REMOVALS, removalBytes, removals::usedBytes);
        this.clock = clock;
        corruption.whenFound(cause -> corruptSinceNanos = clock.nanos());
        this.disks = new DiskSpaceTracker(clock::nanos);
        this.stalls = new StallDetector(clock::nanos);
    }

    public void setQueuedReplays(int queuedReplays) {
        this.queuedReplays = queuedReplays;
    }

    public void setAwaitsStarts(boolean awaitsStarts) {
        this.awaitsStarts = awaitsStarts;
    }

    public void setOnSlotsChanged(Runnable onSlotsChanged) {
        this.onSlotsChanged = onSlotsChanged;
    }

    public int clusterVersion() {
        return clusterVersion;
    }

    public long lastBackupMillis() {
        return lastBackupMillis;
    }

    public void setRetention(RetentionReport retention) {
        this.retention = retention;
    }

    /** Must be called before the first replica starts. */
    public void handlePublicationsWith(PublicationHandler handler) {
        publications = handler;
    }

    /** Must be called before the first request. */
    public void setColdReads(ColdReads ofStore) {
        coldReads = ofStore;
    }

    public ColdReads coldReads() {
        return coldReads;
    }

    /** Whether this node knows that the cluster may use a feature. */
    public boolean isEnabled(Feature feature) {
        return feature.isEnabledAt(clusterVersion);
    }

    /** The heap budget of this node. */
    public HeapBudget heap() {
        return heap;
    }

    /** The number of replicas whose election is due, but waits for other elections of this node. */
    public int queuedElections() {
        return elections.waiting();
    }

    /** The number of replicas that are not started yet, because others are replaying their binlogs. */
    public int queuedReplays() {
        return queuedReplays;
    }

    public WritePacer pacer() {
        return pacer;
    }

    public void setClusterVersion(int version) {
        clusterVersion = version;
    }

    /** @param tables the names of the tables that publish the keyspace event {@code expired} */
    public void setTablesAnnouncingExpired(Set<String> tables) {
        tablesAnnouncingExpired = Set.copyOf(tables);
    }

    /** This node's clock, which is used for key expiry. */
    public NodeClock clock() {
        return clock;
    }

    /**
     * @param startedMillis when the last backup began, in Unix milliseconds. The next incremental backup needs the
     *     entries since then, so the binlogs try to retain them
     */
    public void setLastBackup(long startedMillis) {
        lastBackupMillis = startedMillis;
    }

    /** How the binlogs used their disk budget at the last checkpoint; all zero before the first checkpoint. */
    public RetentionReport retention() {
        return retention;
    }

    /** Where corrupt data of this node is reported. */
    public Corruption corruption() {
        return corruption;
    }

    /**
     * Takes the replicas out of their groups: they send no messages, so they neither vote nor acknowledge entries, they
     * accept no admin commands, and no further replica starts.
     */
    public void suspend() {
        suspended = true;
    }

    public void resume() {
        suspended = false;
    }

    public boolean isSuspended() {
        return suspended;
    }

    /** The free disk space of this node and of the others. */
    DiskSpaceTracker disks() {
        return disks;
    }

    /** Whether a disk of this node hangs. */
    public boolean isStalled() {
        return stalls.stall().isPresent();
    }

    /** Detects hung disks. */
    public StallDetector stalls() {
        return stalls;
    }

    /**
     * The durations of the last {@value #TRANSFERS_KEPT} primary transfers from this node, in nanoseconds, the newest
     * last: from the time requests started to wait until they were forwarded to the new primary. Copy it to iterate.
     */
    public Queue<Long> primaryTransfers() {
        return primaryTransfers;
    }

    /** Keys read from replicas of this node since it was started. */
    public long readsServed() {
        return readsServed.sum();
    }

    /** Operations that primaries of this node have appended to their logs since it was started. */
    public long writesOrdered() {
        return writesOrdered.sum();
    }

    /**
     * A number that grows after any replica has been added or removed, has applied entries, or has changed its status.
     * Periodic tasks use it to avoid visiting thousands of idle replicas.
     */
    public long changes() {
        return changes.sum();
    }

    /** Whether some partition that normally tolerates the loss of this node currently needs its vote for a majority. */
    public boolean isIndispensable(NodeId self, ClusterHealth health) {
        return replicas.values().stream()
                .flatMap(replica -> replica.status().stream())
                .map(Status::membership)
                .filter(group ->
                        group.isVoter(self) && group.majority() < group.voters().size())
                .anyMatch(group -> group.voters().stream()
                                .filter(node -> !node.equals(self) && health.isConnected(node))
                                .count()
                        == group.majority() - 1);
    }

    /** Null if the partition has no replica here. */
    public @Nullable LocalReplica get(PartitionId id) {
        return replicas.get(id);
    }

    public Collection<LocalReplica> all() {
        return replicas.values();
    }

    /**
     * Partitions whose replica here is being stopped and removed. A new replica cannot start until that is done.
     * Maintained by {@link ReplicaHost}.
     */
    public Set<PartitionId> leaving() {
        return leaving;
    }

    /**
     * Partitions whose data was found on disk at startup while the node had no topology, for example because its
     * topology file was lost. The node cannot tell whether such a replica was moving to it or away from it, so the data
     * is not removed as belonging elsewhere. A partition leaves this set when the topology assigns it to this node
     * again, or when its data is removed. Maintained by {@link ReplicaHost}.
     */
    public Set<PartitionId> unsure() {
        return unsure;
    }

    void add(LocalReplica replica) {
        replicas.put(replica.id(), replica);
        changes.increment();
    }

    void remove(LocalReplica replica) {
        if (replicas.remove(replica.id(), replica)) {
            removedListeners.forEach(listener -> listener.accept(replica.id()));
            replica.notifyProgress();
        }
    }

    /** Registers a listener that is called with the partition id whenever a replica on this node stops. */
    public void onRemoved(Consumer<PartitionId> listener) {
        removedListeners.add(listener);
    }

    /** Registers a listener that is called whenever another node becomes unreachable. */
    public void onLost(Consumer<NodeId> listener) {
        lostListeners.add(listener);
    }

    /** Keeps the primaries from popping elements for the blocked clients of a node that may have died. */
    public void tellConnectionLost(NodeId node) {
        for (var replica : replicas.values()) {
            if (replica.status()
                    .filter(status -> status.role() == Status.Role.PRIMARY)
                    .isPresent()) {
                replica.log.tell(new ReplicaLog.ConnectionLost(node));
            }
        }
    }

    void tellReachability(NodeId node, boolean reachable) {
        for (var replica : replicas.values()) {
            replica.log.tell(new ReplicaLog.Reachability(node));
        }
        if (!reachable) {
            lostListeners.forEach(listener -> listener.accept(node));
        }
    }
}
