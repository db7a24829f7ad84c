/**
 * The pure rules of cluster membership: how starting nodes join a cluster or bootstrap a new one, what they persist
 * about it, and which unreachable nodes are downed. Start at {@link io.aitta.topology.membership.Joiner}.
 *
 * <h2>Where things are decided</h2>
 *
 * <ul>
 *   <li>Which node is removed from the cluster: {@code DowningRule}.
 *   <li>When a node counts as starved of CPU time: {@code Starvation}.
 *   <li>Which nodes form a cluster: {@code SeedElection}, from what {@code PortProbe} finds; for a new one
 *       {@code Bootstrap}.
 *   <li>Which of two running parts of a cluster restarts and joins the other: {@code MergeRule}.
 *   <li>Which nodes of a replaced cluster are contacted, and which move to the new cluster: {@code Succession}.
 *   <li>When a node that has started may vote and acknowledge, in a cluster with regions: {@code RegionFence}.
 *   <li>What a node does when a cluster that it does not know calls it: {@code IncomingCalls}.
 * </ul>
 */
package io.aitta.topology.membership;
