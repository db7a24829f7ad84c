package io.aitta.api.admin;

import com.google.common.collect.ArrayListMultimap;
import com.google.common.collect.Multimap;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.agent.NodeAgentClient;
import io.aitta.partition.agent.UsageMeter;
import io.aitta.platform.health.ClusterHealth;
import io.aitta.proto.record.v1.NodeQuery;
import io.aitta.proto.record.v1.NodeReport;
import io.aitta.proto.record.v1.ReplicaReport;
import io.aitta.proto.v1.Migration;
import io.aitta.topology.Move;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.balancer.DiskCapacity;
import io.aitta.topology.reconciler.ClusterUsage;
import io.aitta.topology.reconciler.PartitionReport;
import java.time.Duration;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BinaryOperator;
import java.util.function.Predicate;

/**
 * Asks the nodes for their current state, all at the same time. Nodes that are down are not asked, and those that do
 * not respond in time are omitted. Thread-safe.
 */
record LiveStateCollector(NodeAgentClient agents, ClusterHealth health) {
    /** A node that does not respond within this time is omitted, even if the deadline is later. */
    private static final Duration TIMEOUT = Duration.ofSeconds(2);

    /**
     * The reports of the nodes that responded.
     *
     * @param groups each primary's report on its Raft group; empty unless these reports were requested
     * @param up the nodes that are up in this node's view
     */
    record Reports(
            Map<NodeId, NodeReport> nodes,
            Map<PartitionId, PartitionReport> groups,
            ClusterUsage usage,
            Set<NodeId> up,
            Predicate<NodeId> isConnected) {
        /** The report of a node; empty if the node did not respond. */
        Optional<NodeReport> node(NodeId node) {
            return Optional.ofNullable(nodes.get(node));
        }

        /** A node's report on its replica of a partition; empty if the node did not respond, or has no such replica. */
        Optional<ReplicaReport> replica(PartitionId partition, NodeId node) {
            return node(node).map(report -> report.getReplicasMap().get(partition.encoded()));
        }

        /** The primary's report on a partition's Raft group; empty if no primary has responded. */
        Optional<PartitionReport> group(PartitionId partition) {
            return Optional.ofNullable(groups.get(partition));
        }

        boolean isUp(NodeId node) {
            return up.contains(node);
        }

        /**
         * Whether a node has sent no report although it is running. A node counts as running if it is up or merely
         * connected, because a connected node can vote and be primary even while Pekko Cluster does not list it as up.
         */
        boolean isSilent(NodeId node) {
            return (up.contains(node) || isConnected.test(node)) && !nodes.containsKey(node);
        }
    }

    /** Asks for the state of each replica of these partitions, and for the primaries' reports on their groups. */
    CompletionStage<Reports> ofGroups(Collection<PartitionInfo> partitions, long deadlineNanos) {
        return ofGroups(byNode(partitions).keySet(), partitions, deadlineNanos);
    }

    /**
     * Like {@link #ofGroups(Collection, long)}, with an explicit list of nodes.
     *
     * @param nodes the nodes to query, even if they hold none of the partitions
     */
    CompletionStage<Reports> ofGroups(
            Collection<NodeId> nodes, Collection<PartitionInfo> partitions, long deadlineNanos) {
        var held = byNode(partitions);
        return statuses(nodes, held, NodeQuery.getDefaultInstance(), deadlineNanos)
                .thenCombine(groups(nodes, held, deadlineNanos), this::reports);
    }

    private CompletionStage<Map<PartitionId, PartitionReport>> groups(
            Collection<NodeId> nodes, Multimap<NodeId, PartitionId> held, long deadlineNanos) {
        var groups = new ConcurrentHashMap<PartitionId, PartitionReport>();
        var newer = BinaryOperator.maxBy(Comparator.comparing(PartitionReport::term));
        var asked = present(nodes).stream()
                .map(node -> agents.reports(node, held.get(node), limit(deadlineNanos))
                        .thenAccept(led -> led.forEach(group -> groups.merge(group.partition(), group, newer)))
                        .toCompletableFuture())
                .toArray(CompletableFuture[]::new);
        return CompletableFuture.allOf(asked).thenApply(all -> groups);
    }

