/**
 * The reads that take too long for a replica's thread: scans, counts and changes. Start with
 * {@link io.aitta.partition.replica.reads.BulkReads}, which serves the pages of scans from the snapshots in
 * {@code OpenScans}, and reads at a snapshot of the table from {@code PinnedStates}.
 */
package io.aitta.partition.replica.reads;
