/**
 * The replication protocol: Raft with pre-vote, leases and learners, as a deterministic state machine without I/O,
 * threads or clocks. Start with {@link io.aitta.raft.RaftNode}, which turns each {@link io.aitta.raft.Input} into a
 * {@link io.aitta.raft.Ready}. {@link io.aitta.raft.SafetyRules} has the predicates on which safety rests.
 *
 * <p>It differs from the textbook:
 *
 * <ul>
 *   <li><b>No heartbeats between replicas.</b> An idle group is silent. Nodes exchange heartbeats instead, and tell
 *       their replicas which peers are connected.
 *   <li><b>Strong reads are confirmed from node to node</b>, for all groups at once ({@link io.aitta.raft.ReadConfirmations}).
 *   <li><b>Leases</b> protect a primary from needless elections, and serve the reads that choose to trust the clocks. With each acknowledgement, a voter promises the primary not to vote for another candidate until
 *       the lease expires ({@code SafetyRules.promiseBinds}). After a restart, a voter assumes that it has promised. If
 *       the machine was suspended, the lease is invalid.
 *   <li><b>Entries are written asynchronously.</b> While its log is being extended, a replica handles further messages.
 *       It commits, acknowledges and votes only as far as its disk has come ({@code PendingSteps}).
 *   <li><b>Late votes count.</b> A candidate whose timeout expires asks again in the same term, so overload does not
 *       make elections fail ({@code Election}). A node runs only a few elections at a time ({@code ElectionQueue}).
 *   <li><b>Primary transfer.</b> The primary stops accepting writes, lets the target catch up, and releases its lease.
 *       Queued writes are forwarded to the new primary.
 *   <li><b>New replicas</b> begin as learners, with a snapshot transfer. They do not vote until the transfer completes,
 *       because the node may have lost data that it once acknowledged. Voters change one at a time.
 *   <li><b>Disks that were restored</b> from a volume snapshot lack entries that the replica has acknowledged. The
 *       primary's messages tell the replica up to which index it has acknowledged the log. If its log is shorter or has
 *       other entries, the replica loses its vote until it has caught up. This cannot be detected if all replicas that
 *       remember the acknowledgements are gone or restored too.
 *   <li><b>Forced recovery</b> after the loss of a majority starts a new recovery epoch of terms. Messages of earlier
 *       recovery epochs are ignored, so nodes that come back cannot undo the recovery.
 *   <li><b>Catching up</b> uses the node's cache of entries, then the binlog. The log reaches back as far as the node
 *       retains its binlog. A snapshot of the store ({@code SnapshotServer}) is sent if the entries are gone, or if the
 *       snapshot is cheaper to send than the entries.
 * </ul>
 *
 * <h2>Where things are decided</h2>
 *
 * <ul>
 *   <li>Whether a replica gets entries or a snapshot, and how fast: {@code PrimaryRole.baseFor},
 *       {@code BinlogRetention}, {@code SnapshotLimits}.
 * </ul>
 */
package io.aitta.raft;
