package io.aitta.integrations.compare;

import io.aitta.Await;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.function.LongSupplier;
import java.util.stream.Stream;

/** Increments a counter on a thread of its own, one write after the other, and measures the gaps between successes. */
final class GapWriter implements AutoCloseable {
    /** The pause after each write. It is part of each gap. */
    static final Duration PAUSE = Duration.ofMillis(5);

    /** @param errors the failed writes, and the acknowledged writes that the counter has lost */
    record Period(Duration longestGap, List<String> errors) {
        Period with(Period other) {
            return new Period(
                    Collections.max(List.of(longestGap, other.longestGap)),
                    Stream.concat(errors.stream(), other.errors.stream()).toList());
        }

        @Override
        public String toString() {
            return longestGap.toMillis() + " ms"
                    + (errors.isEmpty() ? "" : ", " + errors.size() + " errors, first " + errors.get(0));
        }
    }

    private final Thread thread;
    private volatile boolean isClosed;

    // Guarded by this.
    private final List<String> errors = new ArrayList<>();
    private long lastSuccessNanos = System.nanoTime();
    private long longestNanos;
    private long counter;

    /** @param increment returns the new value of a counter that nobody else changes */
    GapWriter(LongSupplier increment) {
        thread = new Thread(() -> {
            while (!isClosed) {
                try {
                    succeeded(increment.getAsLong());
                } catch (RuntimeException e) {
                    failed(Compare.describe(e));
                }
                Await.pass(PAUSE);
            }
        });
        thread.start();
    }

    private synchronized void succeeded(long value) {
        long now = System.nanoTime();
        longestNanos = Math.max(longestNanos, now - lastSuccessNanos);
        lastSuccessNanos = now;
        if (value <= counter) {
            errors.add("the counter went from " + counter + " to " + value);
        }
        counter = value;
    }

    private synchronized void failed(String why) {
        errors.add(why);
    }

    synchronized boolean hasWritten() {
        return counter > 0;
    }

    /** Describes the writes since the last call. A gap that has not ended counts with its length so far. */
    synchronized Period take() {
        long longest = Math.max(longestNanos, System.nanoTime() - lastSuccessNanos);
        var period = new Period(Duration.ofNanos(longest), List.copyOf(errors));
        longestNanos = 0;
        errors.clear();
        return period;
    }

    @Override
    public void close() {
        isClosed = true;
        Await.until("a writer ends", Trial.TIMEOUT.multipliedBy(2), () -> !thread.isAlive());
    }
}
