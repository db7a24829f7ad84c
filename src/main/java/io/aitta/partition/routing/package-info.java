/**
 * Sends writes and all kinds of reads to a replica that may serve them, on this node or another one. Start at
 * {@link io.aitta.partition.routing.PartitionRouter}. A write passes through the {@code Lane} of its partition, which
 * consists of a {@code LaneQueue}, a {@code LaneWindow} of {@code LaneBatch}es, {@code LaneDeadlines} and
 * {@code LaneWaiters}. {@link io.aitta.kv.WriteDelay} names every reason why a write waits or is sent again.
 *
 * <p><b>Order holds by construction</b>, because no batch takes effect before the previous one is complete. A batch has
 * the next sequence number of its lane's write session ({@code Deduplicator}). If its response is lost, the lane sends
 * it again, to whichever replica is primary by then, and gets the outcomes of the attempt that took effect. Once the
 * primary has seen a later sequence number, it rejects delayed copies of the batch. After a split, a lane hands slots
 * to its children between two batches, with the writes that wait for them ({@code TableLanes}). A write's outcome is
 * unknown only if its deadline passes first; a gRPC client then retries it under its own write session. With
 * {@code Acknowledgement.FAST} the response is sent when the primary's disk has the entry, so the write may be lost
 * with the primary. Such a write is not deduplicated, and is not sent again.
 *
 * <p><b>Over a long distance, batches overlap</b> ({@code Pipelining}), so that a write does not wait for the round
 * trip of the batch before it. A batch that is sent before the previous one has its outcomes is conditional. The
 * primary evaluates it only if it has itself evaluated the previous batch, and has not cut it short, deferred a write
 * or rejected one as misrouted. Otherwise the batch has no effect, and its writes are sent again behind the writes that
 * remain from the previous batch. So the result is always one that a single batch in flight could have had. A new
 * primary rejects a conditional batch whose predecessor it has not evaluated, which costs a round trip.
 *
 * <p><b>Connections share the batches.</b> A queue is first in, first out while it fits into one batch. Beyond that,
 * the connections with the smallest backlogs go first, for up to half of a batch ({@code Promotion}). So beside a flood,
 * a write usually waits for the batch in flight and for its own, instead of for the whole queue. Only the order within
 * a connection is guaranteed. The primary needs no such rule, because each node's lane has only one batch there, or a
 * few over a long distance.
 *
 * <p><b>Cold writes wait in their lane</b>, not at the primary, where they would hold up the batch of all connections.
 * The primary gives such a write the outcome "deferred", and likewise the later writes of its connection in that batch
 * ({@code Deferral}). That outcome is stored in the write session like any other, so a batch that is sent again stays
 * exactly-once. The lane leaves the connection out of its batches until the primary reports that the rows are
 * prefetched, or for a second. The primary defers it again for as long as that prefetch is in progress. Apart from
 * that, a write is deferred at most twice, and then evaluated even if it has to wait for the disk, up to its time
 * limit.
 *
 * <p><b>Redirects.</b> After a split, a partition rejects the keys that have left with {@code WRONG_PARTITION}, and the
 * node tries again: a write in its lane, a read with newer routes ({@code Routing.refresh}). A Redis connection adopts
 * new routes only when it has no fragments queued, so that it reads its own writes.
 *
 * <p><b>The coordinator has a lane too.</b> It gets a write whose slots belong to several partitions, and a script that its
 * partition has rejected because of an undeclared key ({@code CrossingScripts} remembers such scripts). After a
 * misrouted command, a partition also rejects the later writes of that connection in the batch, so they cannot overtake
 * it. The rest of a Redis pipeline then follows it to the coordinator; the writes of a gRPC stream wait for each other
 * only if they share a slot ({@code StreamOrder}).
 *
 * <p><b>Blocked clients wait at the primary</b> ({@code Waiters}). The write that makes an element available serves the
 * oldest of them in the same entry, and puts the result into its lane's mailbox, a replicated list of results that the
 * lane empties with one long poll ({@code LaneWaiters}). Waiters are soft state: after a failover or split the poll
 * shows a new waiter epoch, and the lane registers them again. The primary looks in the mailbox first, so no waiter is
 * served twice. A timeout is a cancellation that passes through the lane like a write, so the primary orders it before
 * or after any pop for that waiter. Before the primary pops for a lane that it has not heard from just now, it responds
 * to the lane's poll and awaits the next one, which shows that the node is alive. If a result reaches its node but no
 * client, the node returns the elements with a write of its own ({@code QueuedPutBack}).
 *
 * <p><b>A blocking command with keys in several partitions</b> has a stand-in at each key, which the primary only wakes, one
 * for each element ({@code WakeUps}). The command then tries its pop as a transaction ({@code SpanningWait}). A command
 * that waits in one partition changes to this way when a split divides its keys ({@code BlockedCommand}).
 *
 * <p><b>A lane that breaks an invariant is replaced</b>, and the node keeps running. {@code OpenWrites} knows every
 * caller that has no response yet: a write that was ever sent gets an unknown outcome, and any other write is rejected.
 * The fresh lane continues the write session, so its first batch fences the old lane's batches, and it cancels the old
 * lane's waiters. A pending {@code QueuedPutBack} fails like any write, and a warning reports the lost elements.
 *
 * <h2>Reads</h2>
 *
 * <p>Every response carries the replica's applied index. An index means the same on every replica, so a read session
 * (session consistency) remembers the highest one that it has seen: any replica that has applied the log up to that
 * index may serve the session's reads. An eventual read takes what the nearest replica has. If it limits staleness, the
 * replica must have applied an index that the primary reported in response to a request sent within that limit.
 *
 * <p>A page of a scan, a count and the changes after an index are reads too, each with its own {@code Query}.
 * {@code PartitionRouter} serves them from the local replica if it may, and otherwise sends them to another as it sends
 * a read of keys. {@code BulkReads} runs them off the replica's thread. A scan or watch spans partitions on different
 * nodes, so the client's node keeps the call, with its permissions and memory budget, and proxies each partition's
 * reads.
 *
 * <h2>Threads</h2>
 *
 * <p>This package has no actor, and none of its methods waits for another node.
 *
 * <ul>
 *   <li><b>The caller's thread sends</b>, at the end of its round, to the replica that {@code ReplicaChooser} names.
 *   <li><b>A sent request has one owner:</b> the thread that removes it from the map in {@code RequestSender}. A response, a
 *       deadline and a lost connection may race for it, and only the winner completes it or sends it again.
 *   <li><b>Each response is a task of its own</b> on the replicas' dispatcher ({@code RouterThreads}), so partitions complete
 *       in parallel, and still in rounds. These tasks have no order, and writes need none: a lane processes the outcomes of
 *       its batches by their sequence numbers, however the responses arrive.
 *   <li><b>The lanes of a table share a lock</b>, because writes move between them. Callers' observers run after it is
 *       released, and may run concurrently, even those of one call.
 *   <li><b>A forwarded {@code GET} needs no task.</b> The transport's thread completes a call of {@code getFirst} whose response
 *       has all keys. Rejections, partial responses and other reads become tasks, because their callers may go on to read
 *       the local store, which an event loop must not wait for.
 *   <li><b>Sweeps and lost connections</b> are handled one at a time, but concurrently with responses.
 * </ul>
 *
 * <h2>Where things are decided</h2>
 *
 * <ul>
 *   <li>How many writes form a log entry: {@code Lane}, {@code Pipelining}, {@code WaitingRequests}, {@code Evaluator}.
 *   <li>Whether a write waits out an outage, yields to later calls or gets overtime: its {@code WritePolicy}.
 * </ul>
 */
package io.aitta.partition.routing;
