/**
 * A node's one view of the health of all nodes. Start with {@link io.aitta.platform.health.ClusterHealth}, which routing,
 * elections, the orchestrator, {@code check} and {@code /ready} read. {@link io.aitta.platform.health.HealthMonitor}
 * computes it from heartbeats, Pekko Cluster's membership and the local disks.
 *
 * <ul>
 *   <li>A node is <b>connected</b> if heartbeats pass both ways on the replication connections
 *       ({@code PeerConnections}), and its disk does not hang. It then votes, and is <b>reachable</b> for
 *       the requests of every node that has joined.
 *   <li>It is <b>healthy</b> if it also has no {@code Fault}. It then gets primaries, and is ready.
 *   <li>It is <b>up</b> if heartbeats pass, and it is a member that Pekko Cluster's failure detector reaches. It then gets
 *       the topology and the orchestrator's commands.
 * </ul>
 *
 * <p>Heartbeats are padded ({@code PeerFrames}), so a network that loses large packets loses them too. Each node
 * diagnoses its own faults and announces them: a hung disk or a stuck replica ({@code StallDetector}), a slow disk ({@code SlowDiskDetector}),
 * corrupt data, or broken links to nodes that are running. An unhealthy node transfers its primaries by itself
 * ({@code FaultHandler}).
 *
 * <p>A node that stops announces two steps in the same way. First it is <i>stopping</i>, which is a fault, so it gets no
 * primaries back. Just before its replicas stop, it is no longer connected, so no request waits for it.
 *
 * <p><b>Unreachable is not down.</b> Votes and requests do not depend on Pekko Cluster, so a node that was cut off serves as soon as
 * it is back. Pekko needs an unreachable member removed before others can join or leave, and before a singleton can
 * move. So the majority removes an unreachable member when such a change is waiting, when the member's process has
 * exited, or after two minutes ({@code DowningRule}). A removed node that is still running keeps voting, and restarts
 * to rejoin once its partitions can spare it. A minority removes no members. It rejects writes and strong reads, and
 * serves eventual reads.
 *
 * <p><b>Starved is not broken.</b> A node that lacks CPU time says so in its heartbeats ({@code Starvation}). Timeouts between
 * it and other nodes are then longer, its broken links and its slow fsyncs are no faults, and no member whose heartbeats
 * arrive is removed. A link that stays silent for 30 s counts as broken at an end that is not starved.
 *
 * <p>Two dependencies on Pekko Cluster remain. A node that starts must join before Cluster Sharding starts its
 * replicas. And the singleton runs on the oldest member, so an unhealthy node passes the singleton on by leaving and
 * restarting.
 */
package io.aitta.platform.health;
