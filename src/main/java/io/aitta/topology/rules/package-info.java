/**
 * The state machine of the topology: validates a command, and returns the next topology or a rejection.
 * Start at {@link io.aitta.topology.rules.TopologyState}.
 */
package io.aitta.topology.rules;
