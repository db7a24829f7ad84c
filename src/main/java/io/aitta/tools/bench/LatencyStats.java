package io.aitta.tools.bench;

import static java.util.Objects.requireNonNull;

import io.aitta.tools.bench.BenchReport.Latencies;
import io.aitta.tools.bench.Workload.Kind;
import java.util.EnumMap;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.LongAdder;
import org.HdrHistogram.Histogram;
import org.HdrHistogram.Recorder;

/**
 * Counts responses and records their latencies in microseconds. Any thread may record. A single thread reads, and can
 * get both the latencies since its last call and those of the whole run.
 */
final class LatencyStats {
    private static final int DIGITS = 3;

    private final Map<Kind, Recorder> recorders = new EnumMap<>(Kind.class);
    private final Map<Kind, Histogram> totals = new EnumMap<>(Kind.class);
    private final Map<String, LongAdder> errors = new ConcurrentHashMap<>();
    private final LongAdder succeeded = new LongAdder();
    /** Reads of keys that did not exist. */
    final LongAdder missing = new LongAdder();
    /** The number of read-modify-write retries. */
    final LongAdder conflicts = new LongAdder();

    LatencyStats() {
        for (Kind kind : Kind.values()) {
            recorders.put(kind, new Recorder(DIGITS));
            totals.put(kind, new Histogram(DIGITS));
        }
    }

    void done(Kind kind, long nanos) {
        requireNonNull(recorders.get(kind)).recordValue(Math.max(0, TimeUnit.NANOSECONDS.toMicros(nanos)));
        succeeded.increment();
    }

    /** @param reason the name of the error, such as {@code NO_QUORUM} */
    void failed(Kind kind, String reason) {
        errors.computeIfAbsent(kind.word() + " " + reason, name -> new LongAdder())
                .increment();
    }

    /** The number of operations that have succeeded so far. */
    long succeeded() {
        return succeeded.sum();
    }

    long errorCount() {
        return errors.values().stream().mapToLong(LongAdder::sum).sum();
    }

    Map<String, Long> errors() {
        var counts = new TreeMap<String, Long>();
        errors.forEach((name, count) -> counts.put(name, count.sum()));
        return counts;
    }

    /** Returns the latencies of all kinds since the last call. Only one thread may call this. */
    Latencies interval() {
        var all = new Histogram(DIGITS);
        recorders.forEach((kind, recorder) -> {
            Histogram interval = recorder.getIntervalHistogram();
            requireNonNull(totals.get(kind)).add(interval);
            all.add(interval);
        });
        return Latencies.of(all);
    }

    /** Returns all latencies by kind. Only the thread that calls {@link #interval} may call this. */
    Map<Kind, Latencies> totals() {
        interval();
        var latencies = new EnumMap<Kind, Latencies>(Kind.class);
        totals.forEach((kind, histogram) -> {
            if (histogram.getTotalCount() > 0) {
                latencies.put(kind, Latencies.of(histogram));
            }
        });
        return latencies;
    }
}
