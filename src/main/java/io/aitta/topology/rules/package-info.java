/**
 * The state machine of the topology: validates a command, and returns the next topology or a rejection.
 * Start at {@link io.aitta.topology.rules.TopologyState}. An admin command is a request of admin.proto as it is, and
 * {@link io.aitta.topology.rules.AdminRules} has its rule.
 */
package io.aitta.topology.rules;
