package io.aitta.api.admin;

import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.TopologySource;
import io.aitta.common.Names;
import io.aitta.common.NodeId;
import io.aitta.common.counts.Counts;
import io.aitta.orchestrator.TopologyView;
import io.aitta.proto.record.v1.LoadReport;
import io.aitta.proto.record.v1.NodeQuery;
import io.aitta.proto.record.v1.RemovedNodeRecord;
import io.aitta.proto.v1.DescribeNodeRequest;
import io.aitta.proto.v1.DescribeNodeResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.GetUpgradeStatusResponse;
import io.aitta.proto.v1.ListNodesRequest;
import io.aitta.proto.v1.ListNodesResponse;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.NodeLoad;
import io.aitta.proto.v1.NodeState;
import io.aitta.proto.v1.NodeStatus;
import io.aitta.proto.v1.PartitionName;
import io.aitta.proto.v1.RemoveNodeRequest;
import io.aitta.proto.v1.RemoveNodeResponse;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Rejection;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.Upgrade;
import io.aitta.topology.balancer.UnmovableReplicas;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.stream.Stream;

/**
 * Describes nodes from the topology and their own reports, and sends requested changes to the orchestrator.
 * Thread-safe.
 */
record NodeService(AdminCommandSender commands, TopologyView view, TopologySource messages, LiveStateCollector live) {
    /** The maximum number of removed nodes in a response. */
    private static final int REMOVED_SHOWN = 10;

    CompletionStage<ListNodesResponse> listNodes(ListNodesRequest request) {
        var now = messages.current();
        return CompletableFuture.completedFuture(ListNodesResponse.newBuilder()
                .setEpoch(now.getEpoch())
                .addAllNodes(now.getNodesList())
                .addAllNodes(removedNodes(view.current(), now))
                .setCounts(Counts.of(now))
                .setMinorityWarning(
                        MinorityView.of(view.current(), live.health().up()::contains)
                                .map(MinorityView::warning)
                                .orElse(""))
                .build());
    }

    /**
     * Returns the most recently removed nodes, the newest last. A node is omitted if a node in {@code now} has its id.
     */
    static List<Node> removedNodes(Topology topology, io.aitta.proto.v1.Topology now) {
        // The topology lists removed data directories, not node ids. One id can appear several times in that list, and
        // may also belong to a current node.
        var removed = new LinkedHashSet<String>();
        for (RemovedNodeRecord node : topology.removed()) {
            removed.remove(node.getNode());
            removed.add(node.getNode());
        }
        now.getNodesList().forEach(node -> removed.remove(node.getId()));
        return removed.stream()
                .skip(Math.max(0, removed.size() - REMOVED_SHOWN))
                .map(id -> Node.newBuilder()
                        .setId(id)
                        .setState(NodeState.NODE_STATE_REMOVED)
                        .build())
                .toList();
    }

    CompletionStage<GetUpgradeStatusResponse> upgradeStatus() {
        Topology topology = view.current();
        if (topology.knownClusterVersion() == 0) {
            throw ApiException.of(ErrorReason.NO_ORCHESTRATOR, "this node has not received the topology yet");
        }
        var upgrade = new Upgrade(topology);
        int target = upgrade.targetVersion();
        return CompletableFuture.completedFuture(GetUpgradeStatusResponse.newBuilder()
                .setEpoch(topology.epoch().value())
                .setClusterVersion(topology.clusterVersion())
                .setTargetVersion(target)
                .setObstacle(upgrade.obstacleTo(target, live.health().up())
                        .map(Rejection::message)
                        .orElse(""))
                .addAllNodes(messages.current().getNodesList().stream()
                        .filter(node -> node.getState() != NodeState.NODE_STATE_JOINING)
                        .toList())
                .build());
    }

