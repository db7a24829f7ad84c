package io.aitta.partition.replica.cold;

import com.google.common.util.concurrent.ThreadFactoryBuilder;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.ArrayDeque;
import java.util.concurrent.Executor;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * The threads that wait for the disk on behalf of all partitions. Each has one read in flight, so their number is the
 * node's budget of disk reads. Threads live only while there is work, so the pool needs no shutdown. Thread-safe.
 *
 * <p>Requests go first. Background work gets at most half of the threads, so that a request finds a free thread soon.
 * Background work is guaranteed a sixteenth of the threads, so that it cannot starve.
 */
public final class IoThreads {
    public enum Priority {
        /** Work that a client is waiting for. */
        REQUEST,

        /** Scans, and the removal of expired keys. */
        BACKGROUND
    }

    private static final long KEEP_ALIVE_SECONDS = 10;

    private final int limit;
    private final int guaranteedToBackground;
    private final int maxForBackground;

    /** The pool is unbounded, and only serves to reuse threads. {@link #running} enforces the limit. */
    private final Executor pool = new ThreadPoolExecutor(
            0,
            Integer.MAX_VALUE,
            KEEP_ALIVE_SECONDS,
            TimeUnit.SECONDS,
            new SynchronousQueue<>(),
            new ThreadFactoryBuilder()
                    .setNameFormat("aitta-store-io-%d")
                    .setDaemon(true)
                    .build());

    private record Task(Priority priority, Runnable work) {}

    @GuardedBy("this")
    private final ArrayDeque<Task> requests = new ArrayDeque<>();

    @GuardedBy("this")
    private final ArrayDeque<Task> background = new ArrayDeque<>();

    @GuardedBy("this")
    private int running;

    @GuardedBy("this")
    private int runningInBackground;

    /** @param limit the maximum number of threads; at least 1 */
    IoThreads(int limit) {
        this.limit = limit;
        guaranteedToBackground = Math.max(1, limit / 16);
        maxForBackground = Math.max(1, limit / 2);
    }

    /** Never blocks or rejects: the callers limit how much they submit. */
    void execute(Priority priority, Runnable work) {
        Task first;
        synchronized (this) {
            (priority == Priority.REQUEST ? requests : background).add(new Task(priority, work));
            first = next();
        }
        start(first);
    }

    private void start(@Nullable Task firstOrNull) {
        if (firstOrNull != null) {
            pool.execute(() -> work(firstOrNull));
        }
    }

    private void work(@Nullable Task first) {
        var task = first;
        try {
            while (task != null) {
                task.work().run();
                task = nextAfter(task);
            }
        } finally {
            if (task != null) {
                // The task has thrown, which ends this thread.
                start(nextAfter(task));
            }
        }
    }

    private synchronized @Nullable Task nextAfter(Task ended) {
        running--;
        runningInBackground -= ended.priority() == Priority.BACKGROUND ? 1 : 0;
        return next();
    }

    /** Dequeues the next task, and counts it as running. Returns null if no task may start now. */
    @GuardedBy("this")
    private @Nullable Task next() {
        if (running == limit) {
            return null;
        }
        int backgroundShare = requests.isEmpty() ? maxForBackground : guaranteedToBackground;
        boolean isBackground = !background.isEmpty() && runningInBackground < backgroundShare;
        var task = (isBackground ? background : requests).poll();
        running += task == null ? 0 : 1;
        runningInBackground += isBackground ? 1 : 0;
        return task;
    }

    public int limit() {
        return limit;
    }

    /** The number of threads that are working. */
    public synchronized int running() {
        return running;
    }

    /** The number of tasks that wait for a thread. */
    public synchronized int waiting() {
        return requests.size() + background.size();
    }
}
