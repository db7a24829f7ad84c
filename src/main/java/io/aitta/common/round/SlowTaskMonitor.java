package io.aitta.common.round;

import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;

/**
 * Lets each busy {@link RoundExecutor} look for slow tasks. Waking up costs far more than a check, so one thread serves
 * all executors of the process. The thread sleeps while all executors are idle, and then soon exits. Thread-safe.
 */
final class SlowTaskMonitor {

    private static final long INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(2);

    /** Longer than the intervals of an idle node's timers, but short, because a closed node must leave no thread behind. */
    private static final long KEEP_ALIVE_SECONDS = 2;

    private static final Executor THREAD =
            new ThreadPoolExecutor(0, 1, KEEP_ALIVE_SECONDS, TimeUnit.SECONDS, new LinkedBlockingQueue<>(), work -> {
                var thread = new Thread(work, "aitta-slow-task-monitor");
                thread.setDaemon(true);
                return thread;
            });

    private static final Queue<BooleanSupplier> CHECKS = new ConcurrentLinkedQueue<>();

    /** The number of {@link #CHECKS}. The call that raises it from 0 starts the thread. */
    private static final AtomicInteger COUNT = new AtomicInteger();

    private SlowTaskMonitor() {}

    /** Repeats a check, which must neither block nor throw, until the check returns false. */
    static void repeat(BooleanSupplier check) {
        if (COUNT.getAndIncrement() == 0) {
            THREAD.execute(SlowTaskMonitor::run);
        }
        CHECKS.add(check);
    }

    private static void run() {
        int ended;
        do {
            LockSupport.parkNanos(INTERVAL_NANOS);
            ended = 0;
            for (var checks = CHECKS.iterator(); checks.hasNext(); ) {
                if (!checks.next().getAsBoolean()) {
                    checks.remove();
                    ended++;
                }
            }
        } while (COUNT.addAndGet(-ended) > 0);
    }
}
