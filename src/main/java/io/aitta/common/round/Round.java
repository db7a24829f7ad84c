package io.aitta.common.round;

import java.util.ArrayList;
import java.util.List;
import java.util.function.BooleanSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A unit of work during which a thread defers waking other threads. A thread woken for the first result would take the
 * CPU, handle that one result and go back to sleep. Woken at the end of the round, it handles all results as a batch:
 * one disk write, one message per node, one response per client.
 *
 * <p>Code in a round must not wait for the result of an action that it has deferred to the end of the round.
 */
public final class Round {
    private static final Logger LOG = LoggerFactory.getLogger(Round.class);

    /** Null while the thread is not in a round. */
    private static final ThreadLocal<Round> CURRENT = new ThreadLocal<>();

    private final BooleanSupplier isLastTask;
    private final List<Runnable> actions = new ArrayList<>();

    private Round(BooleanSupplier isLastTask) {
        this.isLastTask = isLastTask;
    }

    /**
     * Runs work as a round, or as a part of the round that this thread is in. The round also ends if the work throws.
     */
    public static void run(Runnable work) {
        run(work, () -> false);
    }

    /** @param isLastTask tells whether the round has no work after its current task */
    static void run(Runnable work, BooleanSupplier isLastTask) {
        if (CURRENT.get() != null) {
            work.run();
            return;
        }
        var round = new Round(isLastTask);
        CURRENT.set(round);
        try {
            work.run();
        } finally {
            round.end();
        }
    }

    /**
     * Runs the deferred actions now if the current task is the last of its round. Nothing is left to batch with them,
     * and the threads that they wake can work in parallel with the slow step that the caller is about to take.
     */
    public static void beforeSlowStep() {
        var round = CURRENT.get();
        if (round != null && round.isLastTask.getAsBoolean()) {
            round.end();
            CURRENT.set(round);
        }
    }

    private void end() {
        CURRENT.set(null);
        actions.forEach(Round::perform);
        actions.clear();
    }

    /**
     * Runs an action at the end of this thread's round, or immediately if the thread is not in a round.
     *
     * @param action must not block. If the same object is given several times in a round, it runs once
     */
    public static void atEnd(Runnable action) {
        var round = CURRENT.get();
        if (round == null) {
            action.run();
        } else if (!round.actions.contains(action)) {
            round.actions.add(action);
        }
    }

    private static void perform(Runnable action) {
        try {
            action.run();
        } catch (RuntimeException e) {
            // Keep going, or the threads that the remaining actions wake would sleep forever.
            LOG.error("An action at the end of a round has failed", e);
        }
    }
}
