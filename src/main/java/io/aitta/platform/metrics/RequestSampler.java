package io.aitta.platform.metrics;

import com.google.common.collect.EvictingQueue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.proto.v1.GetTopRequest;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;

/**
 * A random sample of the node's requests of the last ten seconds, for {@code aitta top}. A request is sampled with a probability
 * in proportion to its cost, and stands for as many requests as the inverse of that probability (the Horvitz-Thompson
 * estimator). So sums over the sample are unbiased, and a rare request that is large or slow is not missed.
 *
 * <p>About {@value #SAMPLES_PER_SECOND} requests a second are sampled however heavy the traffic is. All others cost one
 * random number. Thread-safe.
 */
public final class RequestSampler {
    /** With this many, the rate of a key that has a tenth of the requests is known to within 3 %. */
    static final int SAMPLES_PER_SECOND = 1_000;

    private static final long WINDOW_NANOS = TimeUnit.SECONDS.toNanos(10);

    /** A sample and its texts take about 400 bytes, so all take 5 MiB at most. */
    private static final int CAPACITY = 12_000;

    /** The stride is adapted after this many samples. */
    private static final int PERIOD_SAMPLES = 100;

    /** One pipeline can fill a period in no time, and must not raise the stride without bound. */
    private static final double MAX_GROWTH = 4;

    /** A longer period means that the traffic has dropped, so the stride no longer applies. */
    private static final long MAX_PERIOD_NANOS = TimeUnit.MILLISECONDS.toNanos(500);

    // Each of these costs as much as a small request.
    private static final double UNIT_BYTES = 4_096;
    private static final double UNIT_EXECUTION_NANOS = 50_000;

    /**
     * One sampled request. Each text is printable, and empty if the request has no such thing.
     *
     * @param atNanos when it completed, on a monotonic clock
     * @param weight how many requests it stands for; at least 1
     * @param key its first key, shortened
     * @param client its host and name, without the port, which differs between the connections of a pool
     * @param bytes the size of the request and its response
     */
    public record Sample(
            long atNanos,
            double weight,
            String table,
            String key,
            String operation,
            String script,
            String client,
            String user,
            long bytes,
            long executionNanos) {}

    /** @param nanos the time that the samples cover; positive */
    public record Window(List<Sample> samples, long nanos) {
        private static final long SLOW_EXECUTION_NANOS = TimeUnit.MILLISECONDS.toNanos(20);

        /** The rate of the first key of {@code aitta top}; 0 if no key stands out. */
        double hottestKeyPerSecond() {
            var top = TopLists.of(this, GetTopRequest.getDefaultInstance());
            return top.getKeysCount() == 0 ? 0 : top.getKeys(0).getRequestsPerSecond();
        }

        /** How many threads the slow commands and scripts have kept busy on average. */
        double slowExecutionThreads() {
            return samples.stream()
                    .filter(sample -> sample.executionNanos >= SLOW_EXECUTION_NANOS)
                    .mapToDouble(sample -> sample.weight * sample.executionNanos / nanos)
                    .sum();
        }
    }

    /** @param units on average, one request is sampled for this many units of cost; at least 1 */
    private record Stride(double units, long sinceNanos) {
        double unitsAt(long nowNanos) {
            return nowNanos - sinceNanos > MAX_PERIOD_NANOS ? 1 : units;
        }
    }

    @GuardedBy("this")
    private final Queue<Sample> samples = EvictingQueue.create(CAPACITY);

    /** Written under the lock. */
    private volatile Stride stride;

    @GuardedBy("this")
    private int samplesInPeriod;

    RequestSampler(long nowNanos) {
        stride = new Stride(1, nowNanos);
    }

    /** Decides whether a completed request is sampled. Returns the weight for {@link #add}, or 0 if it is not sampled. */
    public double draw(long bytes, long executionNanos, long nowNanos) {
        double weight = stride.unitsAt(nowNanos) / costOf(bytes, executionNanos);
        return weight <= 1 ? 1 : ThreadLocalRandom.current().nextDouble() * weight < 1 ? weight : 0;
    }

    private static double costOf(long bytes, long executionNanos) {
        return 1 + bytes / UNIT_BYTES + executionNanos / UNIT_EXECUTION_NANOS;
    }

    public synchronized void add(Sample sample) {
        samples.add(sample);
        long elapsedNanos = sample.atNanos - stride.sinceNanos;
        if (elapsedNanos > MAX_PERIOD_NANOS) {
            beginPeriod(1, sample.atNanos);
        } else if (++samplesInPeriod == PERIOD_SAMPLES) {
            double excess = PERIOD_SAMPLES * 1e9 / Math.max(1, elapsedNanos) / SAMPLES_PER_SECOND;
            beginPeriod(Math.max(1, stride.units * Math.min(excess, MAX_GROWTH)), sample.atNanos);
        }
    }

    @GuardedBy("this")
    private void beginPeriod(double units, long nowNanos) {
        stride = new Stride(units, nowNanos);
        samplesInPeriod = 0;
    }

    /** The samples of the last ten seconds, or of less time if bursts have filled the capacity. */
    public synchronized Window window(long nowNanos) {
        boolean isFull = samples.size() == CAPACITY;
        long nanos = isFull ? Math.min(WINDOW_NANOS, nowNanos - samples.element().atNanos) : WINDOW_NANOS;
        return new Window(
                samples.stream()
                        .filter(sample -> nowNanos - sample.atNanos <= nanos)
                        .toList(),
                Math.max(1, nanos));
    }
}
