package io.aitta.api.admin;

import com.google.common.collect.Table;
import com.google.common.collect.TreeBasedTable;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.agent.Digest;
import io.aitta.partition.agent.NodeAgentClient;
import io.aitta.platform.health.FakeHealth;
import io.aitta.proto.record.v1.NodeQuery;
import io.aitta.proto.record.v1.NodeReport;
import io.aitta.proto.record.v1.ReplicaReport;
import io.aitta.topology.reconciler.PartitionReport;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;

/** Fake nodes and node agents. A test sets their states and reports. */
final class FakeNodes extends FakeHealth {
    final Map<NodeId, NodeState> health = new TreeMap<>();
    final Table<NodeId, PartitionId, ReplicaReport> replicas = TreeBasedTable.create();
    final List<PartitionReport> groups = new ArrayList<>();
    /** Nodes that do not respond. Requests for their state complete at once, as if the timeout had passed. */
    final List<NodeId> silent = new ArrayList<>();

    /** Nodes whose replication connections work although they are not up. */
    final List<NodeId> voting = new ArrayList<>();

    final List<NodeId> asked = new ArrayList<>();
    /** What the nodes report beside their replicas. */
    final Map<NodeId, NodeReport> reports = new TreeMap<>();
    /** What a node reports from the second request on. */
    final Map<NodeId, NodeReport> later = new TreeMap<>();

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

    void replica(String node, PartitionId partition, ReplicaReport report) {
        replicas.put(new NodeId(node), partition, report);
    }

    void report(NodeId node, Consumer<NodeReport.Builder> change) {
        var report = reports.getOrDefault(node, NodeReport.getDefaultInstance()).toBuilder();
        change.accept(report);
        reports.put(node, report.build());
    }

    @Override
    public Collection<Member> members() {
        var members = new ArrayList<Member>();
        health.forEach((node, state) ->
                members.add(new Member(node, 1, addressOf(node.value()), 7404, state, members.size(), true)));
        return members;
    }

    final NodeAgentClient agents = new NodeAgentClient(null, null) {
        @Override
        public CompletionStage<Optional<NodeReport>> status(NodeId node, NodeQuery query, Duration limit) {
            asked.add(node);
            var report = reports.getOrDefault(node, NodeReport.getDefaultInstance()).toBuilder();
            if (later.containsKey(node)) {
                reports.put(node, later.remove(node));
            }
            replicas.row(node).forEach((partition, replica) -> {
                if (query.getPartitionsList().contains(partition.encoded())) {
                    report.putReplicas(partition.encoded(), replica);
                }
            });
            if (!query.getLoad()) {
                report.clearLoad();
            }
            return CompletableFuture.completedFuture(
                    silent.contains(node) ? Optional.empty() : Optional.of(report.build()));
        }

        @Override
        public CompletionStage<List<PartitionReport>> reports(
                NodeId node, Collection<PartitionId> partitions, Duration limit) {
            return CompletableFuture.completedFuture(groups.stream()
                    .filter(report -> report.primary().equals(node) && partitions.contains(report.partition()))
                    .toList());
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
    };
}
