/**
 * Implements the Admin service. Start at {@link io.aitta.api.admin.AdminService}. There are two classes named
 * {@code Topology}: the orchestrator's model (fields named {@code view}), and the API message, which also has the state
 * of each node (fields named {@code messages}).
 */
package io.aitta.api.admin;
