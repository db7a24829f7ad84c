/**
 * Converts what old releases have left in a cluster's topology. Nothing else in a data directory needs a conversion: the formats of the
 * store and the binlog have only gained fields, and a binlog holds effects, which every release applies in the same way.
 *
 * <p>An old cluster starts in three steps. Each is one atomic write and may be repeated, so a crash can happen anywhere.
 *
 * <ol>
 *   <li>Each node raises its file {@code cluster-version} to the lowest version of this release, before it opens its journal or its store
 *       ({@code ClusterVersionFile}). From then on, no release that could misread the directory starts on it.
 *   <li>The node runs at that version, and announces it ({@link io.aitta.topology.Topology#clusterVersion}). So it joins no running node of
 *       an old release, and such a node cannot join it ({@code JoinerGreeting}).
 *   <li>The first node that registers its new release converts the topology, in the same epoch
 *       ({@link io.aitta.topology.legacy.LegacyTopology}). No node is ready before it has registered.
 * </ol>
 */
package io.aitta.topology.legacy;