    CompletionStage<DescribeNodeResponse> describeNode(DescribeNodeRequest request, Call call) {
        var now = messages.current();
        Node known = Stream.concat(now.getNodesList().stream(), removedNodes(view.current(), now).stream())
                .filter(candidate -> candidate.getId().equals(request.getNode()))
                .findFirst()
                .orElseThrow(() -> noSuchNode(now, request.getNode()));
        Topology topology = view.current();
        var node = new NodeId(request.getNode());
        var message =
                DescribeNodeResponse.newBuilder().setEpoch(topology.epoch().value());
        long deadlineNanos = call.deadlineNanos();
        var query = NodeQuery.newBuilder().setLoad(true).build();
        var described = live.ofNodes(List.of(node), query, topology.partitionsOn(node), deadlineNanos);
        return live.migrations(
                        topology,
                        move -> move.to().filter(node::equals).isPresent()
                                || move.from().filter(node::equals).isPresent(),
                        deadlineNanos)
                .thenCombine(described, (moves, reports) -> {
                    var itself = known.toBuilder();
                    reports.node(node).ifPresent(report -> itself.setLoad(load(report.getLoad())));
                    message.setNode(itself).addAllMigrations(moves);
                    UnmovableReplicas.on(topology, node, live.health().up())
                            .forEach(some -> message.addStranded(some.sentence()));
                    return message.addAllPartitions(LivePartition.on(node, topology, reports))
                            .build();
                });
    }

    private static NodeLoad load(LoadReport load) {
        NodeStatus status = load.getStatus();
        return NodeLoad.newBuilder()
                .setStoreBytes(status.getStoreBytes())
                .setJournalBytes(status.getJournalBytes())
                .setWritesPerSecond(status.getOperationsPerSecond())
                .setReadsPerSecond(status.getKeysReadPerSecond())
                .setUptimeMillis(status.getUptimeMillis())
                .addAllPrimaryTransferMillis(load.getPrimaryTransferMillisList())
                .build();
    }

    CompletionStage<RemoveNodeResponse> removeNode(RemoveNodeRequest request, Call call) {
        commands.check(request);
        Topology topology = view.current();
        Set<NodeId> up = live.health().up();
        var consequences = consequences(topology, new NodeId(request.getNode()), up, request.getForce());
        if (!request.getDryRun()) {
            return commands.send(request, call)
                    .thenApply(done -> consequences.setEpoch(done.epoch()).build());
        }
        AdminCommandSender.dryRun(topology, request, up);
        return CompletableFuture.completedFuture(
                consequences.setEpoch(topology.epoch().value()).build());
    }

    static ApiException noSuchNode(io.aitta.proto.v1.Topology topology, String id) {
        var nodes = topology.getNodesList().stream().map(Node::getId).toList();
        return ApiException.inField(ErrorReason.NODE_NOT_FOUND, "node", Names.noSuchNode(id, nodes));
    }

    /** Lists what is lost if the node never comes back. Without force the node must be empty, so nothing is lost. */
    private static RemoveNodeResponse.Builder consequences(
            Topology topology, NodeId node, Set<NodeId> up, boolean force) {
        var message = RemoveNodeResponse.newBuilder();
        var held = topology.partitionsOn(node);
        message.setReplicasToReplace(held.size());
        if (!force) {
            return message;
        }
        for (PartitionInfo partition : held) {
            var voters = partition.voters();
            long left = voters.stream()
                    .filter(voter -> !voter.equals(node) && up.contains(voter))
                    .count();
            if (voters.contains(node) && left < voters.size() / 2 + 1) {
                message.addWithoutMajority(name(partition));
            }
            boolean isLast = partition.replicas().stream()
                    .map(ReplicaInfo::node)
                    .filter(other -> !other.equals(node))
                    .noneMatch(other ->
                            topology.node(other).filter(info -> !info.lost()).isPresent());
            if (isLast) {
                message.addLost(name(partition));
            }
        }
        return message;
    }

    private static PartitionName name(PartitionInfo partition) {
        return PartitionName.newBuilder()
                .setTable(partition.id().table())
                .setPartition(partition.id().partition())
                .build();
    }
}
