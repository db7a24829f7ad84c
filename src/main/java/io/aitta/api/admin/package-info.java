/**
 * Implements the Admin service. Start at {@link io.aitta.api.admin.AdminService}. There are two classes named
 * {@code Topology}: the orchestrator's model (fields named {@code view}), and the API message, which also has the state
 * of each node (fields named {@code messages}).
 *
 * <h2>Where things are decided</h2>
 *
 * <ul>
 *   <li>What a node reports without a majority: {@code MinorityView}.
 * </ul>
 */
package io.aitta.api.admin;
