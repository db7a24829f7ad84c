package io.aitta.common.round;

import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.LongUnaryOperator;

/**
 * Lets each busy {@link RoundExecutor} look for slow tasks. Waking up costs far more than a check, so one thread serves
 * all executors of the process, and sleeps until the first moment at which a task can have become slow: for the whole
 * {@link #SLOW_NANOS} if no task is running. It does not wake while all executors are idle, and then soon exits.
 * Thread-safe.
 */
final class SlowTaskMonitor {

    /** A task is slow when it has run for this long. */
    static final long SLOW_NANOS = TimeUnit.MILLISECONDS.toNanos(5);

    /** What a check returns if it need not be repeated. */
    static final long DONE = Long.MAX_VALUE;

    /** Longer than the intervals of an idle node's timers, but short, because a closed node must leave no thread behind. */
    private static final long KEEP_ALIVE_SECONDS = 2;

    private static final Executor THREAD =
            new ThreadPoolExecutor(0, 1, KEEP_ALIVE_SECONDS, TimeUnit.SECONDS, new LinkedBlockingQueue<>(), work -> {
                var thread = new Thread(work, "aitta-slow-task-monitor");
                thread.setDaemon(true);
                return thread;
            });

    private static final Queue<LongUnaryOperator> CHECKS = new ConcurrentLinkedQueue<>();

    /** The number of {@link #CHECKS}. The call that raises it from 0 starts the thread. */
    private static final AtomicInteger COUNT = new AtomicInteger();

    private SlowTaskMonitor() {}

    /**
     * Repeats a check, first within {@link #SLOW_NANOS}.
     *
     * @param check gets the time, and returns the nanoseconds until it is due again, or {@link #DONE}. It must neither
     *     block nor throw
     */
    static void repeat(LongUnaryOperator check) {
        if (COUNT.getAndIncrement() == 0) {
            THREAD.execute(SlowTaskMonitor::run);
        }
        CHECKS.add(check);
    }

    private static void run() {
        long sleepNanos = SLOW_NANOS;
        int ended;
        do {
            LockSupport.parkNanos(sleepNanos);
            long now = System.nanoTime();
            sleepNanos = SLOW_NANOS;
            ended = 0;
            for (var checks = CHECKS.iterator(); checks.hasNext(); ) {
                long dueInNanos = checks.next().applyAsLong(now);
                sleepNanos = Math.min(sleepNanos, dueInNanos);
                if (dueInNanos == DONE) {
                    checks.remove();
                    ended++;
                }
            }
        } while (COUNT.addAndGet(-ended) > 0);
    }
}
