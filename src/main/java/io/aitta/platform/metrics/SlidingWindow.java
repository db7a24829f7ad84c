package io.aitta.platform.metrics;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.TimeUnit;
import java.util.function.ToLongFunction;

/**
 * Samples of running totals over a recent period, by default ten seconds. The difference between the first and the last sample is what
 * happened in this time. Not thread-safe.
 */
public final class SlidingWindow<T> {
    private record Sample<T>(long atNanos, T totals) {}

    /**
     * The samples, the oldest first. One sample from before the window's start is kept, so that the samples span the
     * whole window.
     */
    private final Deque<Sample<T>> samples = new ArrayDeque<>();

    private final long windowNanos;

    public SlidingWindow() {
        this(TimeUnit.SECONDS.toNanos(10));
    }

    public SlidingWindow(long windowNanos) {
        this.windowNanos = windowNanos;
    }

    /**
     * Adds a sample, and drops the samples that are no longer needed.
     *
     * @param totals the running totals at this time
     */
    public void sample(long nowNanos, T totals) {
        samples.addLast(new Sample<>(nowNanos, totals));
        while (samples.size() > 2 && nowNanos - second().atNanos() >= windowNanos) {
            samples.removeFirst();
        }
    }

    private Sample<T> second() {
        var all = samples.iterator();
        all.next();
        return all.next();
    }

    /** Whether there are at least two samples. Call the methods below only then. */
    public boolean isKnown() {
        return samples.size() >= 2;
    }

    /** Whether the samples span the whole window. */
    public boolean isFull() {
        return isKnown() && nanos() >= windowNanos;
    }

    public T first() {
        return samples.getFirst().totals();
    }

    public T last() {
        return samples.getLast().totals();
    }

    /** The time between the first and the last sample, in nanoseconds. */
    public long nanos() {
        return samples.getLast().atNanos() - samples.getFirst().atNanos();
    }

    /** The rate at which a total has grown; 0 if it is not known yet. */
    public double perSecond(ToLongFunction<T> total) {
        return isKnown()
                ? Math.max(0, total.applyAsLong(last()) - total.applyAsLong(first())) * 1e9 / Math.max(1, nanos())
                : 0;
    }
}
