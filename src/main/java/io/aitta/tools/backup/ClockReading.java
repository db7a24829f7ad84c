package io.aitta.tools.backup;

import java.util.concurrent.TimeUnit;

/** The cluster's time, which was read between two readings of the monotonic clock. All are in milliseconds. */
record ClockReading(long cluster, long before, long after) {
    static ClockReading read(BackupSource source) {
        long before = monotonicMillis(source);
        return new ClockReading(source.now().toEpochMilli(), before, monotonicMillis(source));
    }

    static long monotonicMillis(BackupSource source) {
        return TimeUnit.NANOSECONDS.toMillis(source.nanoTime());
    }

    boolean hasJumpedSince(ClockReading earlier) {
        long passed = cluster - earlier.cluster;
        return passed < before - earlier.after - ClockPeriod.TOLERANCE_MILLIS
                || passed > after - earlier.before + ClockPeriod.TOLERANCE_MILLIS;
    }
}
