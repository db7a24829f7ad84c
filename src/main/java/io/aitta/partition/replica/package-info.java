/**
 * The replicas of this node: the actors that connect the Raft core with the journal, the store and the network. Start
 * at {@link io.aitta.partition.replica.Replica}, whose {@code WaitingRequests} batches and forwards requests. Then read
 * {@code RunningLog} and {@code RaftDriver}, which append the writes, and {@code RaftEffects}, which applies them.
 * {@link io.aitta.partition.replica.host.ReplicaHost} starts and removes replicas.
 *
 * <p>This package has what runs in the actor of one replica, and what other threads see of it: {@code LocalReplicas} finds a
 * {@code LocalReplica}, whose {@code ReadGate} serves reads by the {@code ReplicaStatus} that the log has published. A
 * replica uses these subpackages, which do not depend on this package:
 *
 * <ul>
 *   <li>{@code requests}: what can be asked of a partition.
 *   <li>{@code resources}: the node's counters and its log of role changes.
 *   <li>{@code flow}: flow control.
 *   <li>{@code binlog}: reading applied entries.
 *   <li>{@code cold}: reads of rows that are not in memory.
 *   <li>{@code snapshot}: snapshot transfers.
 * </ul>
 *
 * <p>These subpackages use the replicas, and this package does not depend on them:
 *
 * <ul>
 *   <li>{@code host}: the actors, and starting and stopping the replicas of a node.
 *   <li>{@code remote}: the transport of requests between nodes.
 *   <li>{@code reads}: scans, counts and changes.
 *   <li>{@code retention}: checkpoints, and the removal of old entries.
 * </ul>
 *
 * <p>Each class gets the services that it uses in its constructor. {@code NodeResources} creates those that a node has
 * once, and {@code ReplicaWiring}, {@code LogWiring} and {@code HostWiring} hand them out. Outside the package
 * {@code node}, no other class may know these four.
 *
 * <p>A replica is one event-sourced actor. It keeps batching, rejecting and forwarding requests while it replays or writes
 * its binlog ({@code BinlogWriter}), and after its log has failed. Only Raft's inputs may have to wait ({@code LogInbox}).
 *
 * <p>The log entry of a large operation is one row of the journal, whatever its size. Nothing else is sent to a
 * secondary until the secondary has acknowledged that entry. A large outcome stays in the store, in the row of its
 * write session, and is read from there if the batch is sent again.
 *
 * <h2>Splits</h2>
 *
 * <p>A split begins with one topology epoch, which shrinks the parent and adds the child, once {@code MembershipAudit}
 * has found the group to match the topology. To ask for a series of splits, the desired partition count is stored with
 * the table.
 *
 * <p>The split then becomes an entry in the parent's log, and moves no rows. The child is a new Raft group on the same
 * nodes, whose log continues from that entry. It inherits the parent's highest slots, revision, time and write
 * sessions.
 *
 * <pre>{@code
 * topology has the child -> primary appends the split -> each replica applies it -> store is flushed -> child elects
 * }</pre>
 *
 * <p>No step is recorded: any primary that owns more slots than the topology gives it appends the entry
 * ({@code LocalSplits}). Requests for the child wait in {@code AbsentReplica}. The child's replica on the node of the
 * parent's primary stands for election at once, because nobody has promised a lease yet. The split is over when the
 * child has reported a primary; until then neither half moves.
 *
 * <ul>
 *   <li><b>The store decides who owns a key</b>, not the topology. An operation or read that touches a foreign row is
 *       aborted with {@code WRONG_PARTITION} ({@code MeteredRows}), and the client's node redirects it.
 *   <li><b>The entry is a barrier.</b> Until it is applied, the primary evaluates nothing and does not use its lease
 *       ({@code Proposer}).
 *   <li><b>No lock spans a split.</b> The primary appends the entry only while it holds no locks of the table's
 *       coordinator, whose lock requests yield until then.
 *   <li><b>A child writes no binlog before the store is flushed</b>, so a crash cannot leave it with votes but without
 *       rows.
 *   <li><b>A child without data waits</b> while an ancestor on its node may still own its slots. A split never
 *       overwrites a child.
 *   <li><b>A snapshot may skip splits.</b> If the receiver has the entry of such a split in its log, it applies the
 *       entry before it installs the snapshot, so every replica of the majority that committed the split keeps the
 *       child's rows. Otherwise the child starts as an initial voter with an empty log: it votes, never stands for
 *       election, and gets its own snapshot. On a rebuilt or restored disk it does not vote either.
 *   <li><b>Forced recovery</b> of a parent to a state before a split repeats the split. The duplicate child is
 *       discarded if a node with the original child is alive. Otherwise it starts once the child partition is recovered
 *       by force too.
 * </ul>
 *
 * <h2>Where things are decided</h2>
 *
 * <ul>
 *   <li>When a primary splits, and when the child starts: {@code LocalSplits}.
 *   <li>How many elections and replays a node runs at a time: {@code ElectionQueue}, {@code ReplicaHost}.
 *   <li>Which entries the binlogs retain, and when a snapshot is cheaper: {@code BinlogRetention}, {@code RetentionPlan}.
 *   <li>Whether a watch can be resumed: {@code ChangeLog}, {@code WatchStage}.
 *   <li>Whether a replica may serve a read: {@code ReadPermissions}, {@code StalenessTracker}.
 *   <li>Whether a read waits for a locked key: {@code ReadLocks}, {@code ReadQueue}; when a primary asks for the release,
 *       {@code LockWatch}.
 *   <li>How long a scan keeps its snapshot: {@code OpenScans}.
 * </ul>
 */
package io.aitta.partition.replica;
