package io.aitta.partition.replica.flow;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.concurrent.TimeUnit;

/**
 * Limits the bytes per second that one primary appends to its log. It cannot stop the writes: no batch waits longer than
 * {@link #MAX_GAP_NANOS} after the one before, and a limit that is not renewed ends. All times are on one monotonic clock.
 * Thread-safe.
 */
public final class WriteLimit {
    public static final long MAX_GAP_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** The thread that renews a limit also flushes the store, which may take seconds. */
    public static final long DURATION_NANOS = TimeUnit.SECONDS.toNanos(30);

    /** Unused time of up to this length is saved, so that writes well below the limit never wait. */
    private static final long BURST_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

    /** 0 if there is no limit. */
    private volatile long bytesPerSecond;

    @GuardedBy("this")
    private long endsAtNanos;

    @GuardedBy("this")
    private long nextBatchAtNanos;

    /** Sets or renews the limit; 0 lifts it. */
    public synchronized void set(long limitBytesPerSecond, long nowNanos) {
        if (!applies(nowNanos)) {
            nextBatchAtNanos = nowNanos;
        }
        bytesPerSecond = limitBytesPerSecond;
        endsAtNanos = nowNanos + DURATION_NANOS;
    }

    @GuardedBy("this")
    private boolean applies(long nowNanos) {
        return bytesPerSecond > 0 && nowNanos - endsAtNanos < 0;
    }

    /** How long the next batch must wait. Zero or negative means no delay. */
    public long delayNanos(long nowNanos) {
        if (bytesPerSecond == 0) {
            return 0;
        }
        synchronized (this) {
            return applies(nowNanos) ? nextBatchAtNanos - nowNanos : 0;
        }
    }

    /** Delays the next batch by the time that these bytes take at the limit. */
    public void proposed(long bytes, long nowNanos) {
        if (bytesPerSecond == 0) {
            return;
        }
        synchronized (this) {
            if (applies(nowNanos)) {
                long delay =
                        Math.max(-BURST_NANOS, nextBatchAtNanos - nowNanos) + (long) (bytes * 1e9 / bytesPerSecond);
                nextBatchAtNanos = nowNanos + Math.min(MAX_GAP_NANOS, delay);
            }
        }
    }
}
