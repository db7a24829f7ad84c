package io.aitta.sim;

/** The monotonic clock of one process. It begins at any value, and runs a little too fast or too slow. */
record LocalClock(long offsetNanos, long driftPpm) {
    long at(long trueNanos) {
        return offsetNanos + trueNanos + trueNanos / 1000 * driftPpm / 1000;
    }

    /** A clock of the same rate that shows {@code localNanos} at {@code trueNanos}. */
    LocalClock setTo(long localNanos, long trueNanos) {
        return new LocalClock(offsetNanos + localNanos - at(trueNanos), driftPpm);
    }

    /** The true time until this clock shows {@code localNanos}, rounded up a little. */
    long trueNanosUntil(long localNanos, long trueNow) {
        long left = localNanos - at(trueNow);
        return left <= 0 ? 0 : (long) (left / (1 + driftPpm / 1e6)) + 1000;
    }
}
