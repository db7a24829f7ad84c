package io.aitta.partition.replica;

import io.aitta.common.HeapBudget;
import io.aitta.common.HeapShare;
import io.aitta.kv.CommandTable;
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
import io.aitta.partition.replica.resources.ReplicaCounters;
import io.aitta.partition.replica.resources.RoleLog;
import io.aitta.partition.transport.DiskSpaceTracker;
import io.aitta.partition.transport.RoundTrips;
import io.aitta.platform.time.NodeClock;
import io.aitta.storage.rocksdb.Corruption;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;

/**
 * Creates the objects that exist once on a node and that its replicas share. Only the code that wires a node may use
 * this record, which {@code LayersTest} enforces. Every other class gets the components that it needs in its constructor.
 *
 * @param corruptSinceNanos when corrupt data was found on this node, by {@link NodeClock#nanos}
 * @param writeMemory the heap that all primaries share for evaluating large writes
 */
public record NodeResources(
        CommandTable commands,
        NodeClock clock,
        HeapBudget heap,
        ColdReads coldReads,
        Corruption corruption,
        Supplier<OptionalLong> corruptSinceNanos,
        LocalReplicas replicas,
        Participation participation,
        ReadConfirmer confirmer,
        WorkMemory writeMemory,
        RemovalHistory removals,
        QueueMemory queueMemory,
        LogCache logCache,
        DiskSpaceTracker disks,
        StallDetector stalls,
        RoundTrips roundTrips,
        WritePacer pacer,
        SharedFlush sharedFlush,
        CatchUpBudget catchUp,
        ElectionQueue elections,
        RoleLog roleLog,
        ReplicaCounters counters) {
    public static NodeResources create(
            CommandTable commands, NodeClock clock, HeapBudget heap, ColdReads coldReads, Corruption corruption) {
        return create(commands, clock, heap, coldReads, corruption, new RoleLog());
    }

    public static NodeResources create(
            CommandTable commands,
            NodeClock clock,
            HeapBudget heap,
            ColdReads coldReads,
            Corruption corruption,
            RoleLog roleLog) {
        long largeWriteBytes = heap.limitBytes(HeapShare.LARGE_WRITES);
        var writeMemory = new WorkMemory(largeWriteBytes);
        heap.measure(HeapShare.LARGE_WRITES, largeWriteBytes, writeMemory::usedBytes);
        long removalBytes = heap.limitBytes(HeapShare.REMOVALS);
        var removals = new RemovalHistory(removalBytes);
        heap.measure(HeapShare.REMOVALS, removalBytes, removals::usedBytes);
        var corruptSince = new CompletableFuture<OptionalLong>();
        corruption.whenFound(cause -> corruptSince.complete(OptionalLong.of(clock.nanos())));
        var replicas = new LocalReplicas();
        var participation = new Participation(replicas);
        var stalls = new StallDetector(clock::nanos);
        return new NodeResources(
                commands,
                clock,
                heap,
                coldReads,
                corruption,
                () -> corruptSince.getNow(OptionalLong.empty()),
                replicas,
                participation,
                new ReadConfirmer(replicas, participation, stalls, clock),
                writeMemory,
                removals,
                new QueueMemory(heap.pool(HeapShare.WRITE_QUEUES)),
                new LogCache(heap.pool(HeapShare.LOG_CACHE)),
                new DiskSpaceTracker(clock::nanos),
                stalls,
                new RoundTrips(),
                new WritePacer(),
                new SharedFlush(),
                new CatchUpBudget(),
                new ElectionQueue(),
                roleLog,
                new ReplicaCounters());
    }
}
