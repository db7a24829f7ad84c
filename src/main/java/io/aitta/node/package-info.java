/**
 * Assembles a node from all other packages, and handles its lifecycle: startup, probes, faults, recovery, shutdown.
 * Start at {@link io.aitta.node.AittaNode}, the public entry point; the constructor of {@code Node} lists the parts:
 * {@code NodeBase}, {@code ClusterLink}, {@code DataPlane}, {@code Frontend}, {@code Reporting} and {@code ControlPlane}.
 * The data plane runs on an {@code Environment}, which the simulator of real replicas replaces.
 *
 * <p>The store and the journal report corrupt data to {@code Corruption}, and there is a single way to recover. When
 * all other voters confirm that they are intact and in their primary's term, {@code CorruptionRecovery} suspends the
 * node's replicas, asks the voters to confirm again, saves the terms ({@code Rebuild}) and restarts the node.
 * {@code NodeStorage} sets the files aside. The replicas then begin without data or votes, as new ones do, and never
 * bootstrap their groups again.
 *
 * <h2>Where things are decided</h2>
 *
 * <ul>
 *   <li>What an unhealthy node does: {@code FaultHandler}.
 *   <li>In which order a node stops: {@code GracefulStop}.
 *   <li>What a node does when it joins, or returns with a new data directory: {@code JoinListener}, {@code Rejoin}.
 *   <li>Which services the ports for clients offer: {@code Servers}.
 *   <li>When a node warms up, and with which requests: {@code WarmUp}, {@code WarmUpRedisClient}, {@code WarmUpGrpcClient}.
 *   <li>Whether a node is ready: {@code NodeProbes}.
 *   <li>What a node does when another program deletes its files: {@code LostFileRecovery}.
 *   <li>Whether a node with corrupt data may discard it: {@code RebuildCheck}, {@code CorruptionRecovery}.
 *   <li>When {@code --force-new-cluster} acts, and what it keeps: {@code ForcedRecovery}, {@code ForcedTopology}.
 * </ul>
 */
package io.aitta.node;
