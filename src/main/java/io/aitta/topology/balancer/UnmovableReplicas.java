package io.aitta.topology.balancer;

import io.aitta.common.NodeId;
import io.aitta.topology.Topology;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * Replicas of one table that must stay on a draining node, because no other node can hold them. Such a drain is
 * rejected, but nodes may go down afterwards. This explains why the drain does not complete.
 *
 * @param zone the zone or region, if the replicas are learners; empty if they are voters
 * @param replicas number of these replicas
 * @param wanted desired number of replicas of each partition
 * @param places the number of nodes that can hold these replicas, for the partition that has the fewest such nodes
 */
public record UnmovableReplicas(String table, Optional<String> zone, int replicas, int wanted, int places) {
    /**
     * The replicas that cannot leave a draining node, grouped by table and, for learners, by zone. Empty if the node is
     * not being drained, or if all of its replicas can move.
     *
     * @param up nodes that can be reached now
     */
    public static List<UnmovableReplicas> on(Topology topology, NodeId node, Set<NodeId> up) {
        boolean isDraining = topology.node(node)
                .filter(info -> info.draining() && !info.lost())
                .isPresent();
        return isDraining ? new DrainFeasibility(topology, up).on(node) : List.of();
    }

    /**
     * The replicas that a drain command would leave without a node to go to: those of the worst affected partition of
     * the first affected table. Empty if there are none.
     *
     * @param before the topology before the drain command
     * @param after the same topology after the command
     * @param up nodes that can be reached now
     */
    public static Optional<UnmovableReplicas> added(Topology before, Topology after, Set<NodeId> up) {
        return new DrainFeasibility(before, up).lostIn(new DrainFeasibility(after, up));
    }

    /** Returns a copy with a replica count of one, because a single node holds at most one replica of a partition. */
    UnmovableReplicas ofOneNode() {
        return new UnmovableReplicas(table, zone, 1, wanted, places);
    }

    UnmovableReplicas and(UnmovableReplicas other) {
        return new UnmovableReplicas(
                table, zone, replicas + other.replicas, Math.max(wanted, other.wanted), Math.min(places, other.places));
    }

    /** A message for operators: how many replicas cannot move, why, and how to fix it. */
    public String sentence() {
        String what = zone.isPresent() ? "learner" : "replica";
        String nowhere = replicas + " " + what + (replicas == 1 ? "" : "s") + " cannot be moved: table '" + table
                + "' wants " + wanted + " of each partition";
        String nodes = places + (places == 1 ? " node" : " nodes");
        return zone.map(name -> nowhere + " in zone '" + name + "', and " + nodes + " there can hold them; add a node"
                        + " there or lower the learners of table '" + table + "'")
                .orElseGet(() -> nowhere + ", and " + nodes
                        + " can hold them; add a node or lower the replicas of table '" + table + "'");
    }
}
