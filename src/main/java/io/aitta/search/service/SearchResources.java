package io.aitta.search.service;

import com.google.common.util.concurrent.ThreadFactoryBuilder;
import io.aitta.common.HeapPool;
import io.aitta.kv.space.WorkMemory;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/**
 * The threads and the heap that all indexes of a node share. Threads start on demand. They must never be interrupted,
 * because that closes the file that Lucene is using.
 *
 * @param heapBytes the whole share: half for open indexes, an eighth for pending keys, an eighth for cursors, and a quarter for queries
 */
record SearchResources(
        long heapBytes,
        HeapPool documentMemory,
        HeapPool pendingMemory,
        WorkMemory queryMemory,
        ScheduledExecutorService indexerThreads,
        ExecutorService queryThreads) {

    static SearchResources of(long heapBytes) {
        int cores = Runtime.getRuntime().availableProcessors();
        var indexers = new ScheduledThreadPoolExecutor(
                Math.max(2, cores / 2), named("aitta-search-indexer-%d"), new ThreadPoolExecutor.DiscardPolicy());
        indexers.setRemoveOnCancelPolicy(true);
        indexers.setExecuteExistingDelayedTasksAfterShutdownPolicy(false);
        // The queue is bounded by the connections, each of which has one search at a time.
        int threads = Math.max(2, cores);
        var queries = new ThreadPoolExecutor(
                threads, threads, 1, TimeUnit.MINUTES, new LinkedBlockingQueue<>(), named("aitta-search-query-%d"));
        queries.allowCoreThreadTimeOut(true);
        return new SearchResources(
                heapBytes,
                new HeapPool(heapBytes / 2),
                new HeapPool(heapBytes / 8),
                new WorkMemory(heapBytes / 4),
                indexers,
                queries);
    }

    private static ThreadFactory named(String format) {
        return new ThreadFactoryBuilder().setNameFormat(format).setDaemon(true).build();
    }

    /** The most that one query may hold. */
    long queryBytes() {
        return heapBytes / 4;
    }

    long cursorBytes() {
        return heapBytes / 8;
    }

    /** The size of one index's write buffer. Lucene gains little from a larger one than 64 MiB. */
    long bufferBytes() {
        return Math.min(64 << 20, heapBytes / 4);
    }

    long usedBytes() {
        return documentMemory.usedBytes() + pendingMemory.usedBytes() + queryMemory.usedBytes();
    }
}
