/**
 * Serves requests of other nodes about this node and its replicas, and passes the orchestrator's commands to them.
 * Start at {@link io.aitta.partition.agent.NodeAgentClient}, the caller's side; {@link io.aitta.partition.agent.NodeAgent}
 * is the actor that responds. All that a node reports about itself is one message, {@code NodeReport} in status.proto.
 */
package io.aitta.partition.agent;
