/**
 * Transfers a snapshot to a replica that lags too far behind to catch up from the binlog. Start with
 * {@link io.aitta.partition.replica.snapshot.SnapshotFetcher}.
 *
 * <pre>{@code
 * primary offers -> rows, in key order -> retained entries -> store switches -> store is flushed -> binlog records it
 * }</pre>
 *
 * <p>{@code SnapshotFetcher} requests chunks from the primary's {@code SnapshotServer}, and resumes at a key after an
 * interruption. Three limits set its speed: {@code SnapshotWindow} for the network and the heap, {@code SpareBandwidth}
 * for the disks and CPUs of both nodes, and {@code WritePacer} for the receiver's compactions. A crash before the flush
 * leaves the old rows. A crash after the flush leaves a store that is ahead of its binlog, which {@code RaftNode.start}
 * accepts. A transfer begins again if either node restarts, or if the primary changes.
 *
 * <p>The receiver then needs the entries that were written during the transfer. The primary tracks it in
 * {@code SnapshotReceivers}, so that {@code CatchUpPolicy} can keep those entries within the binlog budget.
 */
package io.aitta.partition.replica.snapshot;
