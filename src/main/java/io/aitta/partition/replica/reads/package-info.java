/**
 * The reads that do not run on a replica's thread. Start with {@link io.aitta.partition.replica.reads.BulkReads}, which
 * serves the pages of scans from the snapshots in {@code OpenScans}, and with
 * {@link io.aitta.partition.replica.reads.ColdReads}, for rows that are not in memory.
 *
 * <p>No replica waits for a slow disk to serve a request ({@code ColdReads}). A read that misses the caches leaves
 * its {@code ReadQueue} for the {@code IoThreads}, and the I/O thread that loads its last row serves it. A write that
 * misses the caches is deferred, and waits in its lane while {@code ColdWrites} has its rows loaded. {@code RowLoad}
 * finds and loads the rows of both.
 */
package io.aitta.partition.replica.reads;
