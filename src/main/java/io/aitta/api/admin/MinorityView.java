package io.aitta.api.admin;

import io.aitta.common.NodeId;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.Regions;
import io.aitta.topology.Topology;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/**
 * The view of a node that cannot reach a majority of the cluster's nodes. Such a node cannot tell whether the others
 * are down or it is cut off from them, so it must not report their state, or that of their partitions, as a fact.
 */
record MinorityView(List<NodeId> reached, List<NodeId> unreached) {
    private static final int MAX_NAMED = 10;

    /**
     * Returns the view if the reachable nodes are not a majority, and empty otherwise. Nodes that an operator has
     * declared lost do not count, and neither do {@linkplain Regions#distantNodes distant nodes}.
     */
    static Optional<MinorityView> of(Topology topology, Predicate<NodeId> isReached) {
        var nodes = topology.nodes().stream()
                .filter(node -> !node.lost())
                .map(NodeInfo::id)
                .collect(Collectors.partitioningBy(isReached));
        var view = new MinorityView(nodes.getOrDefault(true, List.of()), nodes.getOrDefault(false, List.of()));
        Set<NodeId> distant = new Regions(topology).distantNodes();
        long reached =
                view.reached.stream().filter(node -> !distant.contains(node)).count();
        long unreached =
                view.unreached.stream().filter(node -> !distant.contains(node)).count();
        return unreached == 0 || reached > unreached ? Optional.empty() : Optional.of(view);
    }

    /** A message for operators that names the unreachable nodes and says what to do. */
    String warning() {
        return "the node that was asked reaches only " + reached.size() + " of " + (reached.size() + unreached.size())
                + " nodes, and not " + names(unreached) + ". Either it is cut off from them, or they are down: ask one"
                + " of them (--endpoints)";
    }

    private static String names(List<NodeId> nodes) {
        return nodes.stream().limit(MAX_NAMED).map(NodeId::value).collect(Collectors.joining(", "))
                + (nodes.size() > MAX_NAMED ? " and " + (nodes.size() - MAX_NAMED) + " more" : "");
    }
}
