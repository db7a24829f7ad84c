package io.aitta.common;

import java.util.function.LongUnaryOperator;

/**
 * Exponential backoff: a delay that doubles with each retry, up to a limit. Callers count the retries and do the
 * waiting, so it serves actors, threads and the pure packages alike. Delays have the unit of the arguments.
 *
 * @param first the delay before the first retry, at least 0
 * @param max the longest delay
 */
public record Backoff(long first, long max) {
    /** @param retries the number of earlier retries, at least 0 */
    public long delay(int retries) {
        boolean overflows = retries >= Long.numberOfLeadingZeros(first);
        return overflows ? max : Math.min(max, first << retries);
    }

    /**
     * Between half of {@link #delay} and all of it, so that clients that failed together do not retry together.
     *
     * @param random returns a random number between 0 (inclusive) and its argument (exclusive)
     */
    public long jitteredDelay(int retries, LongUnaryOperator random) {
        long half = delay(retries) / 2;
        return half + random.applyAsLong(half + 1);
    }
}
