package io.aitta.common;

/**
 * Decides whether a sender of batches may send the next one before the earlier ones have their responses.
 *
 * <p>The cost of a batch hardly depends on its size. So within a data center it is best to have one batch in flight, and to
 * collect the next one meanwhile. Over a long distance, a write would then wait for up to one more round trip. Load makes many
 * round trips slow, but only distance makes all of them slow, so batches overlap while no recent round trip was fast.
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

    /** A round trip that takes at least this long counts as slow. */
    private static final long SLOW_NANOS = 10_000_000;

    /** Batches overlap after this many slow round trips in a row, if no round trip was fast for {@link #MEMORY_NANOS}. */
    private static final int MIN_SLOW_ROUND_TRIPS = 8;

    private static final long MEMORY_NANOS = 10_000_000_000L;

    private int slowRoundTrips;
    private boolean hadFastRoundTrip;
    private long lastFastAtNanos;
    private long lastRoundTripNanos;
    private long lastSentAtNanos;

    public synchronized void sent(long nowNanos) {
        lastSentAtNanos = nowNanos;
    }

    /** Reports that a batch was committed. */
    public void completed(long sentAtNanos, long nowNanos) {
        completed(sentAtNanos, sentAtNanos, nowNanos);
    }

    /**
     * Reports that a batch was committed, which the sender has also written to its own disk. A round trip that was hardly longer
     * than that write counts against overlapping: a primary takes no acknowledgement while it writes the next batch, so
     * overlapping would only delay each commit by another fsync.
     *
     * @param writtenAtNanos when the batch was durable at the sender
     */
    public synchronized void completed(long sentAtNanos, long writtenAtNanos, long nowNanos) {
        lastRoundTripNanos = nowNanos - sentAtNanos;
        if (lastRoundTripNanos < SLOW_NANOS) {
            slowRoundTrips = 0;
            hadFastRoundTrip = true;
            lastFastAtNanos = nowNanos;
        } else if (nowNanos - writtenAtNanos < SLOW_NANOS) {
            slowRoundTrips = Math.max(0, slowRoundTrips - 1);
        } else if (slowRoundTrips < MIN_SLOW_ROUND_TRIPS) {
            slowRoundTrips++;
        }
    }

    /**
     * Whether another batch may be sent now. If not, the caller asks again when a write arrives or a batch completes.
     *
     * @param inFlight the number of batches without a response, at least 1
     */
    public synchronized boolean allowsAnother(long inFlight, long nowNanos) {
        boolean isDistant = slowRoundTrips == MIN_SLOW_ROUND_TRIPS
                && !(hadFastRoundTrip && nowNanos - lastFastAtNanos < MEMORY_NANOS);
        boolean isDue = nowNanos - lastSentAtNanos >= lastRoundTripNanos / PACED_BATCHES_PER_ROUND_TRIP;
        return isDistant && inFlight < (isDue ? MAX_IN_FLIGHT : UNPACED_IN_FLIGHT);
    }
}
