package io.aitta.topology.membership;

import io.aitta.common.NodeId;
import io.aitta.topology.Epoch;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.Topology;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * What a node knows when its {@link Joiner} handles an event. Other parts of the node change all of this at any time,
 * so the joiner gets one snapshot with each event, and keeps none.
 *
 * @param now nanoseconds of a monotonic clock of this node, above 0
 * @param topology the newest topology that the node knows; {@link Topology#EMPTY} if there is none
 * @param hasData whether the node has replicas, or the cluster has registered its data directory
 * @param isRemoved whether this node no longer belongs to the cluster, which {@code members} does not show: the other
 *     nodes have removed it, or it has adopted a cluster that replaces this one
 * @param reasonNotToBootstrap why this node, which remembers no cluster, may only join one that exists; empty if it may help
 *     to bootstrap one
 */
public record JoinerView(
        long now,
        Topology topology,
        Members members,
        IncomingCalls.Verdict calls,
        boolean hasData,
        boolean isRemoved,
        Optional<String> reasonNotToBootstrap) {
    /** The nodes of a topology that have an address. */
    static Set<NodeId> nodesOf(Topology topology) {
        return topology.nodes().stream()
                .filter(NodeInfo::hasAddress)
                .map(NodeInfo::id)
                .collect(Collectors.toSet());
    }

    /** Whether most nodes of the topology are members of this cluster. If so, no larger one can exist elsewhere. */
    boolean hasMajority() {
        if (topology.epoch().equals(Epoch.ZERO)) {
            return false;
        }
        Set<NodeId> all = nodesOf(topology);
        long missing = all.stream().filter(id -> !members.nodes().contains(id)).count();
        return 2 * missing < all.size();
    }
}
