package io.aitta.partition.replica.flow;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.PartitionId;
import java.util.LinkedHashMap;
import java.util.concurrent.TimeUnit;

/**
 * Divides the bytes that a node sends from its binlogs among the partitions whose replicas catch up. Each partition has a
 * few reads in flight. If all of them read full messages, a node that returns with a thousand replicas would receive
 * gigabytes at once. Thread-safe.
 */
public final class CatchUpBudget {
    /**
     * The bytes that are divided evenly among the partitions that catch up. A partition's part is the size of each of
     * its reads.
     */
    private static final int TOTAL_BYTES = 2 << 20;

    private static final int MIN_READ_BYTES = 16 << 10;

    /** A partition that has not read its binlog for this long no longer counts as catching up. */
    private static final long IDLE_NANOS = TimeUnit.SECONDS.toNanos(2);

    /** The time of each partition's last read, the earliest first. */
    @GuardedBy("this")
    private final LinkedHashMap<PartitionId, Long> lastReads = new LinkedHashMap<>();

    /** Records that a partition begins a binlog read now, and returns the maximum size of that read in bytes. */
    public synchronized int bytesOfRead(PartitionId partition, long nowNanos) {
        lastReads.remove(partition);
        lastReads.put(partition, nowNanos);
        var earliest = lastReads.values().iterator();
        while (nowNanos - earliest.next() > IDLE_NANOS) {
            earliest.remove();
        }
        return Math.max(MIN_READ_BYTES, TOTAL_BYTES / lastReads.size());
    }
}
