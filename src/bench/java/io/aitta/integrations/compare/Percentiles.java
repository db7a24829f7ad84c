package io.aitta.integrations.compare;

import org.HdrHistogram.Histogram;

/** Latencies in milliseconds. */
record Percentiles(double p50, double p99, double p999, double max) {
    static Percentiles of(Histogram micros) {
        return new Percentiles(
                micros.getValueAtPercentile(50) / 1e3,
                micros.getValueAtPercentile(99) / 1e3,
                micros.getValueAtPercentile(99.9) / 1e3,
                micros.getMaxValue() / 1e3);
    }

    /** The p50, the p99 and the p99.9. */
    String text() {
        return rounded(p50) + ", " + rounded(p99) + ", " + rounded(p999);
    }

    static String rounded(double millis) {
        return Report.format(millis < 1 ? "%.2f" : millis < 10 ? "%.1f" : "%.0f", millis);
    }
}
