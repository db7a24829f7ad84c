package io.aitta.storage.journal;

import io.aitta.storage.rocksdb.Corruption;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A few threads that read from the journal, so that no dispatcher waits for the disk. Futures complete on these
 * threads, so their callbacks must not block. The threads must never be interrupted, because that would close the file.
 */
final class JournalReaders implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(JournalReaders.class);
    private static final int CLOSE_SECONDS = 10;
    private static final int THREADS = 2;
    private static final int MAX_QUEUED = 10_000;

    private final Corruption corruption;
    private final ThreadPoolExecutor threads;

    JournalReaders(Corruption corruption) {
        this.corruption = corruption;
        AtomicInteger count = new AtomicInteger();
        this.threads = new ThreadPoolExecutor(
                THREADS,
                THREADS,
                30,
                TimeUnit.SECONDS,
                new ArrayBlockingQueue<>(MAX_QUEUED),
                task -> new Thread(task, "aitta-journal-reader-" + count.incrementAndGet()));
        this.threads.allowCoreThreadTimeOut(true);
    }

    /**
     * Runs a read on one of the threads. The future fails immediately if the queue is full or the journal is closed.
     */
    <T> CompletableFuture<T> submit(Callable<T> read) {
        CompletableFuture<T> future = new CompletableFuture<>();
        try {
            threads.execute(() -> complete(future, read));
        } catch (RejectedExecutionException e) {
            future.completeExceptionally(new JournalException(
                    threads.isShutdown() ? "the journal is closed" : "the journal has " + MAX_QUEUED + " reads waiting",
                    e));
        }
        return future;
    }

    private <T> void complete(CompletableFuture<T> future, Callable<T> read) {
        try {
            future.complete(read.call());
        } catch (Exception | Error e) {
            // Report Errors to the caller too, or the replica would wait for its binlog forever.
            corruption.check("the journal", e);
            future.completeExceptionally(new JournalException("reading from the journal failed: " + e.getMessage(), e));
        }
    }

    @Override
    public void close() {
        threads.shutdown();
        try {
            if (!threads.awaitTermination(CLOSE_SECONDS, TimeUnit.SECONDS)) {
                LOG.warn("reads from the journal did not complete within {} s", CLOSE_SECONDS);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
