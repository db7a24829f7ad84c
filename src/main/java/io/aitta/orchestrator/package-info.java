/**
 * The actors of the control plane: the cluster singleton that writes the topology to {@code _meta}, and those on every
 * node that join the cluster, register the node and receive the topology. Start at
 * {@link io.aitta.orchestrator.Orchestrator}.
 *
 * <p>{@code TopologyState} turns a command into the next topology and a description of each change.
 * {@code Orchestrator} writes both to the replicated table {@code _meta}, with a compare-and-set on the previous
 * topology epoch, so a stale singleton changes nothing. {@code _meta} keeps the last 1,000 epochs, each as a whole
 * ({@code MetaStore}). The same bytes go to every node through Distributed Data, and each node keeps the newest on disk
 * ({@code TopologyView}). Therefore nodes serve data after a restart before there is an orchestrator. New primaries are
 * collected into one epoch, for longer in a large cluster. Requests do not wait for that epoch, because replicas
 * forward them. A node that Pekko's messages from the orchestrator do not reach reads {@code _meta} itself
 * ({@code TopologyPoller}).
 *
 * <p>A node with a known id but another data directory has forgotten its votes. It is registered only when its former
 * replicas have left their groups ({@code RejoinRules}).
 *
 * <h2>Where things are decided</h2>
 *
 * <ul>
 *   <li>Whether a node begins, joins, forces or leaves a cluster: {@code Joiner}, which {@code ClusterJoiner} runs.
 *   <li>What a node does when a cluster that it does not know calls it: {@code IncomingCalls}. {@code Inviter} makes the calls.
 *   <li>Whether a node may start at a new address: {@code RememberedAddresses}.
 *   <li>Whether a node's release fits the cluster version: {@code Release}. The check is made for the data directory
 *       ({@code ClusterVersionFile}), before joining ({@code JoinerGreeting}), on registration ({@code NodeRules}), for
 *       each topology ({@code TopologyView}) and for each peer ({@code PeerConnections}).
 * </ul>
 */
package io.aitta.orchestrator;
