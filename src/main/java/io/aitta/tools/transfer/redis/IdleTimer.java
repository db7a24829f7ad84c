package io.aitta.tools.transfer.redis;

import java.time.Duration;
import java.util.function.LongSupplier;

/**
 * Tells when Redis or a firewall may have closed a connection for being idle, for example during the hours that reading
 * a partition can take. Such a connection is probed before its next request, because it can still be replaced then.
 * Afterwards, the outcome of the request would be unknown. Not thread-safe.
 */
final class IdleTimer {
    /** Somewhat below 1 s, the shortest {@code timeout} that Redis allows. */
    private static final Duration LIMIT = Duration.ofMillis(750);

    private final LongSupplier nanos;
    private long startNanos;

    IdleTimer(LongSupplier nanos) {
        this.nanos = nanos;
        this.startNanos = nanos.getAsLong();
    }

    /** Call this before each request. Returns whether the timer had expired. */
    boolean restart() {
        long previous = startNanos;
        startNanos = nanos.getAsLong();
        return startNanos - previous >= LIMIT.toNanos();
    }
}
