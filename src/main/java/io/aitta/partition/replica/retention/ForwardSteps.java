package io.aitta.partition.replica.retention;

import io.aitta.platform.time.NodeClock;
import java.time.Duration;

/**
 * Keeps a step of the time from aging what has a timestamp: a limit on its age is extended by the step, until all that was
 * stamped before the step has really reached the limit. Not thread-safe.
 */
final class ForwardSteps {
    /** Less than this does not matter to limits of minutes or days. */
    private static final long MIN_STEP_MILLIS = 1_000;

    private final NodeClock clock;

    /** The time minus the monotonic time, at the last call. */
    private long offsetMillis;

    private long skippedMillis;
    private long steppedAtNanos;

    ForwardSteps(NodeClock clock) {
        this.clock = clock;
        offsetMillis = clock.millis() - clock.nanos() / 1_000_000;
    }

    /** The limit for the difference between {@code nowMillis}, which the caller has just read, and a timestamp. */
    Duration extend(Duration limit, long nowMillis) {
        long nowNanos = clock.nanos();
        long stepMillis = nowMillis - nowNanos / 1_000_000 - offsetMillis;
        offsetMillis += stepMillis;
        if (stepMillis >= MIN_STEP_MILLIS) {
            skippedMillis += stepMillis;
            steppedAtNanos = nowNanos;
        } else if (Duration.ofNanos(nowNanos - steppedAtNanos).compareTo(limit) >= 0) {
            skippedMillis = 0;
        }
        return limit.plusMillis(skippedMillis);
    }
}
