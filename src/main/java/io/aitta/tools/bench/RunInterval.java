package io.aitta.tools.bench;

import java.util.concurrent.atomic.LongAdder;

/** The time span of a run, by {@link System#nanoTime}. Operations that are due before {@code measured} are warm-up. */
final class RunInterval {
    private final long begin;
    private final long measured;
    private final LatencyStats warmUp;
    private final LatencyStats stats;
    private final LongAdder served = new LongAdder();
    private volatile long end;

    RunInterval(long begin, long measured, long end, LatencyStats warmUp, LatencyStats stats) {
        this.begin = begin;
        this.measured = measured;
        this.end = end;
        this.warmUp = warmUp;
        this.stats = stats;
    }

    long begin() {
        return begin;
    }

    long measured() {
        return measured;
    }

    void succeededAt(long now) {
        if (!isWarmUp(now) && !isOver(now)) {
            served.increment();
        }
    }

    /** The number of operations that have succeeded in the measured time, whenever they were due. */
    long served() {
        return served.sum();
    }

    /** Stops the run early: no operation starts after this time. */
    void stop(long now) {
        end = now;
    }

    boolean isOver(long now) {
        return now - end >= 0;
    }

    /** Returns the statistics for operations that were due at this time. */
    LatencyStats statsAt(long due) {
        return isWarmUp(due) ? warmUp : stats;
    }

    boolean isWarmUp(long due) {
        return due - measured < 0;
    }
}
