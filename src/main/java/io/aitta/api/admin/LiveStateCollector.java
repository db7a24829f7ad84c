package io.aitta.api.admin;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.health.ClusterHealth;
import io.aitta.partition.agent.NodeAgents;
import io.aitta.partition.agent.NodeAgents.NodeReport;
import io.aitta.partition.agent.NodeAgents.ReplicaReport;
import io.aitta.proto.v1.Migration;
import io.aitta.topology.Move;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.balancer.DiskCapacity;
import io.aitta.topology.reconciler.ClusterUsage;
import io.aitta.topology.reconciler.PartitionReport;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiFunction;
import java.util.function.Predicate;

/**
 * Asks the nodes for the current state of their replicas, all at the same time. Nodes that do not respond in time are
 * omitted. Thread-safe.
 */
record LiveStateCollector(NodeAgents agents, ClusterHealth health) {
    /** A node that does not respond within this time is omitted, even if the deadline is later. */
    private static final Duration TIMEOUT = Duration.ofSeconds(2);

    /** The reports of the nodes that responded. */
    static final class Reports {
        private final Map<NodeId, NodeReport> nodes;
        private final Map<NodeId, Map<PartitionId, ReplicaReport>> replicas = new HashMap<>();
        private final Map<PartitionId, PartitionReport> primaries = new HashMap<>();
        private final Set<NodeId> up;
        private final ClusterUsage usage;
        private final Predicate<NodeId> isConnected;

        private Reports(
                Map<NodeId, NodeReport> nodes,
                Collection<List<PartitionReport>> groups,
                ClusterUsage usage,
                ClusterHealth health) {
            this.usage = usage;
            this.nodes = Map.copyOf(nodes);
            this.up = Set.copyOf(health.up());
            this.isConnected = health::isConnected;
            nodes.forEach((node, report) -> {
                var held = new HashMap<PartitionId, ReplicaReport>();
                report.replicas().forEach(replica -> held.put(replica.partition(), replica));
                replicas.put(node, held);
            });
            groups.stream()
                    .flatMap(List::stream)
                    .forEach(report -> primaries.merge(
                            report.partition(),
                            report,
                            (first, other) -> first.term().isNewerThan(other.term()) ? first : other));
        }

        ClusterUsage usage() {
            return usage;
        }

        /** The report of a node; empty if it did not respond. */
        Optional<NodeReport> node(NodeId node) {
            return Optional.ofNullable(nodes.get(node));
        }

        /** Empty if the node did not respond, or has no such replica. */
        Optional<ReplicaReport> replica(PartitionId partition, NodeId node) {
            return Optional.ofNullable(replicas.getOrDefault(node, Map.of()).get(partition));
        }

        /** The primary's report on its group; empty if no primary has responded, or if {@link #ofAll} was used. */
        Optional<PartitionReport> group(PartitionId partition) {
            return Optional.ofNullable(primaries.get(partition));
        }

        /** Whether a node is up in this node's view. */
        boolean isUp(NodeId node) {
            return up.contains(node);
        }

        /**
         * Whether a node has sent no report although it is running. A node that is not up may still vote, or be
         * primary.
         */
        boolean isSilent(NodeId node) {
            return (up.contains(node) || isConnected.test(node)) && !nodes.containsKey(node);
        }
    }

    /** Asks for the state of each replica of these partitions, and for the primaries' reports on their groups. */
    CompletionStage<Reports> ofGroups(Collection<PartitionInfo> partitions, long deadlineNanos) {
        var wanted = new HashMap<NodeId, List<PartitionId>>();
        for (PartitionInfo partition : partitions) {
            for (ReplicaInfo replica : partition.replicas()) {
                wanted.computeIfAbsent(replica.node(), node -> new ArrayList<>())
                        .add(partition.id());
            }
        }
        wanted.keySet().removeIf(this::isDown);
        var described =
                ask(wanted.keySet(), deadlineNanos, (node, limit) -> agents.describe(node, wanted.get(node), limit));
        var reported = this.<List<PartitionReport>>ask(
                wanted.keySet(), deadlineNanos, (node, limit) -> agents.reports(node, wanted.get(node), limit)
                        .thenApply(Optional::of));
        return usage(wanted.keySet(), deadlineNanos)
                .thenCompose(usage -> described.thenCombine(
                        reported, (nodes, groups) -> new Reports(nodes, groups.values(), usage, health)));
    }

    /** Asks these nodes for the state of all their replicas, except those that are down. */
    CompletionStage<Reports> ofAll(Collection<NodeId> nodes, long deadlineNanos) {
        var present = nodes.stream().filter(node -> !isDown(node)).toList();
        return ask(present, deadlineNanos, (node, limit) -> agents.describe(node, List.of(), limit))
                .thenCombine(
                        usage(present, deadlineNanos),
                        (described, usage) -> new Reports(described, List.of(), usage, health));
    }

    boolean isDown(NodeId node) {
        return health.of(node) == ClusterHealth.NodeState.DOWN;
    }

    /** Asks all these nodes at the same time. The result has the responses that arrive in time. */
    <T> CompletionStage<Map<NodeId, T>> ask(
            Collection<NodeId> nodes,
            long deadlineNanos,
            BiFunction<NodeId, Duration, CompletionStage<Optional<T>>> request) {
        var limit = limit(deadlineNanos);
        var responses = new ConcurrentHashMap<NodeId, T>();
        var asked = nodes.stream()
                .map(node -> request.apply(node, limit)
                        .thenAccept(response -> response.ifPresent(given -> responses.put(node, given)))
                        .toCompletableFuture())
                .toArray(CompletableFuture[]::new);
        return CompletableFuture.allOf(asked).thenApply(all -> responses);
    }

    /** Nodes that do not respond in time are not listed in the result. */
    CompletionStage<DiskCapacity> diskCapacity(long deadlineNanos) {
        return usage(health.up(), deadlineNanos).thenApply(ClusterUsage::disks);
    }

    CompletionStage<ClusterUsage> usage(Collection<NodeId> nodes, long deadlineNanos) {
        return agents.usage(nodes, limit(deadlineNanos));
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
        return ofGroups(partitions, deadlineNanos).thenApply(reports -> moves.stream()
                .map(move -> MigrationEncoder.of(move, reports))
                .toList());
    }
}
