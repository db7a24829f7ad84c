package io.aitta.topology;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.Zones;
import java.util.List;
import java.util.Set;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/**
 * Answers questions about regions, based on the cluster's voter zones: the zones that should hold the voters of
 * {@code _meta}. In a cluster without voter zones, all nodes are treated alike.
 *
 * <p>The rules for regions follow from two promises, which {@code JoinerSimulationTest} checks:
 *
 * <ol>
 *   <li><b>Whenever a region has a replica of every partition, one command makes everything writable there.</b> So a
 *       failover is rejected only if it is not needed, it needs no quorum, and its survivors need not have joined
 *       each other ({@code RegionFailover}).
 *   <li><b>A node that has restarted after it was replaced acknowledges no write</b>, in whatever order nodes start,
 *       unless an operator overrides that. By the first promise, a single node may have taken over. So a starting node
 *       must hear from each of its {@link #possibleSuccessors} ({@code RegionFence}).
 * </ol>
 *
 * The second promise has two limits, without which a majority of the nodes could not serve on its own. It does not
 * cover the nodes of a former cluster that have kept running, nor a takeover by nodes that are not among a node's
 * possible successors.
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
     * The nodes that may have replaced the cluster by a failover while {@code self} was down, so that {@code self} must
     * hear from them when it starts.
     *
     * <p>In principle these are all other nodes. The topology's placement of replicas does not narrow that down,
     * because a node that is cut off keeps replicas that have since been moved away. There are two exceptions. The
     * nodes in the voters' regions do not wait for each other, so that a majority of them can start after a power
     * failure. And no node waits for a node that is known to be lost.
     */
    public SortedSet<NodeId> possibleSuccessors(NodeId self) {
        Set<String> regions = ofVoters();
        Predicate<NodeInfo> isWithVoters = node -> regions.isEmpty() || regions.contains(Zones.regionOf(node.zone()));
        return topology.node(self).stream()
                .flatMap(own -> topology.nodes().stream()
                        .filter(other -> !other.id().equals(self) && !other.lost())
                        .filter(other -> !(isWithVoters.test(own) && isWithVoters.test(other))))
                .map(NodeInfo::id)
                .collect(Collectors.toCollection(TreeSet::new));
    }
}
