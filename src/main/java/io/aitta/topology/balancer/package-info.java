/**
 * Decides which nodes get which replicas, by pure functions. Start at {@link io.aitta.topology.balancer.Planner},
 * which plans moves, or {@link io.aitta.topology.balancer.Placement}, which places a new table.
 */
package io.aitta.topology.balancer;
