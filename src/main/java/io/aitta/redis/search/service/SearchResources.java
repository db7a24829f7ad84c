package io.aitta.redis.search.service;

import com.google.common.util.concurrent.ThreadFactoryBuilder;
import io.aitta.common.HeapPool;
import io.aitta.common.HeapShare;
import io.aitta.kv.space.WorkMemory;
import io.aitta.redis.search.lucene.IndexingMemory;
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
 * @param definitionMemory beyond the share, like {@code indexingMemory}. A heap of 1 GiB holds about 90,000 small indexes
 */
record SearchResources(
        long heapBytes,
        HeapPool documentMemory,
        HeapPool pendingMemory,
        HeapPool definitionMemory,
        IndexingMemory indexingMemory,
        QueryMemory queryMemory,
        ScheduledExecutorService indexerThreads,
        ExecutorService queryThreads) {

    /** An indexer's thread reads a value, of up to 1/32 of the heap, before it can count the value. */
    private static final long HEAP_PER_INDEXER = 256 << 20;

    /** Lucene gains little from a larger write buffer. */
    private static final long MAX_BUFFER_BYTES = 64 << 20;

    static SearchResources of(long heapBytes, WorkMemory largeReads) {
        int cores = Runtime.getRuntime().availableProcessors();
        long wholeHeap = HeapShare.heapBytes();
        int indexerCount = (int) Math.max(2, Math.min(cores / 2, wholeHeap / HEAP_PER_INDEXER));
        var indexers = new ScheduledThreadPoolExecutor(
                indexerCount, named("aitta-search-indexer-%d"), new ThreadPoolExecutor.DiscardPolicy());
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
                new HeapPool(wholeHeap / 8),
                new IndexingMemory(Math.min(MAX_BUFFER_BYTES, heapBytes / 4), heapBytes / indexerCount, wholeHeap / 2),
                new QueryMemory(heapBytes / 4, largeReads),
                indexers,
                queries);
    }

    private static ThreadFactory named(String format) {
        return new ThreadFactoryBuilder().setNameFormat(format).setDaemon(true).build();
    }

    /** The most that one query may hold: the largest reply, and half as much for its work. 96 MiB in a heap of 1 GiB. */
    long queryBytes(int maxReplyBytes) {
        return Math.max(heapBytes, maxReplyBytes) * 3 / 2;
    }

    long cursorBytes() {
        return heapBytes / 8;
    }

    long usedBytes() {
        return documentMemory.usedBytes() + pendingMemory.usedBytes() + queryMemory.usedBytes();
    }
}
