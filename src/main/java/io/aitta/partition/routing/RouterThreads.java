package io.aitta.partition.routing;

import com.google.common.util.concurrent.MoreExecutors;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.host.CriticalActors;
import java.time.Duration;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import scala.concurrent.ExecutionContextExecutor;

/**
 * Runs the router's tasks and its one timer. They use the replicas' dispatcher, so a write completes in the round that has committed
 * it, and a simulator controls their order. Thread-safe, and never blocks.
 */
final class RouterThreads {
    private static final Logger LOG = LoggerFactory.getLogger(RouterThreads.class);
    private static final Duration SWEEP_DELAY = Duration.ofMillis(50);

    private final ActorSystem<?> system;
    private final ExecutionContextExecutor dispatcher;
    private final Executor sequential;
    private final Runnable sweep;

    /** Whether a sweep is scheduled and has not begun yet. An idle node has no timer. */
    private final AtomicBoolean isSweepScheduled = new AtomicBoolean();

    RouterThreads(ActorSystem<?> system, Runnable sweep) {
        this.system = system;
        this.dispatcher = system.dispatchers().lookup(DispatcherSelector.fromConfig(Replica.DISPATCHER));
        this.sequential = MoreExecutors.newSequentialExecutor(dispatcher);
        this.sweep = sweep;
    }

    /** Runs a task concurrently with all others, in no particular order. */
    void execute(Runnable task) {
        submit(dispatcher, task);
    }

    /** Runs a task that visits all waiting requests. Such tasks run one at a time, so they occupy at most one thread. */
    void executeBetweenSweeps(Runnable task) {
        submit(sequential, task);
    }

    /** Completes a bulk read. Its caller may take long to process a page, which must not delay the replicas. */
    void executeBulk(Runnable task) {
        submit(system.executionContext(), task);
    }

    /** Must be called after work was added that has a deadline or may need a retry. */
    void sweepSoon() {
        if (!isSweepScheduled.get() && isSweepScheduled.compareAndSet(false, true)) {
            try {
                system.scheduler().scheduleOnce(SWEEP_DELAY, () -> executeBetweenSweeps(this::beginSweep), dispatcher);
            } catch (IllegalStateException terminated) {
                LOG.debug("No sweep is scheduled, because the node has stopped", terminated);
            }
        }
    }

    private void beginSweep() {
        // Clear the flag first, so that work which is added during this sweep schedules the next one.
        isSweepScheduled.set(false);
        sweep.run();
    }

    /** Drops the task if the node has stopped, so that retries end. */
    private void submit(Executor executor, Runnable task) {
        if (system.whenTerminated().isCompleted()) {
            return;
        }
        executor.execute(() -> {
            try {
                task.run();
            } catch (RuntimeException | Error bug) {
                // The task may have taken a batch, whose lane would now wait forever.
                CriticalActors.fail(system, "partition-router");
                throw bug;
            }
        });
    }
}
