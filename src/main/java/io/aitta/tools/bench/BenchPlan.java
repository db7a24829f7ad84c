package io.aitta.tools.bench;

import java.time.Duration;

/**
 * The settings of a benchmark. Each client sends a batch of operations together, and the next batch when all of them
 * have completed. At most {@code clients} times {@code batch} operations are therefore in flight.
 *
 * @param clients must be positive
 * @param batch must be positive
 * @param multi whether to send the reads and the writes of a batch as one request each
 * @param keys the number of keys at the beginning, which must be positive
 * @param valueBytes 0 or more; at least {@link #LEAST_VERIFIED_BYTES} with {@code verify}
 * @param warmUp the time before the measurement; 0 or more
 * @param rate operations per second across all clients. Latencies are then measured from the time at which an operation
 *     is due, even if it starts later. 0 means unthrottled
 * @param verify whether to check the values that are read, and count missing keys as errors
 * @param drain how long to wait at the end for operations in flight, which must be positive
 */
public record BenchPlan(
        Workload workload,
        Distribution distribution,
        int clients,
        int batch,
        boolean multi,
        long keys,
        int valueBytes,
        Duration duration,
        Duration warmUp,
        double rate,
        boolean verify,
        Duration drain) {
    /** The minimum size of a value that can be verified: it holds the number of its key. */
    public static final int LEAST_VERIFIED_BYTES = Payloads.HEADER_BYTES;

    public BenchPlan {
        check(clients > 0 && batch > 0 && keys > 0, "clients, batch and keys must be above 0");
        check(valueBytes >= (verify ? LEAST_VERIFIED_BYTES : 0), "values are too small: " + valueBytes + " bytes");
        check(!duration.isNegative() && !duration.isZero() && !warmUp.isNegative(), "durations must be above 0");
        check(rate >= 0 && Double.isFinite(rate), "a rate cannot be " + rate);
    }

    private static void check(boolean holds, String what) {
        if (!holds) {
            throw new IllegalArgumentException(what);
        }
    }
}
