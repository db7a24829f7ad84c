package io.aitta.topology.membership;

/**
 * Decides whether a node is starved of CPU time, from how long its tasks wait before they run. On a starved node, a message waits for
 * a CPU at each thread that it passes, so a timeout says little about the other side. Timeouts that judge a node or a
 * disk are therefore {@value #SLOWDOWN} times as long while the judge or the judged is starved. A killed process is still
 * noticed at once, because its connections close.
 *
 * <p>One pause, however long, is not starvation. Reads no clock. Not thread-safe.
 */
public final class Starvation {
    public static final int SLOWDOWN = 5;

    /** Pekko's heartbeat passes about 20 threads there and back, so at this delay its failure detector errs. */
    private static final long STARVED_NANOS = 100_000_000;

    /** The newest delay has a weight of one in this many. */
    private static final int SMOOTHING = 8;

    /** Longer delays count as this much, so that it takes three in a row to reach {@link #STARVED_NANOS}. */
    private static final long MAX_DELAY_NANOS = 4 * STARVED_NANOS;

    /** Starvation ends after this many observations below three quarters of the limit. The backlog needs that time to drain. */
    private static final int OBSERVATIONS_TO_RECOVER = 16;

    private long meanDelayNanos;
    private int untilRecovery;

    /** Call this four times a second. */
    public void observe(long delayNanos) {
        meanDelayNanos += (Math.min(Math.max(0, delayNanos), MAX_DELAY_NANOS) - meanDelayNanos) / SMOOTHING;
        boolean isLate = meanDelayNanos >= (isStarved() ? STARVED_NANOS * 3 / 4 : STARVED_NANOS);
        untilRecovery = isLate ? OBSERVATIONS_TO_RECOVER : Math.max(0, untilRecovery - 1);
    }

    public boolean isStarved() {
        return untilRecovery > 0;
    }
}
