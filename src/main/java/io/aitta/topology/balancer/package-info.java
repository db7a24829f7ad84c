/**
 * Decides which nodes get which replicas, by pure functions. Start at {@link io.aitta.topology.balancer.Planner},
 * which plans moves, or {@link io.aitta.topology.balancer.Placement}, which places a new table.
 *
 * <h2>Where things are decided</h2>
 *
 * <ul>
 *   <li>Whether a replica fits on a node: {@code DiskCapacity}, {@code DiskBudget}.
 *   <li>What each node should carry, and whether a change is a tie: {@code NodeCosts}, {@code ResourceShares}.
 *   <li>How many voters, learners and primaries each node should have: {@code TableShares}, {@code PreferredPrimaries}.
 *   <li>The fewest changes that reach any of these counts, also for a new table: {@code CountShares}.
 *   <li>Which move of a partition comes next: {@code ReplicaRepair}, {@code TablePlan}.
 *   <li>When a primary or a replica leaves a busy or full node: {@code CostBalancer}.
 * </ul>
 */
package io.aitta.topology.balancer;
