package io.aitta.platform.metrics;

import com.google.common.collect.EvictingQueue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.platform.metrics.Sampler.Weighted;
import io.aitta.proto.v1.GetTopRequest;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** A sample of the node's requests of the last ten seconds, for {@code aitta top}. Thread-safe. */
public final class RecentRequests {
    /**
     * With this many, the rate of a key that has a tenth of the requests is known to within 3 %. A sample and its texts
     * take about 400 bytes, so all take 5 MiB at most.
     */
    private static final int SAMPLES_PER_PERIOD = 1_000;

    private static final long PERIOD_NANOS = TimeUnit.SECONDS.toNanos(1);
    private static final int PERIODS = 10;
    private static final long WINDOW_NANOS = PERIODS * PERIOD_NANOS;

    // Each of these costs as much as a small request.
    private static final double UNIT_BYTES = 4_096;
    private static final double UNIT_EXECUTION_NANOS = 50_000;

    /**
     * One sampled request. Each text is printable, and empty if the request has no such thing.
     *
     * @param atNanos when it completed, on a monotonic clock
     * @param key its first key, shortened
     * @param client its host and name, without the port, which differs between the connections of a pool
     * @param bytes the size of the request and its response
     */
    public record Sample(
            long atNanos,
            String table,
            String key,
            String operation,
            String script,
            String client,
            String user,
            long bytes,
            long executionNanos) {}

    public record Window(List<Weighted<Sample>> samples) {
        static final double SECONDS = WINDOW_NANOS / 1e9;

        private static final long SLOW_EXECUTION_NANOS = TimeUnit.MILLISECONDS.toNanos(20);

        /** The rate of the first key of {@code aitta top}; 0 if no key stands out. */
        double hottestKeyPerSecond() {
            var top = TopLists.of(this, GetTopRequest.getDefaultInstance());
            return top.getKeysCount() == 0 ? 0 : top.getKeys(0).getRequestsPerSecond();
        }

        /** How many threads the slow commands and scripts have kept busy on average. */
        double slowExecutionThreads() {
            return samples.stream()
                    .filter(sample -> sample.value().executionNanos >= SLOW_EXECUTION_NANOS)
                    .mapToDouble(sample -> sample.weight() * sample.value().executionNanos / WINDOW_NANOS)
                    .sum();
        }
    }

    private record Period(long beginNanos, Sampler<Sample> sampler) {}

    @GuardedBy("this")
    private final Queue<Period> ended = EvictingQueue.create(PERIODS);

    /** Written under the lock. */
    private volatile Period current;

    RecentRequests(long nowNanos) {
        current = new Period(nowNanos, new Sampler<>(SAMPLES_PER_PERIOD));
    }

    public static double costOf(long bytes, long executionNanos) {
        return 1 + bytes / UNIT_BYTES + executionNanos / UNIT_EXECUTION_NANOS;
    }

    /** The sampler for a request that has completed at this time. */
    public Sampler<Sample> samplerAt(long nowNanos) {
        Period period = current;
        return nowNanos - period.beginNanos < PERIOD_NANOS ? period.sampler : advance(nowNanos);
    }

    private synchronized Sampler<Sample> advance(long nowNanos) {
        long ageNanos = nowNanos - current.beginNanos;
        if (ageNanos >= PERIOD_NANOS) {
            ended.add(current);
            // After a pause, the earlier traffic says nothing about the next.
            current = new Period(
                    nowNanos, ageNanos < 2 * PERIOD_NANOS ? current.sampler.next() : new Sampler<>(SAMPLES_PER_PERIOD));
        }
        return current.sampler;
    }

    public synchronized Window window(long nowNanos) {
        return new Window(Stream.concat(ended.stream(), Stream.of(current))
                .flatMap(period -> period.sampler.samples().stream())
                .filter(sample -> nowNanos - sample.value().atNanos <= WINDOW_NANOS)
                .toList());
    }
}
