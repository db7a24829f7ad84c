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
 * Answers questions about regions, based on the cluster's voter zones: the zones that should hold the voters of
 * {@code _meta}. In a cluster without voter zones, all nodes are treated alike.
 */
public record Regions(Topology topology) {
    /** The minimum number of voters with which a partition keeps its majority while one of them restarts. */
    private static final int VOTERS_FOR_A_RESTART = 3;

    /** The zones or regions that should hold the cluster's voters; empty if voters may be in any zone. */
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
     * The nodes that do not count when a majority of the cluster's nodes is needed: those that are outside the voter
     * zones and are not voters of {@code _meta}. If they counted, the loss of a large region of learners would leave
     * the voters' region in the minority.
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
     * Whether the orchestrator's node should restart, so that the orchestrator moves into the voter zones. This is the
     * case if the node is outside the voter zones, a node in them is up, and every partition with a voter on the node
     * has enough voters to tolerate the restart.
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
     * The regions that a starting node has yet to hear from, because they may have replaced the cluster by a failover
     * while the node was down. These are the regions that hold replicas, contain no voter zone, and have no node in
     * {@code heard}. Empty if {@code self} is outside the voter zones: such a node waits for no region, because it must
     * be able to start for a failover.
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
