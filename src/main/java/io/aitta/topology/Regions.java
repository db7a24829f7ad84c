package io.aitta.topology;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.Zones;
import java.util.List;
import java.util.Set;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.stream.Collectors;

/**
 * What follows from the cluster's voter zones, which are those of {@code _meta}. In a cluster without voter zones, all nodes
 * are alike.
 */
public record Regions(Topology topology) {
    /** With fewer voters, a partition has no majority while one of them restarts. */
    private static final int VOTERS_FOR_A_RESTART = 3;

    /** The cluster's voter zones; empty: all zones. */
    public List<String> voterZones() {
        return topology.table(PartitionId.META.table())
                .map(TableInfo::voterZones)
                .orElse(List.of());
    }

    /** The regions of the {@link #voterZones}. */
    public SortedSet<String> ofVoters() {
        return voterZones().stream().map(Zones::regionOf).collect(Collectors.toCollection(TreeSet::new));
    }

    private boolean isInVoterZones(NodeId node) {
        return topology.node(node)
                .filter(known -> Zones.allow(voterZones(), known.zone()))
                .isPresent();
    }

    /**
     * The nodes that do not count for a majority of the nodes: those outside the voter zones that have no vote in
     * {@code _meta}. Otherwise the loss of a large region of learners would make a minority of the voters' region.
     */
    public Set<NodeId> distantNodes() {
        List<NodeId> metaVoters =
                topology.partition(PartitionId.META).map(PartitionInfo::voters).orElse(List.of());
        return topology.nodes().stream()
                .map(NodeInfo::id)
                .filter(node -> !isInVoterZones(node) && !metaVoters.contains(node))
                .collect(Collectors.toSet());
    }

    /**
     * Whether the orchestrator runs outside the voter zones, and its node can restart so that it moves there.
     *
     * @param up the nodes that can be reached
     */
    public boolean shouldOrchestratorLeave(NodeId orchestrator, Set<NodeId> up) {
        return topology.node(orchestrator).isPresent()
                && !isInVoterZones(orchestrator)
                && up.stream().anyMatch(this::isInVoterZones)
                && topology.partitionsOn(orchestrator).stream()
                        .map(PartitionInfo::voters)
                        .noneMatch(voters -> voters.contains(orchestrator) && voters.size() < VOTERS_FOR_A_RESTART);
    }

    /**
     * The regions that may have replaced the cluster by a failover while a node of the voter zones was down, and that the
     * node has not heard from: those without voter zones that hold replicas. A node outside the voter zones waits for no
     * region, because it must be able to start for a failover.
     *
     * @param heard the nodes that are known to still belong to the cluster
     */
    public SortedSet<String> silentRegions(NodeId self, Set<NodeId> heard) {
        var silent = new TreeSet<String>();
        if (!voterZones().isEmpty() && isInVoterZones(self)) {
            topology.nodes().stream()
                    .filter(node ->
                            !node.lost() && !topology.partitionsOn(node.id()).isEmpty())
                    .forEach(node -> silent.add(Zones.regionOf(node.zone())));
            silent.removeAll(ofVoters());
            heard.stream()
                    .flatMap(node -> topology.node(node).stream())
                    .forEach(node -> silent.remove(Zones.regionOf(node.zone())));
        }
        return silent;
    }
}
