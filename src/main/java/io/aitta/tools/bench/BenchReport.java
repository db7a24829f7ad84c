package io.aitta.tools.bench;

import io.aitta.tools.bench.Workload.Kind;
import java.util.Map;
import org.HdrHistogram.Histogram;
import org.jspecify.annotations.Nullable;

/**
 * The result of a benchmark.
 *
 * @param seconds the measured time; shorter than planned if the run was stopped
 * @param operations the number of successful operations that were due in the measured time
 * @param perSecond the operations that succeeded in the measured time, per second
 * @param latencies the latencies of successful operations, by kind
 * @param errors the number of errors by operation and reason, such as {@code read NO_QUORUM}
 * @param missing reads of keys that did not exist
 * @param conflicts read-modify-writes that were retried after a concurrent write
 * @param behind operations that were due at the end but had not started; 0 without a rate
 * @param timedOut the number of operations that were still in flight when the plan's drain time had passed
 */
public record BenchReport(
        double seconds,
        long operations,
        double perSecond,
        Map<Kind, Latencies> latencies,
        Map<String, Long> errors,
        long missing,
        long conflicts,
        long behind,
        long timedOut) {

    public long errorCount() {
        return errors.values().stream().mapToLong(Long::longValue).sum();
    }

    /** Latencies in microseconds, to three significant digits. */
    public record Latencies(long count, double mean, long p50, long p90, long p99, long p999, long p9999, long max) {
        static Latencies of(Histogram histogram) {
            return new Latencies(
                    histogram.getTotalCount(),
                    histogram.getTotalCount() == 0 ? 0 : histogram.getMean(),
                    histogram.getValueAtPercentile(50),
                    histogram.getValueAtPercentile(90),
                    histogram.getValueAtPercentile(99),
                    histogram.getValueAtPercentile(99.9),
                    histogram.getValueAtPercentile(99.99),
                    histogram.getMaxValue());
        }
    }

    /**
     * A progress report, issued once per second.
     *
     * @param seconds the time since the beginning of the phase
     * @param done the number of operations that have succeeded in this phase; while loading, the number of keys
     * @param perSecond the rate since the last report
     * @param latencies the latencies of the operations since the last report; null while keys are loaded
     * @param errors the number of errors in this phase
     */
    public record IntervalReport(
            Phase phase,
            double seconds,
            long done,
            double perSecond,
            @Nullable Latencies latencies,
            long errors) {}

    public enum Phase {
        LOAD,
        WARM_UP,
        RUN
    }
}
