package io.aitta.partition.replica.resources;

import io.aitta.common.HeapBudget;
import io.aitta.common.HeapShare;
import io.aitta.common.PartitionId;
import io.aitta.kv.RemovalHistory;
import io.aitta.kv.space.WorkMemory;
import io.aitta.partition.replica.binlog.LogCache;
import io.aitta.partition.replica.binlog.SharedFlush;
import io.aitta.partition.replica.cold.ColdReads;
import io.aitta.partition.replica.flow.CatchUpBudget;
import io.aitta.partition.replica.flow.ElectionQueue;
import io.aitta.partition.replica.flow.QueueMemory;
import io.aitta.partition.replica.flow.StallDetector;
import io.aitta.partition.replica.flow.WritePacer;
import io.aitta.partition.transport.DiskSpaceTracker;
import io.aitta.partition.transport.NodeClock;
import io.aitta.partition.transport.RoundTrips;
import io.aitta.storage.rocksdb.Corruption;
import io.aitta.storage.rocksdb.DiskLatency;
import org.jspecify.annotations.Nullable;

/**
 * The clock, the memory, the disks and the threads that all replicas of a node share, each with the limit that keeps one
 * replica from taking all of it. Thread-safe.
 */
public final class NodeResources {
    private final NodeClock clock;
    private final HeapBudget heap;
    private final WorkMemory writeMemory;
    private final QueueMemory queueMemory;
    private final LogCache logCache;
    private final RemovalHistory removals;
    private final DiskSpaceTracker disks;
    private final StallDetector stalls;
    private final RoundTrips roundTrips = new RoundTrips();
    private final WritePacer pacer = new WritePacer();
    private final SharedFlush sharedFlush = new SharedFlush();
    private final CatchUpBudget catchUp = new CatchUpBudget();
    private final ElectionQueue elections = new ElectionQueue();
    private final RoleLog roleLog = new RoleLog();
    private final Corruption corruption = new Corruption();
    private final ReplicaCounters counters = new ReplicaCounters();

    private volatile @Nullable Long corruptSinceNanos;

    /** Until {@link #setColdReads} is called, this is a placeholder that never considers the disk slow. */
    private volatile ColdReads coldReads = new ColdReads(new DiskLatency(), 1);

    public NodeResources(NodeClock clock, HeapBudget heap) {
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

    /** This node's clock, which is used for leases and for key expiry. */
    public NodeClock clock() {
        return clock;
    }

    /** The heap budget of this node. */
    public HeapBudget heap() {
        return heap;
    }

    /** The heap that all primaries share for evaluating large writes. */
    public WorkMemory writeMemory() {
        return writeMemory;
    }

    /** The heap for the writes that wait at replicas. */
    public QueueMemory queueMemory() {
        return queueMemory;
    }

    /** The entries that were applied last. */
    public LogCache logCache() {
        return logCache;
    }

    /** The keys that the primaries have removed lately, for Redis's WATCH and for reads by watermark. */
    public RemovalHistory removals() {
        return removals;
    }

    /** The free disk space of this node and of the others. */
    public DiskSpaceTracker disks() {
        return disks;
    }

    /** The network's round-trip times to the other nodes. */
    public RoundTrips roundTrips() {
        return roundTrips;
    }

    /** Detects hung disks. */
    public StallDetector stalls() {
        return stalls;
    }

    /** Whether a disk of this node hangs. */
    public boolean isStalled() {
        return stalls.stall().isPresent();
    }

    /** Whether a disk hangs, or this node's replica of the partition is stuck. */
    public boolean isStalled(PartitionId partition) {
        return isStalled() || stalls.stuck().contains(partition);
    }

    /** Slows down writes while the store has a backlog. */
    public WritePacer pacer() {
        return pacer;
    }

    /** Makes installed snapshots durable. */
    public SharedFlush sharedFlush() {
        return sharedFlush;
    }

    /** Limits the binlog reads for replicas that lag. */
    public CatchUpBudget catchUp() {
        return catchUp;
    }

    /** Limits the concurrent elections. */
    public ElectionQueue elections() {
        return elections;
    }

    public RoleLog roleLog() {
        return roleLog;
    }

    public ReplicaCounters counters() {
        return counters;
    }

    /** Where corrupt data of this node is reported. */
    public Corruption corruption() {
        return corruption;
    }

    /** When corrupt data was found on this node, by {@link NodeClock#nanos}; null if none was found. */
    public @Nullable Long corruptSinceNanos() {
        return corruptSinceNanos;
    }

    public ColdReads coldReads() {
        return coldReads;
    }

    /**
     * Must be called before the first request. This is not an argument of the constructor, because the store is opened
     * later: the store reports to {@link #corruption}.
     */
    public void setColdReads(ColdReads ofStore) {
        coldReads = ofStore;
    }
}
