package io.aitta.tools.s3;

import java.time.Duration;

/** Only sleeping takes time. Each thread has a time of its own, so that the pauses of one use up no other's limit. */
public final class VirtualClock implements Retries.Clock {
    /** A longer pause than was asked for lets an outage last for minutes with few requests. */
    public volatile Duration shortestPause = Duration.ZERO;

    @SuppressWarnings("ThreadLocalUsage") // Each clock begins at 0.
    private final ThreadLocal<Long> nanos = ThreadLocal.withInitial(() -> 0L);

    @Override
    public long nanoTime() {
        return nanos.get();
    }

    @Override
    public void sleep(long pauseNanos) {
        nanos.set(nanos.get() + Math.max(pauseNanos, shortestPause.toNanos()));
    }

    /** For how long this thread has slept. */
    Duration elapsed() {
        return Duration.ofNanos(nanoTime());
    }
}
