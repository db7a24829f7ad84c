package io.aitta.kv.space;

import io.aitta.proto.v1.ErrorReason;
import java.util.function.LongSupplier;

/**
 * How long one command, transaction or script may run: the setting {@code aitta.limits.execution-time}.
 *
 * <p>A script earns more time with each row that it changes, because an application cannot split the scripts of its
 * libraries. BullMQ, for example, drains a whole queue in one. A script that loops without changing more rows earns nothing.
 * Earned time cannot be spent on waiting for a slow disk, because the partition would wait too.
 *
 * @param setting the limit in nanoseconds. If it changes, the new limit also applies to the requests that are running
 * @param clock monotonic, in nanoseconds
 * @param watch notices a write that does not check this limit
 */
public record TimeLimit(LongSupplier setting, LongSupplier clock, RequestWatch watch) {
    /** The default of the setting, for stores outside of a node. */
    public static final long DEFAULT_NANOS = 5_000_000_000L;

    /** No script runs longer than this many times the limit. */
    public static final int MAX_SCRIPT_FACTOR = 12;

    /**
     * Changing this many rows earns a script the time limit once more. With the default limit, that is a millisecond
     * for each row: several times what a script needs to find a key and change it.
     */
    private static final int ROWS_PER_LIMIT = 5_000;

    public TimeLimit(long nanos, LongSupplier clock) {
        this(() -> nanos, clock, RequestWatch.NONE);
    }

    public long nanos() {
        return setting.getAsLong();
    }

    /** The extra time of a script that has changed this many different rows, in nanoseconds. */
    public long earnedNanos(long rows) {
        return nanos() / ROWS_PER_LIMIT * Math.min(rows, (MAX_SCRIPT_FACTOR - 1L) * ROWS_PER_LIMIT);
    }

    /**
     * The exception that aborts an operation which has exceeded this limit plus the extra time that its scripts have
     * earned, or which has waited for the disk for longer than this limit.
     */
    RuntimeException exceeded(long earnedNanos, long diskNanos) {
        long nanos = nanos();
        long earnedMillis = earnedNanos / 1_000_000;
        String detail = "";
        if (diskNanos > nanos / 2 && (diskNanos > nanos || earnedMillis == 0)) {
            detail = " while it read rows from the disk that could not be loaded in advance";
        } else if (earnedMillis > 0) {
            detail = " and the " + earnedMillis + " ms that its changes had earned";
        }
        return new MeteredRows.LimitExceeded(
                ErrorReason.REQUEST_TOO_SLOW,
                "the request exceeded the time limit of " + nanos / 1_000_000 + " ms" + detail
                        + ", and had no effect; split it, or raise aitta.limits.execution-time");
    }
}
