package io.aitta.common.round;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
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
    private static final ThreadLocal<@Nullable Round> CURRENT = new ThreadLocal<>();

    private final BooleanSupplier isLastTask;

    /** The actions to run at the end of the round. Null after {@link #stopDeferring}. */
    @GuardedBy("this")
    private @Nullable List<Runnable> actions = new ArrayList<>(0);

    /** The first handoff among the actions, which is kept apart because it runs last. */
    @GuardedBy("this")
    private @Nullable Handoff handoff;

    /** @param isLastTask tells whether the round has no work after its current task */
    Round(BooleanSupplier isLastTask) {
        this.isLastTask = isLastTask;
    }

    /**
     * Runs work as a round, or as a part of the round that this thread is in. The round also ends if the work throws.
     */
    public static void run(Runnable work) {
        if (CURRENT.get() != null) {
            work.run();
        } else {
            new Round(() -> false).perform(work);
        }
    }

    /** Runs work as this round. The thread must not be in another one. */
    void perform(Runnable work) {
        CURRENT.set(this);
        try {
            work.run();
        } finally {
            end();
        }
    }

    /** Like {@link #perform}, but leaves the round's handoff to the caller. Returns null if there is none. */
    @Nullable
    Handoff performUntilHandoff(Runnable work) {
        CURRENT.set(this);
        try {
            work.run();
            runActions();
            return takeHandoff();
        } finally {
            end();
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
        runActions();
        var last = takeHandoff();
        if (last != null) {
            attempt(last);
        }
    }

    private synchronized @Nullable Handoff takeHandoff() {
        var taken = handoff;
        handoff = null;
        return taken;
    }

    /** Removes a deferred action, if the round has it. */
    synchronized void cancel(Runnable action) {
        if (actions != null) {
            actions.remove(action);
        }
    }

    private void runActions() {
        CURRENT.set(null);
        // Remove one action at a time, so that another thread can take over the remaining actions if one is slow.
        for (Runnable action; (action = nextAction()) != null; ) {
            attempt(action);
        }
    }

    private synchronized @Nullable Runnable nextAction() {
        return actions == null || actions.isEmpty() ? null : actions.remove(0);
    }

    /**
     * Makes the actions that this round gets from now on run immediately. Called, by any thread, when the round's own
     * thread is stuck in a slow task.
     *
     * @return a task that runs the actions that were deferred so far; empty if there are none
     */
    synchronized Optional<Runnable> stopDeferring() {
        if (actions != null && handoff != null) {
            actions.add(handoff);
            handoff = null;
        }
        var deferred = Optional.ofNullable(actions).filter(some -> !some.isEmpty());
        actions = null;
        return deferred.map(all -> () -> all.forEach(Round::attempt));
    }

    /**
     * Runs an action at the end of this thread's round, or immediately if the thread is not in a round.
     *
     * @param action must not block, and may run on another thread. If the same object is given several times in a round,
     *     it runs once
     */
    public static void atEnd(Runnable action) {
        var round = CURRENT.get();
        if (round == null || !round.defer(action)) {
            action.run();
        }
    }

    private synchronized boolean defer(Runnable action) {
        if (actions == null) {
            return false;
        }
        if (handoff == null && action instanceof Handoff first) {
            handoff = first;
        } else if (!action.equals(handoff) && !actions.contains(action)) {
            actions.add(action);
        }
        return true;
    }

    private static void attempt(Runnable action) {
        try {
            action.run();
        } catch (RuntimeException e) {
            // Keep going, or the threads that the remaining actions wake would sleep forever.
            LOG.error("An action at the end of a round has failed", e);
        }
    }
}
