package io.aitta.client;

import java.time.Duration;

/** Converts durations to the whole milliseconds of the API. */
final class Millis {
    private Millis() {}

    /**
     * Rounds up to milliseconds. Saturates at {@code Long.MAX_VALUE}.
     *
     * @param what the name of the duration, for the error message
     * @throws IllegalArgumentException if it is not positive
     */
    static long of(String what, Duration duration) {
        if (duration.isNegative() || duration.isZero()) {
            throw new IllegalArgumentException(what + " must be above zero, not " + duration);
        }
        try {
            return duration.plusNanos(999_999).toMillis();
        } catch (ArithmeticException e) {
            return Long.MAX_VALUE;
        }
    }
}
