package io.aitta.orchestrator;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.agent.NodeAgentClient;
import io.aitta.partition.agent.TestReports;
import io.aitta.partition.replica.Declined;
import io.aitta.proto.record.v1.NodeQuery;
import io.aitta.proto.record.v1.NodeReport;
import io.aitta.raft.GroupStatus;
import io.aitta.raft.Membership;
import io.aitta.topology.Epoch;
import io.aitta.topology.reconciler.PartitionReport;
import io.aitta.topology.reconciler.ReplicaCommand;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;

/** Node agents that return the reports of a test, and record the commands and requests that they get. Thread-safe. */
final class FakeNodeAgents extends NodeAgentClient {
    final List<ReplicaCommand> performed = new CopyOnWriteArrayList<>();
    final List<NodeId> asked = new CopyOnWriteArrayList<>();
    /** The timeout of each request in {@link #asked}. */
    final List<Duration> timeouts = new CopyOnWriteArrayList<>();

    private final Map<PartitionId, PartitionReport> reports = new HashMap<>();
    private volatile boolean following;
    /** The partitions of which every node still has some data when it is asked to describe them. */
    final Set<PartitionId> leftovers = ConcurrentHashMap.newKeySet();

    private final Map<NodeId, CompletableFuture<List<PartitionReport>>> held = new HashMap<>();

    FakeNodeAgents() {
        super(null, null);
    }

    synchronized void reports(PartitionReport report) {
        reports.put(report.partition(), report);
    }

    /** Simulates a group that executes every command at once, and whose members all have the same entries. */
    synchronized void follow(PartitionReport first) {
        reports(first);
        following = true;
    }

    private synchronized void follow(ReplicaCommand command) {
        PartitionReport now = reports.get(command.partition());
        if (now == null || !now.primary().equals(command.primary())) {
            return;
        }
        Membership members = now.membership();
        if (command instanceof ReplicaCommand.AddLearner add && !members.contains(add.learner())) {
            members = members.withLearner(add.learner());
        } else if (command instanceof ReplicaCommand.Promote promote && members.isLearner(promote.learner())) {
            members = members.promoted(promote.learner());
        } else if (command instanceof ReplicaCommand.Remove remove) {
            members = members.without(remove.member());
        }
        var peers = new HashMap<NodeId, GroupStatus.Peer>();
        members.all().stream()
                .filter(member -> !member.equals(now.primary()))
                .forEach(member -> peers.put(member, new GroupStatus.Peer(now.last(), true, false, true, false)));
        reports(new PartitionReport(
                now.partition(),
                now.primary(),
                now.term(),
                true,
                false,
                true,
                null,
                now.commit(),
                now.last(),
                members,
                peers,
                Epoch.ZERO));
    }

    /** Delays the next reports of the node until the returned future is completed. */
    synchronized CompletableFuture<List<PartitionReport>> hold(NodeId node) {
        var response = new CompletableFuture<List<PartitionReport>>();
        held.put(node, response);
        return response;
    }

    @Override
    public synchronized CompletionStage<List<PartitionReport>> reports(
            NodeId node, Collection<PartitionId> partitions, Duration limit) {
        timeouts.add(limit);
        asked.add(node);
        var response = held.remove(node);
        return response != null
                ? response
                : CompletableFuture.completedFuture(reports.values().stream()
                        .filter(report -> report.primary().equals(node) && partitions.contains(report.partition()))
                        .map(report -> following ? report.withEpoch(new Epoch(Long.MAX_VALUE)) : report)
                        .toList());
    }

    @Override
    public CompletionStage<List<Declined>> perform(NodeId node, List<ReplicaCommand> commands, Duration limit) {
        performed.addAll(commands);
        if (following) {
            commands.forEach(this::follow);
        }
        return CompletableFuture.completedFuture(List.of());
    }

    @Override
    public CompletionStage<Optional<NodeReport>> status(NodeId node, NodeQuery query, Duration limit) {
        var report = NodeReport.newBuilder();
        query.getPartitionsList().stream()
                .filter(partition -> leftovers.contains(PartitionId.parse(partition)))
                .forEach(partition -> report.putReplicas(partition, TestReports.FAILED));
        return CompletableFuture.completedFuture(Optional.of(report.build()));
    }
}
