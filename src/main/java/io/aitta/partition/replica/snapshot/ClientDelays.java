package io.aitta.partition.replica.snapshot;

import io.aitta.partition.replica.resources.ReplicaCounters;
import io.aitta.platform.time.NodeClock;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * Detects that a node's clients wait for the disk or the CPUs, for which snapshot transfers compete with them. A
 * saturated disk shows as a slow group commit of the binlog. Saturated CPUs show as a task that waits for a thread of
 * the replicas. {@link SnapshotWindow} covers the network. Must not be called concurrently.
 */
public final class ClientDelays implements SpareBandwidth.Clients {
    /**
     * A group commit that takes longer than this shows a saturated disk. It is several times the duration of an fsync
     * on an unsaturated cloud volume.
     */
    private static final long SLOW_COMMIT_NANOS = TimeUnit.MILLISECONDS.toNanos(10);

    private static final long SLOW_SCHEDULING_NANOS = TimeUnit.MILLISECONDS.toNanos(2);

    private final NodeClock clock;
    private final ReplicaCounters counters;
    private final LongSupplier commitNanos;
    private final Executor replicaThreads;

    /**
     * How long the last probe task waited for a replica thread; {@link Long#MAX_VALUE} while that task is still
     * waiting.
     */
    private volatile long schedulingNanos;

    /** @param commitNanos how long the current group commit has been running; 0 if there is none */
    public ClientDelays(NodeClock clock, ReplicaCounters counters, LongSupplier commitNanos, Executor replicaThreads) {
        this.clock = clock;
        this.counters = counters;
        this.commitNanos = commitNanos;
        this.replicaThreads = replicaThreads;
    }

    /** Applied entries count on secondaries too, because the clients of other nodes wait for them. */
    @Override
    public long work() {
        return counters.readsServed().sum() + counters.bytesApplied().sum();
    }

    @Override
    public boolean areDelayed() {
        long waitedNanos = schedulingNanos;
        if (waitedNanos != Long.MAX_VALUE) {
            schedulingNanos = Long.MAX_VALUE;
            long submittedNanos = clock.nanos();
            replicaThreads.execute(() -> schedulingNanos = clock.nanos() - submittedNanos);
        }
        return waitedNanos > SLOW_SCHEDULING_NANOS || commitNanos.getAsLong() > SLOW_COMMIT_NANOS;
    }
}
