package io.aitta.tools.backup;

import com.google.common.base.Throwables;
import io.aitta.client.AittaException;
import io.aitta.common.Backoff;
import io.aitta.common.Exceptions;
import io.aitta.tools.transfer.Failures;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** Runs each task of a {@link ContinuousBackup} in a thread of its own, and retries it for as long as that may help. */
final class TaskThreads {
    @FunctionalInterface
    interface Task {
        /** Returns whether the task should run again at once. */
        boolean run() throws IOException;
    }

    private final Consumer<String> notes;
    private final Runnable stopBackup;
    private final CountDownLatch stopped = new CountDownLatch(1);
    private final AtomicReference<@Nullable Throwable> fatal = new AtomicReference<>();

    /** @param stopBackup called when a task has failed for good */
    TaskThreads(Consumer<String> notes, Runnable stopBackup) {
        this.notes = notes;
        this.stopBackup = stopBackup;
    }

    void stop() {
        stopped.countDown();
    }

    boolean isStopped() {
        return stopped.getCount() == 0;
    }

    void throwIfFailed() {
        if (fatal.get() != null) {
            Throwables.throwIfUnchecked(fatal.get());
            throw new IllegalStateException(fatal.get());
        }
    }

    Thread start(String name, Duration interval, Duration maxRetryPause, Task task) {
        var thread = new Thread(() -> repeat(name, interval, maxRetryPause, task), "aitta-backup-follow");
        thread.setDaemon(true);
        thread.setUncaughtExceptionHandler((failed, failure) -> {
            fatal.compareAndSet(null, failure);
            stopBackup.run();
        });
        thread.start();
        return thread;
    }

    private void repeat(String name, Duration interval, Duration maxRetryPause, Task task) {
        var backoff = new Backoff(interval.toNanos(), maxRetryPause.toNanos());
        var warnings = new Throttle(notes);
        int failures = 0;
        long pauseNanos;
        do {
            long startNanos = System.nanoTime();
            try {
                pauseNanos = task.run() ? 0 : interval.toNanos() - (System.nanoTime() - startNanos);
                if (failures > 0) {
                    notes.accept(name + " works again");
                }
                failures = 0;
            } catch (IOException | RuntimeException e) {
                if (isStopped()) {
                    // Stopping interrupts this thread, and each library reports that with an exception of its own.
                    return;
                }
                if (!isTransient(e)) {
                    Throwables.throwIfUnchecked(e);
                    throw new BackupException(describe(e), e);
                }
                warnings.accept(name + " failed, and is retried: " + describe(e));
                pauseNanos = backoff.delay(failures++);
            }
        } while (pause(pauseNanos));
    }

    /** Whether retrying may help. Each pass begins with a new topology, so it may even cure a rejection. */
    private static boolean isTransient(Exception failure) {
        if (Failures.isDenial(failure)
                || failure instanceof BackupException.Mismatch
                || failure instanceof BackupException.Denied) {
            return false;
        }
        return failure instanceof AittaException
                || failure instanceof IOException
                || failure instanceof BackupException;
    }

    private static String describe(Exception failure) {
        if (failure instanceof AittaException ofCluster) {
            return ofCluster.messageWithReason();
        }
        return failure instanceof BackupException ? Exceptions.messageOf(failure) : failure.toString();
    }

    /** Returns false if the backup was stopped. */
    boolean pause(long nanos) {
        try {
            return !stopped.await(nanos, TimeUnit.NANOSECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        }
    }
}
