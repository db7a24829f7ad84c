package io.aitta.node;

import com.google.errorprone.annotations.concurrent.GuardedBy;

/**
 * Keeps a reported time from being in the future. A wrong clock may have dated the last backup days ahead. Its age
 * would then be negative, and no alert could fire. So such a time counts as the moment at which it was first seen to be
 * in the future, and ages from then on. Thread-safe.
 */
final class PastTime {
    @GuardedBy("this")
    private long reportedMillis;

    @GuardedBy("this")
    private long believedMillis;

    /** All times are Unix milliseconds. */
    synchronized long of(long millis, long nowMillis) {
        believedMillis = Math.min(nowMillis, millis == reportedMillis ? believedMillis : millis);
        reportedMillis = millis;
        return believedMillis;
    }
}
