package io.aitta.partition.replica.snapshot;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Estimates the bandwidth that a node's clients leave for snapshots, by additive increase and multiplicative decrease.
 * The rate is halved while clients are delayed, rises slowly while they are not, and rises quickly if there are no
 * clients. The rate is adjusted only when a caller reads it, so it costs nothing between transfers. Thread-safe.
 */
public final class SpareBandwidth {
    /**
     * The client traffic on which the estimate is based. The methods are called at most once in each interval, and must
     * not block.
     */
    public interface Clients {
        /** A number that changes whenever the node has done work for clients. */
        long work();

        /** Whether requests now wait unusually long for the node's disk or CPU. */
        boolean areDelayed();
    }

    /**
     * The lowest rate, which lets a replica be rebuilt even on a node that is always busy. At this rate, 1 TB takes
     * nine hours.
     */
    static final long MIN_BYTES_PER_SECOND = 32 << 20;

    static final long MAX_BYTES_PER_SECOND = 1 << 30;
    static final long INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(50);
    private static final long INCREASE_BYTES_PER_SECOND = 2 << 20;

    private final Clients clients;

    @GuardedBy("this")
    private long bytesPerSecond = MAX_BYTES_PER_SECOND;

    private long work;
    /** When the rate was last adjusted; null before the first adjustment. */
    @GuardedBy("this")
    private @Nullable Long adjustedAtNanos;

    SpareBandwidth(Clients clients) {
        this.clients = clients;
    }

    synchronized long bytesPerSecond(long nowNanos) {
        if (adjustedAtNanos == null || nowNanos - adjustedAtNanos >= INTERVAL_NANOS) {
            adjustedAtNanos = nowNanos;
            bytesPerSecond = Math.max(MIN_BYTES_PER_SECOND, Math.min(MAX_BYTES_PER_SECOND, nextRate()));
        }
        return bytesPerSecond;
    }

    @GuardedBy("this")
    private long nextRate() {
        long before = work;
        work = clients.work();
        if (work == before) {
            return bytesPerSecond + bytesPerSecond / 4;
        }
        return clients.areDelayed() ? bytesPerSecond / 2 : bytesPerSecond + INCREASE_BYTES_PER_SECOND;
    }
}
