package io.aitta.topology.membership;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.topology.Epoch;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** Topologies for the tests of {@link Joiner}. A node's host name is its id. */
final class TestClusters {
    private TestClusters() {}

    static String addressOf(String node) {
        return node + ":7401";
    }

    static List<String> addressesOf(List<String> nodes) {
        return nodes.stream().map(TestClusters::addressOf).toList();
    }

    static List<NodeId> idsOf(List<String> nodes) {
        return nodes.stream().map(NodeId::new).toList();
    }

    static NodeInfo node(String name, String incarnation) {
        return NodeInfo.unregistered(new NodeId(name), incarnation, name, 7400, 7401, 7402, "east", 1);
    }

    /** The cluster "old", in which every node has the incarnation "first" and is a voter of {@code _meta}. */
    static Topology cluster(List<String> nodes) {
        return new Topology(
                new Epoch(1),
                "old",
                nodes.stream().map(name -> node(name, "first")).toList(),
                Map.of(
                        new TableInfo(PartitionId.META.table(), Epoch.ZERO, 1, 3),
                        List.of(PartitionInfo.bootstrapped(PartitionId.META, idsOf(nodes)))));
    }

    /** Restricts the voters to the region east, and adds learners of {@code _meta} in the region west. */
    static Topology withLearnersInWest(Topology topology, List<String> learners) {
        var builder = topology.toBuilder();
        builder.put(topology.table(PartitionId.META.table()).orElseThrow().withZones(List.of("east"), List.of()));
        for (String name : learners) {
            builder.put(node(name, "first").withZone("west"))
                    .update(PartitionId.META, meta -> meta.with(ReplicaInfo.learner(new NodeId(name))));
        }
        return builder.build();
    }

    /** The cluster "new", which has replaced {@code former}, and has left all nodes but the survivors behind. */
    static Topology successorOf(Topology former, List<String> survivors) {
        var builder = former.toBuilder().replaceCluster();
        builder.update(PartitionId.META, meta -> PartitionInfo.bootstrapped(PartitionId.META, idsOf(survivors)));
        former.nodes().stream()
                .filter(node -> !survivors.contains(node.id().value()))
                .forEach(node -> builder.leaveBehind(node.id(), node.message().getClusterEndpoint()));
        return builder.build(former.epoch().next(), "new");
    }

    /** The joiner of a process that starts at the time 1, with this topology in its data directory. */
    static Joiner joiner(String node, Topology topology, List<String> seeds, boolean isToForce) {
        return joiner(node, topology, seeds, isToForce, true);
    }

    static Joiner joiner(
            String node, Topology topology, List<String> seeds, boolean isToForce, boolean waitsForOtherRegions) {
        var lastSeen = topology.nodes().stream()
                .filter(other -> other.hasAddress() && !other.id().value().equals(node))
                .map(other -> other.message().getClusterEndpoint())
                .toList();
        var settings = new Joiner.Settings(
                new NodeId(node),
                addressOf(node),
                7404,
                addressesOf(seeds),
                lastSeen,
                20_000_000_000L,
                isToForce,
                waitsForOtherRegions);
        var known = Optional.of(topology).filter(any -> !topology.clusterId().isEmpty());
        return new Joiner(settings, known.map(KnownCluster::of), topology, 1);
    }
}
