package io.aitta.kv.coordinator;

import io.aitta.common.Invariant;
import io.aitta.kv.Operations;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.space.TimeLimit;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ErrorReason;
import java.util.OptionalLong;

/**
 * Bounds the attempts of one operation, in number and in time. An attempt that misses a lock or a row is rolled back, and
 * a trial guesses what else the operation needs. The guessing ends after {@link Reconnaissance#tries}, or after a fifth of the time limit:
 *
 * <ul>
 *   <li>For rows, the later attempts wait for each missing row instead of being rolled back: see {@link WaitingAttempt}.
 *   <li>For locks, the turn locks the whole table. The next attempt is then the last, because it can miss nothing.
 * </ul>
 *
 * <p>So a command on a few large collections locks only its own keys. All attempts together have one execution time
 * limit, from the turn's first locks on, and end before the client's deadline. Not thread-safe.
 */
final class Attempts {

    private static final int GUESSING_DIVISOR = 5;

    /**
     * A script that does not wait for its rows is interrupted after this fraction of the time limit, and begins again as a
     * waiting attempt. If the script missed a row much later, it would have no time for a second run.
     */
    private static final int SLOW_SCRIPT_DIVISOR = 20;

    /**
     * The maximum time that is reserved before the client's deadline for committing a timeout error, which cannot be
     * sent until it is committed. The reserve is a tenth of the client's remaining time, up to this limit.
     */
    private static final long MAX_COMMIT_NANOS = 500_000_000;

    final TurnOperation operation;
    private final TimeLimit limit;
    private final int guesses;
    private final long begunNanos;

    /** The time from {@link #begunNanos} until the client's deadline requires a rejection. */
    private final long deadlineAfterNanos;

    private int misses;
    private int lockMisses;
    private boolean locksTable;
    private boolean isSlowScript;
    private long attemptBegunNanos;

    /**
     * A script's time limit grows with each row that it changes. This is that extra time for the rolled-back attempts,
     * each capped at the attempt's duration.
     */
    private long earnedNanos;

    /** @param deadlineNanos when the client stops waiting, on the clock of {@code limit}; empty if unknown */
    Attempts(TurnOperation operation, int guesses, TimeLimit limit, OptionalLong deadlineNanos) {
        this.operation = operation;
        this.guesses = guesses;
        this.limit = limit;
        begunNanos = limit.clock().getAsLong();
        long leftNanos = deadlineNanos.isEmpty() ? Long.MAX_VALUE : deadlineNanos.getAsLong() - begunNanos;
        deadlineAfterNanos = leftNanos - Math.min(leftNanos / 10, MAX_COMMIT_NANOS);
    }

    /** Begins an attempt, and returns its limits. */
    MeteredRows.Allowance begin(boolean isWaiting) {
        // At most `guesses` attempts miss rows, as many miss locks, and one more miss makes the turn lock the table.
        Invariant.check(misses <= 2 * guesses + 1, "an operation is attempted %d times", misses + 1);
        attemptBegunNanos = limit.clock().getAsLong();
        var whole = allowance();
        return isWaiting || !Operations.hasScript(operation.operation())
                ? whole
                : new MeteredRows.Allowance(
                        whole.spentNanos(), Math.min(whole.maxNanos(), limit.nanos() / SLOW_SCRIPT_DIVISOR));
    }

    /** Records that an attempt has run out of time, and returns whether that was only the interruption of a slow script. */
    boolean onTimeout(boolean wasWaiting) {
        boolean isInterruption = !wasWaiting && Operations.hasScript(operation.operation());
        isSlowScript |= isInterruption;
        return isInterruption;
    }

    private MeteredRows.Allowance allowance() {
        long elapsed = elapsedNanos();
        long maxNanos = Math.min(deadlineAfterNanos, TimeLimit.MAX_SCRIPT_FACTOR * limit.nanos());
        return new MeteredRows.Allowance(elapsed - earnedNanos, maxNanos - elapsed);
    }

    /**
     * Records that an attempt was rolled back.
     *
     * @param isOfLock whether the attempt has missed a lock, and not only a row
     * @param earnedByAttempt see {@link MeteredRows#earnedNanos}
     */
    void onMiss(boolean isOfLock, long earnedByAttempt) {
        misses++;
        lockMisses += isOfLock ? 1 : 0;
        earnedNanos += Math.min(earnedByAttempt, limit.clock().getAsLong() - attemptBegunNanos);
        // A slow script locks the table at its first missed lock, because it would have no time to run again after
        // another.
        locksTable |= lockMisses > (isSlowScript ? 0 : guesses)
                || guessingNanosLeft() <= 0 && (lockMisses > 0 || Operations.hasScript(operation.operation()));
    }

    /** Whether the next attempt must wait for its missing rows. */
    boolean waitsForRows() {
        return isSlowScript || misses >= guesses || guessingNanosLeft() <= 0;
    }

    /**
     * The time limit of the next trial; not positive if no trial should run. It is half of {@link #guessingNanosLeft},
     * which leaves the other half for fetching rows. A short trial runs even if that time is used up, because one trial
     * may save hundreds of round trips.
     */
    long trialNanos() {
        return isSlowScript ? 0 : Math.max(guessingNanosLeft() / 2, nanosLeft(0) / SLOW_SCRIPT_DIVISOR);
    }

    /** Whether the next attempt needs the locks of all partitions. */
    boolean locksTable() {
        return locksTable;
    }

    /** The remaining time for trials, and for fetching rows in advance. */
    long guessingNanosLeft() {
        return Math.min(limit.nanos(), deadlineAfterNanos) / GUESSING_DIVISOR - elapsedNanos();
    }

    /** @param earnedByAttempt the time that the running attempt has earned; 0 between attempts */
    long nanosLeft(long earnedByAttempt) {
        return allowance().nanos(limit, earnedByAttempt);
    }

    boolean isPastDeadline() {
        return elapsedNanos() >= deadlineAfterNanos;
    }

    /** The rejection of an operation whose time is up. */
    Outcome timedOut(long earnedByAttempt) {
        if (isPastDeadline()) {
            return Rejected.outcome(
                    ErrorReason.DEADLINE_EXCEEDED,
                    "the deadline passed while the request ran across several partitions, and the request had no effect;"
                            + " try again with a longer deadline, or give its keys one hash tag");
        }
        return Rejected.outcome(
                ErrorReason.REQUEST_TOO_SLOW,
                "the request exceeded the time limit of " + limit.nanos() / 1_000_000
                        + " ms"
                        + (earnedByAttempt < limit.nanos() / 10 ? "" : " and the time that its changes had earned")
                        + ", and had no effect. Across partitions, fetching rows and rerunning a script for its"
                        + " undeclared keys count too; split the request, give its keys one hash tag, or raise"
                        + " aitta.limits.execution-time");
    }

    private long elapsedNanos() {
        return limit.clock().getAsLong() - begunNanos;
    }
}
