package io.aitta.client;

import com.google.errorprone.annotations.concurrent.GuardedBy;

/**
 * Limits the retries of one client, so that many failed calls do not overload a cluster that is recovering. A token
 * bucket: it holds {@code perSecond * 5} retries and is refilled with {@code perSecond} retries a second. Thread-safe.
 */
final class RetryBudget {
    private static final int SECONDS_IN_RESERVE = 5;

    private final int perSecond;
    /** The retries in the bucket: 0 to {@code perSecond * SECONDS_IN_RESERVE}. */
    @GuardedBy("this")
    private double left;

    @GuardedBy("this")
    private long filledAtNanos;

    RetryBudget(int perSecond, long nowNanos) {
        this.perSecond = perSecond;
        this.left = (double) perSecond * SECONDS_IN_RESERVE;
        this.filledAtNanos = nowNanos;
    }

    /** Returns whether one more retry can be sent now, and counts it. */
    synchronized boolean tryAcquire(long nowNanos) {
        double earned = (nowNanos - filledAtNanos) / 1e9 * perSecond;
        left = Math.min(left + earned, (double) perSecond * SECONDS_IN_RESERVE);
        filledAtNanos = nowNanos;
        if (left < 1) {
            return false;
        }
        left -= 1;
        return true;
    }
}
