package io.aitta.api.admin;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.health.FakeHealth;
import io.aitta.metrics.NodeStatistics;
import io.aitta.metrics.SlowRequest;
import io.aitta.partition.agent.NodeAgents;
import io.aitta.partition.replica.Declined;
import io.aitta.topology.reconciler.PartitionReport;
import io.aitta.topology.reconciler.ReplicaCommand;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/** Fake nodes and node agents. A test sets their states and reports. */
final class FakeNodes extends FakeHealth implements NodeAgents {
    final Map<NodeId, NodeState> health = new TreeMap<>();
    final List<ReplicaReport> replicas = new ArrayList<>();
    final Map<ReplicaReport, NodeId> places = new java.util.IdentityHashMap<>();
    final List<PartitionReport> groups = new ArrayList<>();
    /** Nodes that do not respond. Requests for their state complete at once, as if the timeout had passed. */
    final List<NodeId> silent = new ArrayList<>();

    /** Nodes whose replication connections work although they are not up. */
    final List<NodeId> voting = new ArrayList<>();

    final List<NodeId> asked = new ArrayList<>();
    final Map<NodeId, Vitals> vitals = new TreeMap<>();
    /** Vitals that a node reports from the second request on. */
    final Map<NodeId, Vitals> later = new TreeMap<>();

    final Map<NodeId, Usage> usages = new TreeMap<>();
    final Map<NodeId, Digest> digests = new TreeMap<>();
    /** Nodes that were asked to take part in a comparison. */
    final List<NodeId> begun = new ArrayList<>();

    @Override
    public FakeNodes with(String node, NodeState state) {
        health.put(new NodeId(node), state);
        return this;
    }

    @Override
    public boolean isConnected(NodeId node) {
        return voting.contains(node) || super.isConnected(node);
    }

    void replica(String node, ReplicaReport report) {
        replicas.add(report);
        places.put(report, new NodeId(node));
    }

    @Override
    public Collection<Member> members() {
        var members = new ArrayList<Member>();
        health.forEach((node, state) ->
                members.add(new Member(node, 1, addressOf(node.value()), 7404, state, members.size(), true)));
        return members;
    }

    @Override
    public CompletionStage<List<PartitionReport>> reports(
            NodeId node, Collection<PartitionId> partitions, Duration limit) {
        return CompletableFuture.completedFuture(groups.stream()
                .filter(report -> report.primary().equals(node) && partitions.contains(report.partition()))
                .toList());
    }

    @Override
    public CompletionStage<List<Declined>> perform(NodeId node, List<ReplicaCommand> commands, Duration limit) {
        throw new UnsupportedOperationException("a read-only request sends no commands");
    }

    @Override
    public CompletionStage<Optional<NodeReport>> describe(
            NodeId node, Collection<PartitionId> partitions, Duration limit) {
        asked.add(node);
        if (silent.contains(node)) {
            return CompletableFuture.completedFuture(Optional.empty());
        }
        var held = replicas.stream()
                .filter(report -> places.get(report).equals(node)
                        && (partitions.isEmpty() || partitions.contains(report.partition())))
                .toList();
        return CompletableFuture.completedFuture(
                Optional.of(new NodeReport(node, held, false, 1_000, 2_000, 3.5, 4.5, 60_000, List.of())));
    }

    @Override
    public CompletionStage<Optional<Vitals>> vitals(NodeId node, Duration limit) {
        var now = vitals.get(node);
        if (later.containsKey(node)) {
            vitals.put(node, later.remove(node));
        }
        return CompletableFuture.completedFuture(silent.contains(node) ? Optional.empty() : Optional.ofNullable(now));
    }

    @Override
    public CompletionStage<Optional<Usage>> usage(NodeId node, Duration limit) {
        return CompletableFuture.completedFuture(Optional.ofNullable(usages.get(node)));
    }

    @Override
    public CompletionStage<Optional<NodeStatistics>> statistics(NodeId node, Duration limit) {
        return CompletableFuture.completedFuture(Optional.empty());
    }

    @Override
    public CompletionStage<Optional<List<SlowRequest>>> slow(NodeId node, String table, int most, Duration limit) {
        return CompletableFuture.completedFuture(Optional.empty());
    }

    @Override
    public CompletionStage<Optional<Digest>> beginDigest(
            NodeId node, PartitionId partition, String comparison, Duration limit) {
        begun.add(node);
        return digest(node, partition, comparison, limit);
    }

    @Override
    public CompletionStage<Optional<Digest>> digest(
            NodeId node, PartitionId partition, String comparison, Duration limit) {
        return CompletableFuture.completedFuture(Optional.ofNullable(digests.get(node)));
    }
}
