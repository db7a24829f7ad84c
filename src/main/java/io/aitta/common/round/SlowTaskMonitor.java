package io.aitta.common.round;

import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;

/**
 * Lets each busy {@link RoundExecutor} look for slow tasks. Waking up costs far more than a check, so one thread serves
 * all executors of the process. The thread sleeps while all executors are idle, and exits after a minute. Thread-safe.
 */
final class SlowTaskMonitor {

    private static final long INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(2);

    private static final Executor THREAD = Executors.newCachedThreadPool(work -> {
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
