package io.aitta.partition.replica.cold;

import io.aitta.common.HeapShare;
import io.aitta.common.PartitionId;
import io.aitta.kv.Trial;
import io.aitta.kv.space.WorkMemory;
import io.aitta.partition.replica.cold.IoThreads.Priority;
import io.aitta.partition.replica.flow.StallDetector;
import io.aitta.storage.rocksdb.DiskLatency;
import io.aitta.storage.rocksdb.ReplicaStore;
import java.util.List;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.Supplier;

/**
 * Keeps the threads that serve all clients from waiting for the disk. They run each request {@link #withoutWaiting}. A
 * request that misses the caches is set aside, {@link IoThreads} {@link #prefetch} its rows, and the request runs again.
 * The design follows the swap threads of Redis-on-Rocks and Garnet's pending operations.
 *
 * <p>A prefetch only fills the caches, and the request then reads as it always does. The last attempt may wait for the
 * disk, up to its time limit, so a wrong guess or an eviction costs time, but not correctness.
 *
 * <p>There is one for each node. Thread-safe. Not final, because the simulator replaces the disk and the threads.
 */
public class ColdReads {
    /**
     * The replica whose rows are prefetched.
     *
     * @param stalls notices a read that hangs
     */
    public record Source(PartitionId id, ReplicaStore store, StallDetector stalls) {}

    private final DiskLatency disk;
    private final IoThreads threads;
    private final LongAdder prefetches = new LongAdder();
    private final WorkMemory memory = WorkMemory.strict(HeapShare.LARGE_WRITES.bytes());

    /** @param ioThreads the maximum number of concurrent disk reads; at least 1 */
    public ColdReads(DiskLatency disk, int ioThreads) {
        this.disk = disk;
        this.threads = new IoThreads(ioThreads);
    }

    /**
     * Whether reads of the store currently wait for the disk. False while RocksDB's caches or the page cache serve
     * them; no request is set aside then.
     */
    public final boolean isDiskSlow() {
        return disk.isSlow();
    }

    /** See {@link DiskLatency#withoutWaiting}. */
    public <T> T withoutWaiting(Supplier<T> work) {
        return disk.withoutWaiting(work);
    }

    /** Returns an executor that runs work on the I/O threads, where it may wait for the disk. */
    public Executor executor(Priority priority) {
        return work -> threads.execute(priority, work);
    }

    /**
     * Prefetches the rows that requests are likely to read. Does not block.
     *
     * @param time no more rows are read when this time is up
     * @param then runs afterwards on an I/O thread, whether or not the prefetch has succeeded
     */
    public final void prefetch(
            Source replica, List<Trial> trials, Priority priority, PrefetchTime time, Runnable then) {
        prefetches.increment();
        // One prefetch may use all threads, because it can stand for the reads of many connections.
        new RowPrefetch(replica, disk, executor(priority), threads.limit(), time, memory.claim(), then).start(trials);
    }

    /**
     * The memory of all large prefetches and their trials. It is as much as large writes get, but a pool of its own, so
     * that a prefetch never makes a real request wait for memory.
     */
    public final WorkMemory memory() {
        return memory;
    }

    public final IoThreads threads() {
        return threads;
    }

    /**
     * How often requests were set aside since the node was started. Requests whose rows are prefetched together count
     * once.
     */
    public final long prefetches() {
        return prefetches.sum();
    }
}
