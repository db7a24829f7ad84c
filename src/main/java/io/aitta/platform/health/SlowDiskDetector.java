package io.aitta.platform.health;

import io.aitta.common.NodeId;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/**
 * Decides whether this node's disk is slow, from the current fsync latencies of all nodes. A disk is an <i>outlier</i>
 * while its latency is above a limit, and {@value #FACTOR} times that of the other nodes. It is <i>slow</i> once it has
 * been an outlier for a while. That delay filters out I/O bursts, and disks that all slow down or recover within a few
 * seconds. The delay is a time and not a number of fsyncs, which would take longest on the worst disks.
 *
 * <p>Reads no clock. Not thread-safe.
 */
final class SlowDiskDetector {
    static final int FACTOR = 5;

    private static final long SLOW_AFTER_NANOS = TimeUnit.SECONDS.toNanos(5);

    /** A disk must also be an outlier for this much longer than one fsync takes, so a single fsync is never enough. */
    private static final long BEYOND_FSYNC_NANOS = TimeUnit.SECONDS.toNanos(3);

    /** A slow disk stays slow until it has not been an outlier for this long. */
    private static final long RECOVERED_AFTER_NANOS = TimeUnit.SECONDS.toNanos(5);

    /** A longer time between two observations is a pause of the process, which says nothing about the disk. */
    private static final long MAX_INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(1);

    private final Supplier<Duration> limit;
    private long observedAtNanos;
    private boolean isSlow;

    /** For how long the observations have contradicted {@link #isSlow}. */
    private long contraryNanos;

    SlowDiskDetector(Supplier<Duration> limit, long nowNanos) {
        this.limit = limit;
        observedAtNanos = nowNanos;
    }

    /**
     * @param ownMillis see {@link FsyncProbe#millis()}
     * @param peerMillis the median of the other nodes; 0 if it is unknown
     */
    void observe(long nowNanos, int ownMillis, int peerMillis) {
        long interval = Math.min(nowNanos - observedAtNanos, MAX_INTERVAL_NANOS);
        observedAtNanos = nowNanos;
        boolean isAboveLimit = ownMillis >= limit.get().toMillis();
        boolean isOutlier = isAboveLimit && peerMillis > 0 && ownMillis >= FACTOR * (long) peerMillis;
        if (isOutlier != isSlow) {
            contraryNanos += interval;
        } else if (isAboveLimit && !isSlow) {
            // Count down instead of starting over. Otherwise occasional bursts on a peer would hide a slow disk.
            contraryNanos = Math.max(0, contraryNanos - interval);
        } else {
            contraryNanos = 0;
        }
        long needed = isSlow
                ? RECOVERED_AFTER_NANOS
                : Math.max(SLOW_AFTER_NANOS, TimeUnit.MILLISECONDS.toNanos(ownMillis) + BEYOND_FSYNC_NANOS);
        if (isOutlier != isSlow && contraryNanos >= needed) {
            isSlow = isOutlier;
            contraryNanos = 0;
        }
    }

    Optional<Fault> fault(NodeId self) {
        return isSlow
                ? Optional.of(new Fault(
                        Fault.Kind.DISK_SLOW,
                        "the disk of node " + self + " is slow: every fsync takes more than "
                                + limit.get().toMillis() + " ms, and at least " + FACTOR
                                + " times as long as on other nodes"))
                : Optional.empty();
    }
}
