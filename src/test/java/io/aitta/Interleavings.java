package io.aitta;

import org.jetbrains.lincheck.Lincheck;

/**
 * Runs a small concurrent scenario under Lincheck's model checker, which chooses where the threads switch, the same way in every
 * run. The checker assumes sequential consistency, so it does not find a missing {@code volatile}.
 *
 * <p>Lincheck instruments the classes that it can reach from the scenario's class, and passes a known race if the scenario is a
 * lambda or a method reference. That is why this is an abstract class. A test class needs the tags {@code slow} and
 * {@code lincheck}.
 */
public abstract class Interleavings implements Runnable {
    private static final int SCHEDULES = 500;

    /** @throws AssertionError with the trace of a schedule in which {@link #run} fails */
    public final void check() {
        Lincheck.runConcurrentTest(SCHEDULES, this);
    }

    /** Runs each task on a thread of its own, and waits for both. */
    protected static void inParallel(Runnable first, Runnable second) {
        var one = new Thread(first);
        var other = new Thread(second);
        one.start();
        other.start();
        try {
            one.join();
            other.join();
        } catch (InterruptedException e) {
            throw new AssertionError(e);
        }
    }

    /** Replaces AssertJ, all of whose classes Lincheck would instrument. */
    protected static void require(boolean holds, String violation) {
        if (!holds) {
            throw new AssertionError(violation);
        }
    }
}
