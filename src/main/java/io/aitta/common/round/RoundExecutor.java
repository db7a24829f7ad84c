package io.aitta.common.round;

import static io.aitta.common.round.SlowTaskMonitor.SLOW_NANOS;
import static java.util.Objects.requireNonNull;

import com.typesafe.config.Config;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import org.apache.pekko.dispatch.DispatcherPrerequisites;
import org.apache.pekko.dispatch.ExecutorServiceConfigurator;
import org.apache.pekko.dispatch.ExecutorServiceFactory;
import org.apache.pekko.dispatch.MonitorableThreadFactory;
import org.jspecify.annotations.Nullable;

/**
 * A thread pool that works in {@link Round rounds}. A worker runs the waiting tasks in order, and the tasks that these
 * create, until none is left. So a round grows with the traffic, and a lone task is not delayed.
 *
 * <p>Few workers make large batches, but a slow task must not hold up the others. So the {@link SlowTaskMonitor}
 * <em>detaches</em> a
 * worker that has been in one task for some milliseconds, as Go's scheduler does: other threads take over the queue and
 * the round's deferred actions, and the detached worker exits when its task is done.
 *
 * <p>A worker that has run out of tasks gives up its place, and then performs the {@link Handoff} of its last round. So
 * one thread evaluates, fsyncs and applies a lone write, and another thread takes the tasks that arrive meanwhile.
 *
 * <p>With a {@link Poller}, the executor is an event loop: its one worker polls for I/O between rounds, and the thread
 * that replaces a detached worker takes over the polling too. Thread-safe.
 */
public final class RoundExecutor extends ThreadPoolExecutor {
    /** A round starts no more tasks after this long, which bounds the delay of disk writes and outgoing messages. */
    private static final long MAX_ROUND_NANOS = TimeUnit.MILLISECONDS.toNanos(5);

    /**
     * How long an idle thread is kept. Longer than the intervals of an idle node's timers, so that they reuse threads.
     */
    private static final long KEEP_ALIVE_SECONDS = 60;

    /**
     * How many detached threads there may be for each worker. A slow partition occupies one thread, so this many
     * partitions for each worker can be slow without delaying the others.
     */
    private static final int DETACHED_PER_WORKER = 64;

    /** The I/O of an event loop. */
    public interface Poller {
        /**
         * Handles the I/O that is ready, and submits tasks for all work that may be slow. Calls never overlap, but
         * successive calls may come from different threads.
         *
         * @param mayBlock tells whether the call may wait for I/O. When it turns false, {@link #wakeUp} is called
         */
        void poll(BooleanSupplier mayBlock);

        /** Ends the wait of a {@link #poll} in progress. Any thread may call it. */
        void wakeUp();
    }

    /** Null unless this executor is an event loop. */
    private final @Nullable Poller poller;

    private final int maxWorkers;
    private final int maxDetached;
    private final Queue<Runnable> tasks = new ConcurrentLinkedQueue<>();

    /**
     * The workers that are running and not detached. The thread that removes a worker from this set also decrements
     * {@link #working}. The exception is polling: a worker leaves the set while it polls, so that it cannot be detached
     * then, but still counts as working.
     */
    private final Set<Worker> workers = ConcurrentHashMap.newKeySet();

    /** The number of {@link #workers}, including those that were asked to start. */
    private final AtomicInteger working = new AtomicInteger();

    private final AtomicInteger detached = new AtomicInteger();
    private final AtomicBoolean isMonitoring = new AtomicBoolean();

    /** Whether more work has begun since the monitor's last check. */
    private volatile boolean hasNewWork;

    private final Runnable wake = this::wake;
    private final Runnable work = this::work;
    private final BooleanSupplier hasNoTasks = tasks::isEmpty;

    /**
     * @param maxDetached the most detached workers. Beyond that, a slow task keeps its worker, and queued tasks wait
     */
    public RoundExecutor(int maxWorkers, int maxDetached, ThreadFactory factory) {
        this(maxWorkers, maxDetached, factory, null);
    }

    private RoundExecutor(int maxWorkers, int maxDetached, ThreadFactory factory, @Nullable Poller poller) {
        // The fields working and detached limit the number of threads. The superclass only serves to reuse threads.
        super(
                0,
                Integer.MAX_VALUE,
                KEEP_ALIVE_SECONDS,
                TimeUnit.SECONDS,
                new SynchronousQueue<>(),
                factory,
                new DiscardPolicy());
        this.maxWorkers = maxWorkers;
        this.maxDetached = maxDetached;
        this.poller = poller;
    }

    /** Creates an event loop. It starts with its first task, and polls until the poller calls {@link #shutdown}. */
    public static RoundExecutor eventLoop(Poller poller, ThreadFactory factory) {
        return new RoundExecutor(1, DETACHED_PER_WORKER, factory, poller);
    }

    /** If the caller is in a round, waking a worker is deferred until the round ends. */
    @Override
    public void execute(Runnable task) {
        if (isShutdown()) {
            throw new RejectedExecutionException("the dispatcher has been shut down");
        }
        tasks.add(task);
        Round.atEnd(wake);
    }

    /** Wakes one more worker, if there is a task for it. */
    private void wake() {
        if (takePlace()) {
            super.execute(work);
        } else if (poller != null && !tasks.isEmpty()) {
            poller.wakeUp();
        }
    }

    /** Counts one more worker as {@link #working}, if a place is free and there is a task for that worker. */
    private boolean takePlace() {
        for (int now = working.get(); now < maxWorkers && (!tasks.isEmpty() || needsPolling()); now = working.get()) {
            if (working.compareAndSet(now, now + 1)) {
                startMonitor();
                return true;
            }
        }
        return false;
    }

