/**
 * The immutable model of the cluster (nodes, tables, partitions, replicas and moves), and the commands that
 * change it. Start at {@link io.aitta.topology.Topology}.
 *
 * <p>The packages below it decide what the orchestrator does, and are pure too: {@code rules} applies commands,
 * {@code balancer} plans moves, {@code reconciler} executes them, and {@code membership} forms the cluster.
 */
package io.aitta.topology;
