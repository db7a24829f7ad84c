package io.aitta.common.round;

/**
 * An action for {@link Round#atEnd} that passes blocking work to another thread. A worker of a {@link RoundExecutor}
 * that has run out of tasks does the work itself, which saves two context switches: to the other thread, and back with
 * the result. Exactly one of the two methods is called.
 */
public interface Handoff extends Runnable {
    /** Wakes the thread that does the work. */
    @Override
    void run();

    /** Does the work on the calling thread. May block, because no task waits for that thread. */
    void runHere();
}
