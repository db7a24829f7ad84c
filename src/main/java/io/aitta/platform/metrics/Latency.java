package io.aitta.platform.metrics;

import java.time.Duration;
import java.util.Arrays;
import java.util.stream.DoubleStream;

/** The buckets of latency histograms, which are the same everywhere, so that counts can be added up. */
public final class Latency {
    private static final double[] BOUNDS_MILLIS = {
        0.1, 0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000
    };

    /** The number of buckets: one for each bound, and one for everything above the last bound. */
    public static final int CLASSES = BOUNDS_MILLIS.length + 1;

    private Latency() {}

    static Duration[] bounds() {
        return DoubleStream.of(BOUNDS_MILLIS)
                .mapToObj(millis -> Duration.ofNanos((long) (millis * 1e6)))
                .toArray(Duration[]::new);
    }

    /** The bucket of a duration, from 0 to {@link #CLASSES} - 1. */
    static int bucketOf(long nanos) {
        int bucket = 0;
        while (bucket < BOUNDS_MILLIS.length && nanos > BOUNDS_MILLIS[bucket] * 1e6) {
            bucket++;
        }
        return bucket;
    }

    /**
     * Estimates a latency quantile, interpolating linearly within a bucket.
     *
     * @param counts number of requests in each bucket
     * @param share the quantile, such as 0.99
     * @return milliseconds; 0 if there were no requests; at most the last bound
     */
    public static double quantileMillis(long[] counts, double share) {
        long all = Arrays.stream(counts).sum();
        double wanted = all * share;
        long before = 0;
        for (int i = 0; all > 0 && i < BOUNDS_MILLIS.length; i++) {
            if (counts[i] > 0 && before + counts[i] >= wanted) {
                double from = i == 0 ? 0 : BOUNDS_MILLIS[i - 1];
                return from + (BOUNDS_MILLIS[i] - from) * (wanted - before) / counts[i];
            }
            before += counts[i];
        }
        return all == 0 ? 0 : BOUNDS_MILLIS[BOUNDS_MILLIS.length - 1];
    }
}
