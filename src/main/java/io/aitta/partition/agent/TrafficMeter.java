package io.aitta.partition.agent;

import io.aitta.platform.metrics.ProcessResources;
import io.aitta.platform.metrics.SlidingWindow;

/** The reads, writes and CPU time per second of a node over the last ten seconds. Not thread-safe. */
final class TrafficMeter {
    private record Totals(long writes, long reads, long cpuNanos) {}

    private final SlidingWindow<Totals> window = new SlidingWindow<>();

    /**
     * @param writes the total number of writes since the node started
     * @param reads the total number of reads since the node started
     */
    void sample(long nowNanos, long writes, long reads) {
        window.sample(nowNanos, new Totals(writes, reads, ProcessResources.cpuNanos()));
    }

    /** Whether there are enough samples for rates. */
    boolean isKnown() {
        return window.isKnown();
    }

    double writesPerSecond() {
        return window.perSecond(Totals::writes);
    }

    /** The CPU usage of the process, in cores: 1.0 means that one core is fully busy. */
    double cpuCores() {
        return window.perSecond(Totals::cpuNanos) / 1e9;
    }

    double readsPerSecond() {
        return window.perSecond(Totals::reads);
    }
}
