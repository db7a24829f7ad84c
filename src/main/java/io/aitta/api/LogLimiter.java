package io.aitta.api;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.function.LongConsumer;

/** Limits the rate of log lines that clients can cause, and counts those that were suppressed. Thread-safe. */
public final class LogLimiter {
    private static final long SECOND_NANOS = 1_000_000_000;

    private final int maxPerSecond;
    private final LongConsumer onSuppressed;

    @GuardedBy("this")
    private long secondBegunNanos = System.nanoTime();

    @GuardedBy("this")
    private int logged;

    @GuardedBy("this")
    private long suppressed;

    /**
     * @param onSuppressed receives the number of suppressed lines, during the first {@link #tryAcquire()} of a later
     *     second
     */
    public LogLimiter(int maxPerSecond, LongConsumer onSuppressed) {
        this.maxPerSecond = maxPerSecond;
        this.onSuppressed = onSuppressed;
    }

    /** Returns whether a line may be logged now. If not, the line is counted as suppressed. */
    public boolean tryAcquire() {
        long suppressedBefore = 0;
        boolean may;
        synchronized (this) {
            long now = System.nanoTime();
            if (now - secondBegunNanos >= SECOND_NANOS) {
                secondBegunNanos = now;
                logged = 0;
                suppressedBefore = suppressed;
                suppressed = 0;
            }
            may = logged < maxPerSecond;
            if (may) {
                logged++;
            } else {
                suppressed++;
            }
        }
        if (suppressedBefore > 0) {
            onSuppressed.accept(suppressedBefore);
        }
        return may;
    }
}
