package io.aitta.common.round;

import java.util.ArrayList;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A unit of work of one thread, during which it wakes no other thread. A thread that is woken for the first result
 * takes the CPU, handles this one result, and sleeps again. If it is woken at the end of the round, it finds all
 * results together: one write to the disk, one message to each node, one response to each client.
 *
 * <p>Code in a round must not wait for the result of an action that it has deferred to the end of the round.
 */
public final class Round {
    private static final Logger LOG = LoggerFactory.getLogger(Round.class);

    /** The actions for the end of the thread's round; null while the thread is not in a round. */
    private static final ThreadLocal<List<Runnable>> ACTIONS = new ThreadLocal<>();

    private Round() {}

    /**
     * Runs work as a round, or as a part of the round that this thread is in. The round also ends if the work throws.
     */
    public static void run(Runnable work) {
        if (ACTIONS.get() != null) {
            work.run();
            return;
        }
        var actions = new ArrayList<Runnable>();
        ACTIONS.set(actions);
        try {
            work.run();
        } finally {
            ACTIONS.set(null);
            actions.forEach(Round::perform);
        }
    }

    /**
     * Runs an action at the end of this thread's round, or immediately if the thread is not in a round.
     *
     * @param action must not block. If the same object is given several times in a round, it runs once
     */
    public static void atEnd(Runnable action) {
        var actions = ACTIONS.get();
        if (actions == null) {
            action.run();
        } else if (!actions.contains(action)) {
            actions.add(action);
        }
    }

    private static void perform(Runnable action) {
        try {
            action.run();
        } catch (RuntimeException e) {
            // The other actions must still run, because their threads would sleep forever.
            LOG.error("An action at the end of a round has failed", e);
        }
    }
}
