package io.aitta.api.admin;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.counts.Counts;
import io.aitta.proto.v1.Partition;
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
                + " nodes, and not "
                + names(unreached.stream().map(NodeId::value).toList())
                + ". Either it is cut off from them, or they are down: ask one"
                + " of them (--endpoints)";
    }

    /** A sentence that names the partitions whose quorum needs an unreachable node; empty if there are none. */
    String partitionsWithoutQuorum(List<Partition> partitions) {
        Set<String> up = reached.stream().map(NodeId::value).collect(Collectors.toSet());
        List<String> lacking = partitions.stream()
                .filter(partition -> Counts.lacksQuorum(partition, up))
                .map(partition -> PartitionId.label(partition.getTable(), partition.getPartition()))
                .toList();
        return lacking.isEmpty() ? "" : "Without them, there is no quorum for " + names(lacking) + ". ";
    }

    private static String names(List<String> all) {
        return all.stream().limit(MAX_NAMED).collect(Collectors.joining(", "))
                + (all.size() > MAX_NAMED ? " and " + (all.size() - MAX_NAMED) + " more" : "");
    }
}
