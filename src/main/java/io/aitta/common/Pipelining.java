package io.aitta.common;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.function.LongSupplier;

/**
 * Decides whether a sender of batches may send the next one before the earlier ones have their responses.
 *
 * <p>The cost of a batch hardly depends on its size. So within a data center it is best to have one batch in flight,
 * and to collect the next one meanwhile. Over a long distance, a write would then wait for up to one more round trip,
 * so batches overlap. Only the network's round-trip time decides that, never the time of a commit. If commits are slow
 * because of a disk or heavy traffic, overlapping adds more, smaller batches to the bottleneck, and each batch that is
 * cut short voids those behind it.
 *
 * <p>Thread-safe. Times are in nanoseconds of one monotonic clock.
 */
public final class Pipelining {
    public static final int MAX_IN_FLIGHT = 64;

    /**
     * This many batches may be sent back to back. Further ones, up to {@link #MAX_IN_FLIGHT}, are spread over the round
     * trip. Otherwise a busy sender would use up its limit at once, and stall until the first response.
     */
    static final int UNPACED_IN_FLIGHT = 32;

    private static final int PACED_BATCHES_PER_ROUND_TRIP = 16;

    /** Batches overlap if the network's round trip takes at least this long. */
    private static final long DISTANT_NANOS = 10_000_000;

    /** The round-trip time is looked up at most this often, because a busy sender has thousands of batches a second. */
    private static final long REFRESH_NANOS = 100_000_000;

    private final LongSupplier network;

    @GuardedBy("this")
    private boolean hasSent;

    @GuardedBy("this")
    private long roundTripNanos;

    @GuardedBy("this")
    private long refreshedAtNanos;

    @GuardedBy("this")
    private long lastSentAtNanos;

    /** @param network supplies the network's round-trip time to the nodes that a batch waits for; 0 if it is not known */
    public Pipelining(LongSupplier network) {
        this.network = network;
    }

    public synchronized void sent(long nowNanos) {
        if (!hasSent || nowNanos - refreshedAtNanos >= REFRESH_NANOS) {
            roundTripNanos = network.getAsLong();
            refreshedAtNanos = nowNanos;
        }
        hasSent = true;
        lastSentAtNanos = nowNanos;
    }

    /** Whether batches may overlap at all, by the round trip that was known when the last one was sent. */
    public synchronized boolean isDistant() {
        return roundTripNanos >= DISTANT_NANOS;
    }

    /**
     * Whether another batch may be sent now. If not, the caller asks again when a write arrives or a batch completes.
     *
     * @param inFlight the number of batches without a response, at least 1
     */
    public synchronized boolean allowsAnother(long inFlight, long nowNanos) {
        boolean isDue = nowNanos - lastSentAtNanos >= roundTripNanos / PACED_BATCHES_PER_ROUND_TRIP;
        return isDistant() && inFlight < (isDue ? MAX_IN_FLIGHT : UNPACED_IN_FLIGHT);
    }
}
