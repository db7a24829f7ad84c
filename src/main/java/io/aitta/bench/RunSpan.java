package io.aitta.bench;

/** The time span of a run, by {@link System#nanoTime}. Operations that are due before {@code measured} are warm-up. */
final class RunSpan {
    private final long begin;
    private final long measured;
    private final Tally warmUp;
    private final Tally tally;
    private volatile long end;

    RunSpan(long begin, long measured, long end, Tally warmUp, Tally tally) {
        this.begin = begin;
        this.measured = measured;
        this.end = end;
        this.warmUp = warmUp;
        this.tally = tally;
    }

    long begin() {
        return begin;
    }

    /** Ends the run early: no operation begins after this time. */
    void stop(long now) {
        end = now;
    }

    boolean isOver(long now) {
        return now - end >= 0;
    }

    /** Returns the tally for operations that were due at this time. */
    Tally tallyOf(long due) {
        return isWarmUp(due) ? warmUp : tally;
    }

    boolean isWarmUp(long due) {
        return due - measured < 0;
    }
}
