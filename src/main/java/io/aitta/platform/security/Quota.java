package io.aitta.platform.security;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongSupplier;

/**
 * A rate limiter that allows a burst of one second's capacity. A request may overdraw it, in which case later requests
 * wait longer. Thread-safe and lock-free.
 */
public final class Quota {
    private static final long BURST_NANOS = TimeUnit.SECONDS.toNanos(1);

    private final long perSecond;
    private final LongSupplier nanoTime;
    /** The time up to which capacity has been consumed. While it lies in the future, requests are rejected. */
    private final AtomicLong takenUntil;

    /** @param perSecond the permitted rate, such as keys or bytes per second; must be positive */
    public Quota(long perSecond, LongSupplier nanoTime) {
        this.perSecond = perSecond;
        this.nanoTime = nanoTime;
        this.takenUntil = new AtomicLong(nanoTime.getAsLong() - BURST_NANOS);
    }

    /** Returns the number of milliseconds until {@link #take} may be called; 0 if it may be called now. */
    public long waitMillis() {
        long ahead = takenUntil.get() - nanoTime.getAsLong();
        return ahead <= 0 ? 0 : TimeUnit.NANOSECONDS.toMillis(ahead) + 1;
    }

    public void take(long amount) {
        long nanos = (long) ((double) amount / perSecond * TimeUnit.SECONDS.toNanos(1));
        long now = nanoTime.getAsLong();
        takenUntil.updateAndGet(until -> now + Math.max(until - now, -BURST_NANOS) + nanos);
    }
}
