/**
 * Decides which nodes get which replicas, by pure functions. Start at {@link io.aitta.topology.balancer.Planner},
 * which plans moves, or {@link io.aitta.topology.balancer.Placement}, which places a new table.
 *
 * <h2>Where things are decided</h2>
 *
 * <ul>
 *   <li>Whether a replica fits on a node: {@code DiskCapacity}, {@code DiskBudget}.
 * </ul>
 */
package io.aitta.topology.balancer;
