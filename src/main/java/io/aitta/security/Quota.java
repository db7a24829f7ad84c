package io.aitta.security;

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
    /** The time up to which capacity has been consumed. */
    private final AtomicLong takenUntil;

    /** @param perSecond above 0 */
    public Quota(long perSecond, LongSupplier nanoTime) {
        this.perSecond = perSecond;
        this.nanoTime = nanoTime;
        this.takenUntil = new AtomicLong(nanoTime.getAsLong() - BURST_NANOS);
    }

    /** @return 0 if something can be taken now; otherwise the milliseconds until then */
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
