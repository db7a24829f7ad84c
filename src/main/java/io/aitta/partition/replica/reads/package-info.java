/**
 * The reads that take too long for a replica's thread: scans, counts and changes. Start with
 * {@link io.aitta.partition.replica.reads.BulkReads}, which serves the pages of scans from the snapshots in
 * {@code OpenScans}.
 */
package io.aitta.partition.replica.reads;