    /**
     * Like {@link #ofNodes}, and also asks for the groups that have a replica on a node that is not up, because only
     * the primary knows the lag of such a replica.
     */
    CompletionStage<Reports> ofNodesWithLags(
            Collection<NodeId> nodes, NodeQuery query, Collection<PartitionInfo> partitions, long deadlineNanos) {
        var up = Set.copyOf(health.up());
        var degraded = byNode(partitions.stream()
                .filter(partition -> partition.replicas().stream().anyMatch(replica -> !up.contains(replica.node())))
                .toList());
        return statuses(nodes, byNode(partitions), query, deadlineNanos)
                .thenCombine(groups(degraded.keySet(), degraded, deadlineNanos), this::reports);
    }

    /**
     * Asks the given nodes for the information that {@code query} selects, for their resource usage, and for the state
     * of their replicas of the given partitions.
     */
    CompletionStage<Reports> ofNodes(
            Collection<NodeId> nodes, NodeQuery query, Collection<PartitionInfo> partitions, long deadlineNanos) {
        return statuses(nodes, byNode(partitions), query, deadlineNanos)
                .thenApply(reported -> reports(reported, Map.of()));
    }

    private CompletionStage<Map<NodeId, NodeReport>> statuses(
            Collection<NodeId> nodes, Multimap<NodeId, PartitionId> held, NodeQuery query, long deadlineNanos) {
        return agents.statuses(
                present(nodes),
                node -> NodeAgentClient.replicasOf(held.get(node))
                        .mergeFrom(query)
                        .setUsage(true)
                        .build(),
                limit(deadlineNanos));
    }

    private Reports reports(Map<NodeId, NodeReport> nodes, Map<PartitionId, PartitionReport> groups) {
        return new Reports(nodes, groups, UsageMeter.combined(nodes), Set.copyOf(health.up()), health::isConnected);
    }

    private static Multimap<NodeId, PartitionId> byNode(Collection<PartitionInfo> partitions) {
        Multimap<NodeId, PartitionId> held = ArrayListMultimap.create();
        partitions.forEach(
                partition -> partition.replicas().forEach(replica -> held.put(replica.node(), partition.id())));
        return held;
    }

    private List<NodeId> present(Collection<NodeId> nodes) {
        return nodes.stream().filter(node -> !isDown(node)).toList();
    }

    boolean isDown(NodeId node) {
        return health.of(node) == ClusterHealth.NodeState.DOWN;
    }

    /**
     * Asks the nodes that are up for their disk capacity. Nodes that do not respond in time are missing from the
     * result.
     */
    CompletionStage<DiskCapacity> diskCapacity(long deadlineNanos) {
        return clusterUsage(deadlineNanos).thenApply(ClusterUsage::disks);
    }

    /** Like {@link #diskCapacity}, with the costs of the partitions. */
    CompletionStage<ClusterUsage> clusterUsage(long deadlineNanos) {
        return agents.usage(health.up(), limit(deadlineNanos));
    }

    private static Duration limit(long deadlineNanos) {
        long nanosLeft = Math.max(1, (deadlineNanos - System.nanoTime()) / 4 * 3);
        return Duration.ofNanos(Math.min(nanosLeft, TIMEOUT.toNanos()));
    }

    /** The moves in progress, sorted by id, as reported by the nodes that execute them. */
    CompletionStage<List<Migration>> migrations(Topology topology, Predicate<Move> wanted, long deadlineNanos) {
        List<Move> moves = topology.moves().inProgress().stream().filter(wanted).toList();
        var partitions = moves.stream()
                .flatMap(move -> topology.partition(move.partition()).stream())
                .toList();
        return ofGroups(partitions, deadlineNanos)
                .thenApply(reports -> moves.stream()
                        .map(move -> MigrationEncoder.of(move, reports))
                        .toList());
    }
}
