package io.aitta.client;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/**
 * Runs the application's callbacks: on the executor that it has chosen, or else on a pool that grows while callbacks
 * block. A cached thread pool would not do, because one message from a node can complete a thousand calls, and would
 * start as many threads. The pool is never shut down, because it must deliver the failures of calls after the client
 * has closed. Its threads exit when they are idle. Thread-safe.
 */
final class Callbacks implements Executor {
    private static final int MIN_THREADS = 2;
    private static final int MAX_THREADS = 1_000;
    /** If no callback has left the queue for this long, the pool gets another thread. */
    private static final long STALL_MILLIS = 10;

    private static final Executor AFTER_STALL =
            CompletableFuture.delayedExecutor(STALL_MILLIS, TimeUnit.MILLISECONDS, Runnable::run);

    /** Null if the application has chosen none. */
    private final @Nullable Executor chosen;

    private final ThreadPoolExecutor pool;
    private final AtomicBoolean isMonitoring = new AtomicBoolean();

    @SuppressWarnings("ErroneousThreadPoolConstructorChecker") // resize raises the core size
    Callbacks(@Nullable Executor chosen, ThreadFactory threads) {
        this.chosen = chosen;
        pool = new ThreadPoolExecutor(
                MIN_THREADS, MAX_THREADS, 5, TimeUnit.SECONDS, new LinkedBlockingQueue<>(), threads);
        pool.allowCoreThreadTimeOut(true);
    }

    @Override
    public void execute(Runnable callback) {
        if (chosen == null) {
            executeInPool(callback);
            return;
        }
        try {
            chosen.execute(callback);
        } catch (RejectedExecutionException fullOrShutDown) {
            executeInPool(callback); // otherwise a future would never complete
        }
    }

    private void executeInPool(Runnable callback) {
        pool.execute(callback);
        monitor();
    }

    private void monitor() {
        if (!isMonitoring.get() && isMonitoring.compareAndSet(false, true)) {
            Runnable oldest = pool.getQueue().peek();
            AFTER_STALL.execute(() -> resize(oldest));
        }
    }

    /** @param oldest the head of the queue {@link #STALL_MILLIS} ago; null if the queue was empty */
    private void resize(@Nullable Runnable oldest) {
        Runnable head = pool.getQueue().peek();
        int threads = pool.getCorePoolSize();
        if (head != null && head == oldest) {
            pool.setCorePoolSize(Math.min(MAX_THREADS, Math.max(threads, pool.getPoolSize()) + 1));
        } else if (head == null && threads > MIN_THREADS) {
            pool.setCorePoolSize(Math.max(MIN_THREADS, pool.getPoolSize()));
        }
        isMonitoring.set(false);
        if (!pool.getQueue().isEmpty()) {
            monitor();
        }
    }
}
