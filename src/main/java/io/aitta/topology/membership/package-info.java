/**
 * The pure rules of cluster membership: how starting nodes join a cluster or bootstrap a new one, what they persist
 * about it, and which unreachable nodes are downed. Start at {@link io.aitta.topology.membership.SeedElection}.
 *
 * <h2>Where things are decided</h2>
 *
 * <ul>
 *   <li>Which node is removed from the cluster: {@code DowningRule}.
 *   <li>Which nodes form a cluster: {@code SeedElection}, from what {@code PortProbe} finds; for a new one
 *       {@code Bootstrap}.
 * </ul>
 */
package io.aitta.topology.membership;
