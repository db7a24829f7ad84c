/**
 * The reads of rows that are not in memory. Start with {@link io.aitta.partition.replica.cold.ColdReads}.
 *
 * <p>No replica waits for a slow disk to serve a request. A read that misses the caches leaves its {@code ReadQueue}
 * for the {@code IoThreads}, and the I/O thread that prefetches its last row serves it. A write that misses the caches
 * is deferred, and waits in its lane while {@code ColdWrites} has its rows prefetched. {@code RowPrefetch} finds and
 * reads the rows of both.
 */
package io.aitta.partition.replica.cold;
