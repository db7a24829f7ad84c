package io.aitta.redis.search.service;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/** Runs a task on a shared pool whenever it is asked to, but never twice at once. Requests are merged. Thread-safe. */
final class SerialTask {

    private final ScheduledExecutorService threads;
    private final Runnable task;

    @GuardedBy("this")
    private boolean isRunning;

    /** Whether a run is wanted that has not begun yet, and when. */
    @GuardedBy("this")
    private boolean isWanted;

    @GuardedBy("this")
    private long wantedNanos;

    /** The wanted run; null if there is none, or if it is scheduled only when the current run ends. */
    @GuardedBy("this")
    private @Nullable Future<?> scheduled;

    /** @param threads must discard tasks after its shutdown, and not throw */
    SerialTask(ScheduledExecutorService threads, Runnable task) {
        this.threads = threads;
        this.task = task;
    }

    /** Makes a run begin after this call, and within the delay if a thread is free. */
    synchronized void runWithin(Duration delay) {
        long atNanos = System.nanoTime() + delay.toNanos();
        if (!isWanted || atNanos - wantedNanos < 0) {
            isWanted = true;
            wantedNanos = atNanos;
            schedule();
        }
    }

    @GuardedBy("this")
    private void schedule() {
        if (isWanted && !isRunning) {
            if (scheduled != null) {
                scheduled.cancel(false);
            }
            scheduled = threads.schedule(this::run, wantedNanos - System.nanoTime(), TimeUnit.NANOSECONDS);
        }
    }

    private void run() {
        synchronized (this) {
            // A run may have begun just before it was canceled.
            if (isRunning || !isWanted) {
                return;
            }
            isRunning = true;
            isWanted = false;
            scheduled = null;
        }
        try {
            task.run();
        } finally {
            synchronized (this) {
                isRunning = false;
                schedule();
            }
        }
    }
}
