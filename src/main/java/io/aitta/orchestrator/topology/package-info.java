/**
 * The immutable model of the cluster (nodes, tables, partitions, replicas and moves), and the commands that
 * change it. Start at {@link io.aitta.orchestrator.topology.Topology}.
 */
package io.aitta.orchestrator.topology;
