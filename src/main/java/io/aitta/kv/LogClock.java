package io.aitta.kv;

/**
 * The time of a partition's operations, in Unix microseconds. Expiry, the ids of stream entries and Redis's TIME all use
 * it, and each log entry records its milliseconds.
 *
 * <p>It follows the primary's clock, but does not go back when that clock, or the next primary's, is slightly behind.
 * So an expired key does not reappear. Only a time more than {@link Evaluator#MAX_AHEAD_MILLIS} ahead of the primary's clock
 * is abandoned, because it was wrong.
 *
 * <p>No two operations {@link #read} the same time, although the wall clock is consulted only once for each entry. An
 * operation takes longer than a microsecond, so this does not make the time run ahead. Not thread-safe.
 */
public final class LogClock {
    private static final long MICROS_PER_MILLI = 1_000;

    private long millis;

    /** The microseconds since the beginning of {@link #millis}: 0 to 999. */
    private long fraction;

    /**
     * The lowest {@link #fraction} from which on no operation has read the time in this millisecond. 0 to 1,000, where
     * 1,000 means that the whole millisecond is used up.
     */
    private long firstUnreadFraction = MICROS_PER_MILLI;

    /** The primary's clock at the last advance, and how much later than that it may have been. */
    private long primaryMillis;

    private long doubtMillis;

    /** @param loggedMillis the time in the newest log entry. An earlier primary may have used any of its microseconds */
    public LogClock(long loggedMillis) {
        millis = loggedMillis;
    }

    /** An independent clock in the same state. */
    public LogClock copy() {
        var copy = new LogClock(millis);
        copy.restore(this);
        return copy;
    }

    /** Returns to the state of a {@link #copy}. No client may have seen a time that was read since then. */
    public void restore(LogClock earlier) {
        millis = earlier.millis;
        fraction = earlier.fraction;
        firstUnreadFraction = earlier.firstUnreadFraction;
        primaryMillis = earlier.primaryMillis;
        doubtMillis = earlier.doubtMillis;
    }

    /** See {@link Evaluator#doubtTime}. */
    public void doubt(long laterMillis) {
        doubtMillis = laterMillis;
    }

    /** The latest time that it may be, in Unix milliseconds. A time to live counts from here. */
    long latestMillis() {
        return doubtMillis == 0 ? millis : Math.max(millis, primaryMillis + doubtMillis);
    }

    /** Whether an advance to this time would set the clock back. */
    boolean stepsBackTo(long wallMillis) {
        return millis - wallMillis > Evaluator.MAX_AHEAD_MILLIS;
    }

    /** Abandons a time that was wrong, although keys may have expired by it. No client may have seen them. */
    void stepBack() {
        advanceToMillis(primaryMillis);
    }

    /** Continues from the time of another log, unless that time is too far ahead to be right. */
    void continueFrom(long otherMillis) {
        if (otherMillis - (primaryMillis + doubtMillis) <= Evaluator.MAX_AHEAD_MILLIS) {
            raiseTo(otherMillis, 0);
        }
    }

    /** Like {@link #advanceToMillis}, for a time to which the clock may not step back yet. */
    void waitAt(long wallMillis) {
        primaryMillis = wallMillis;
    }

    void advanceToMillis(long wallMillis) {
        primaryMillis = wallMillis;
        if (wallMillis > millis || stepsBackTo(wallMillis)) {
            begin(wallMillis);
        }
    }

    public void advanceToMicros(long wallMicros) {
        advanceToMillis(millisOf(wallMicros));
        fraction = Math.max(fraction, wallMicros - millis * MICROS_PER_MILLI);
    }

    /** Like {@link #advanceToMicros}, but for the time of another clock, which never sets this clock back. */
    public void raiseToMicros(long otherMicros) {
        if (millisOf(otherMicros) > millis) {
            begin(millisOf(otherMicros));
        }
        fraction = Math.max(fraction, otherMicros - millis * MICROS_PER_MILLI);
    }

    private void begin(long newMillis) {
        millis = newMillis;
        fraction = 0;
        firstUnreadFraction = 0;
    }

    /**
     * Advances the clock past all times that {@link #read} has returned. Call it before an operation that may read the
     * time, never during an operation.
     */
    public void tick() {
        fraction = Math.max(fraction, firstUnreadFraction);
        if (fraction == MICROS_PER_MILLI) {
            begin(millis + 1);
        }
    }

    /**
     * Returns the time to show to a client, in Unix microseconds. It stays the same during an operation, as in Redis
     * since 7.2.
     */
    public long read() {
        firstUnreadFraction = fraction + 1;
        return millis * MICROS_PER_MILLI + fraction;
    }

    /**
     * Advances the clock to the time of a write set, if that is later.
     *
     * @param shownMicros the latest time that the write set's operations may have shown to a client
     */
    void raiseTo(long writtenMillis, long shownMicros) {
        long latestMillis = Math.max(writtenMillis, millisOf(shownMicros));
        if (latestMillis > millis) {
            begin(latestMillis);
        }
        if (millisOf(shownMicros) == millis) {
            firstUnreadFraction = Math.max(firstUnreadFraction, shownMicros - millis * MICROS_PER_MILLI + 1);
        }
    }

    /** The latest time that {@link #read} may have returned, in Unix microseconds. */
    public long shownMicros() {
        return millis * MICROS_PER_MILLI + firstUnreadFraction - 1;
    }

    public long millis() {
        return millis;
    }

    static long millisOf(long micros) {
        return Math.floorDiv(micros, MICROS_PER_MILLI);
    }
}
