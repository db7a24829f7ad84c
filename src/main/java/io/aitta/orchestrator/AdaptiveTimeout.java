package io.aitta.orchestrator;

import java.time.Duration;

/**
 * A timeout that grows while responses are slow. With a fixed timeout, every request to an overloaded node would be in
 * vain, and repairs would stop. Requests to a node that becomes unreachable fail at once, whatever their timeout.
 * Thread-safe.
 */
final class AdaptiveTimeout {
    private static final int MAX_FACTOR = 16;

    private final long minNanos;
    private volatile long nanos;

    AdaptiveTimeout(Duration min) {
        minNanos = min.toNanos();
        nanos = minNanos;
    }

    /** Twice the duration of the last request, but from one to {@value #MAX_FACTOR} times the minimum. */
    Duration next() {
        return Duration.ofNanos(nanos);
    }

    /** @param tookNanos the duration of a request, whether it got a response or timed out */
    void completed(long tookNanos) {
        nanos = Math.max(minNanos, Math.min(MAX_FACTOR * minNanos, 2 * tookNanos));
    }
}