    /** Runs on a thread for which a place was taken. */
    private void work() {
        do {
            var handoff = new Worker().run();
            if (handoff == null) {
                return;
            }
            var round = new Round(() -> false);
            round.perform(() -> {
                handoff.runHere();
                // This thread takes the resulting tasks itself.
                round.cancel(wake);
            });
        } while (takePlace());
    }

    private boolean needsPolling() {
        return poller != null && !isShutdown();
    }

    /** Whether a worker may be in a task. */
    private boolean isBusy() {
        return poller == null ? working.get() > 0 : !workers.isEmpty();
    }

    private void startMonitor() {
        if (!isMonitoring.get() && isMonitoring.compareAndSet(false, true)) {
            SlowTaskMonitor.repeat(this::check);
        } else if (!hasNewWork) {
            hasNewWork = true;
        }
    }

    /**
     * Detaches slow workers, and returns when the monitor must check again. The checks continue through the short
     * gaps of steady traffic, because restarting them costs a wake-up. They end otherwise, so that an idle node sleeps.
     */
    private long check(long nowNanos) {
        long dueInNanos = SLOW_NANOS;
        try {
            for (var worker : workers) {
                long leftNanos = worker.taskBeganNanos + SLOW_NANOS - nowNanos;
                if (leftNanos > 0) {
                    dueInNanos = Math.min(dueInNanos, leftNanos);
                } else {
                    worker.detach();
                }
            }
        } catch (RuntimeException | Error failure) {
            // No thread could be started, so a place is lost. The handler of Pekko's threads stops the actor system.
            var own = getThreadFactory().newThread(work);
            own.getUncaughtExceptionHandler().uncaughtException(own, failure);
        }
        if (hasNewWork) {
            hasNewWork = false;
            return dueInNanos;
        }
        isMonitoring.set(false);
        return isBusy() && !isShutdown() && isMonitoring.compareAndSet(false, true) ? dueInNanos : SlowTaskMonitor.DONE;
    }

    private final class Worker {
        @SuppressWarnings("NullAway.Init") // Set by run(), before the monitor can see this worker.
        private volatile Round round;

        private volatile long taskBeganNanos;
        private volatile boolean isDetached;

        /** Works until no task is left, and frees its place. Returns the handoff that the caller must perform, if any. */
        @Nullable
        Handoff run() {
            nextRound();
            workers.add(this);
            try {
                while (takesTasks() && (needsPolling() ? pollForTasks() : !tasks.isEmpty())) {
                    var handoff = round.performUntilHandoff(this::runTasks);
                    if (handoff != null) {
                        if (poller == null && tasks.isEmpty()) {
                            return handoff;
                        }
                        handoff.run();
                    }
                    nextRound();
                }
                return null;
            } finally {
                (workers.remove(this) ? working : detached).decrementAndGet();
                // A task may have arrived while all workers counted as working.
                wake();
            }
        }

        /** Polls at least once, and until there is a task. Returns false if this worker was detached just before. */
        private boolean pollForTasks() {
            if (!workers.remove(this)) {
                return false;
            }
            try {
                do {
                    requireNonNull(poller).poll(hasNoTasks);
                } while (tasks.isEmpty() && needsPolling());
            } finally {
                nextRound();
                workers.add(this);
            }
            startMonitor();
            return true;
        }

        private void nextRound() {
            taskBeganNanos = System.nanoTime();
            round = new Round(hasNoTasks);
        }

        /**
         * A detached worker takes no more tasks, except after shutdown, when no thread can be started to replace it.
         */
        private boolean takesTasks() {
            return !isDetached || isShutdown();
        }

        private void runTasks() {
            long end = taskBeganNanos + MAX_ROUND_NANOS;
            Runnable task;
            while (taskBeganNanos - end < 0 && takesTasks() && (task = tasks.poll()) != null) {
                // This task may be slow, so wake another worker for the next one.
                wake();
                task.run();
                taskBeganNanos = System.nanoTime();
            }
        }

        /** Called by the monitor when the current task is slow. */
        void detach() {
            // Do this even if no more workers may be detached: the round's earlier tasks are complete, and their
            // deferred actions must not wait for the slow task.
            round.stopDeferring().ifPresent(RoundExecutor.super::execute);
            if (detached.get() < maxDetached && workers.remove(this)) {
                isDetached = true;
                detached.incrementAndGet();
                working.decrementAndGet();
                wake();
            }
        }
    }

    /**
     * Creates the executor of a Pekko dispatcher. The number of workers is the number of processors times the
     * dispatcher's setting {@code threads.factor}, rounded up, within {@code threads.min} and {@code threads.max}.
     */
    public static final class Configurator extends ExecutorServiceConfigurator {
        private final int threads;

        public Configurator(Config config, DispatcherPrerequisites prerequisites) {
            super(config, prerequisites);
            threads = threads(config);
        }

        /** The number of workers for a dispatcher with this configuration. */
        public static int threads(Config config) {
            int scaled =
                    (int) Math.ceil(Runtime.getRuntime().availableProcessors() * config.getDouble("threads.factor"));
            return Math.min(Math.max(scaled, config.getInt("threads.min")), config.getInt("threads.max"));
        }

        @Override
        public ExecutorServiceFactory createExecutorServiceFactory(String dispatcher, ThreadFactory factory) {
            var named = factory instanceof MonitorableThreadFactory pekko
                    ? pekko.withName(pekko.name() + "-" + dispatcher)
                    : factory;
            return () -> new RoundExecutor(threads, DETACHED_PER_WORKER * threads, named);
        }
    }
}
