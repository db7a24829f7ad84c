package io.aitta.partition.replica.cold;

import io.aitta.common.PartitionId;
import io.aitta.kv.Trial;
import io.aitta.partition.replica.cold.IoThreads.Priority;
import io.aitta.partition.replica.flow.StallDetector;
import io.aitta.partition.transport.NodeClock;
import io.aitta.storage.rocksdb.DiskLatency;
import io.aitta.storage.rocksdb.ReplicaStore;
import java.util.List;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.Supplier;

/**
 * Keeps the threads that serve all clients from waiting for the disk. They run each request {@link #withoutWaiting}. A
 * request that misses the caches is set aside, {@link IoThreads} {@link #load} its rows, and the request runs again.
 * The design follows the swap threads of Redis-on-Rocks and Garnet's pending operations.
 *
 * <p>Loading is only a prefetch. It fills the caches, and the request then reads as it always does. The last attempt
 * may wait for the disk, so a wrong guess or an eviction costs time, but neither correctness nor progress.
 *
 * <p>There is one for each node. Thread-safe. Not final, because the simulator replaces the disk and the threads.
 */
public class ColdReads {
    /**
     * The replica whose rows are loaded.
     *
     * @param stalls notices a read that hangs
     */
    public record Source(PartitionId id, ReplicaStore store, NodeClock clock, StallDetector stalls) {}

    private final DiskLatency disk;
    private final IoThreads threads;
    private final LongAdder loads = new LongAdder();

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
     * Loads the rows that requests are likely to read. Does not block.
     *
     * @param deadlineNanos no more rows are loaded after this time, by the node's clock
     * @param then runs afterwards on an I/O thread, whether or not the loading has succeeded
     */
    public final void load(Source replica, List<Trial> trials, Priority priority, long deadlineNanos, Runnable then) {
        loads.increment();
        // One load may use all threads, because it can stand for the reads of many connections.
        new RowLoad(replica, executor(priority), threads.limit(), deadlineNanos, then).start(trials);
    }

    public final IoThreads threads() {
        return threads;
    }

    /**
     * How often requests were set aside since the node was started. Requests whose rows are loaded together count once.
     */
    public final long loads() {
        return loads.sum();
    }
}
