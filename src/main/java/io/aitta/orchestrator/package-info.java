/**
 * The actors of the control plane: the cluster singleton that writes the topology to {@code _meta}, and those on every
 * node that join the cluster, register the node and receive the topology. Start at
 * {@link io.aitta.orchestrator.Orchestrator}.
 */
package io.aitta.orchestrator;
