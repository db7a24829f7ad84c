package io.aitta.partition.agent;

import io.aitta.metrics.SlidingWindow;

/** The reads and writes per second of a node over the last ten seconds, from samples of totals. Not thread-safe. */
final class LoadMeter {
    private record Totals(long writes, long reads) {}

    private final SlidingWindow<Totals> window = new SlidingWindow<>();

    /**
     * @param writes total number since the start
     * @param reads total number since the start
     */
    void sample(long nowNanos, long writes, long reads) {
        window.sample(nowNanos, new Totals(writes, reads));
    }

    double writesPerSecond() {
        return window.perSecond(Totals::writes);
    }

    double readsPerSecond() {
        return window.perSecond(Totals::reads);
    }
}
