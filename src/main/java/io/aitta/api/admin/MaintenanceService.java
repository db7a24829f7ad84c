package io.aitta.api.admin;

import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.orchestrator.TopologyView;
import io.aitta.proto.record.v1.MaintenanceCommand;
import io.aitta.proto.record.v1.ReplicaReport;
import io.aitta.proto.v1.BeginMaintenanceRequest;
import io.aitta.proto.v1.BeginMaintenanceResponse;
import io.aitta.proto.v1.CanStopRequest;
import io.aitta.proto.v1.CanStopResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.StopObstacle;
import io.aitta.topology.Topology;
import io.aitta.topology.rules.MaintenanceRules;
import io.aitta.topology.rules.StopRules;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;

/**
 * Applies the {@link StopRules} to the replicas' live state, and asks the orchestrator for maintenance if they find no
 * obstacle. Thread-safe.
 */
record MaintenanceService(AdminCommandSender commands, TopologyView view, LiveStateCollector live) {
    private static final int MAX_OBSTACLES = 1_000;

    /** How often a request is checked if other requests keep being granted first. */
    private static final int MAX_ATTEMPTS = 10;

    /** Time for the topology with the other grant to reach this node. */
    private static final long RETRY_MILLIS = 200;

    /** The rules for the state in {@code reports}, which must include the primaries' reports on their groups. */
    static StopRules rules(Topology topology, LiveStateCollector.Reports reports, Predicate<NodeId> hasFault) {
        var up = new HashSet<>(reports.up());
        up.removeIf(hasFault);
        return new StopRules(topology, up, (partition, node) -> isCaughtUp(reports, partition, node));
    }

    /** The primary of an idle group does not notice that a replica has failed, so the replica's own report counts too. */
    private static boolean isCaughtUp(LiveStateCollector.Reports reports, PartitionId partition, NodeId node) {
        return reports.group(partition)
                        .filter(group -> group.isCaughtUp(node, PartitionChecks.MAX_LAG))
                        .isPresent()
                && reports.replica(partition, node)
                        .map(ReplicaReport::getState)
                        .filter(state -> !state.getFailed() && !state.getRestored())
                        .isPresent();
    }

    CompletionStage<CanStopResponse> canStop(CanStopRequest request, Call call) {
        Topology topology = view.current();
        Set<NodeId> nodes = select(topology, request.getNodesList(), request.getZone());
        return obstacles(topology, nodes, request.getAllowDowntime(), call)
                .thenApply(obstacles -> CanStopResponse.newBuilder()
                        .addAllNodes(ids(nodes))
                        .addAllObstacles(obstacles.subList(0, Math.min(MAX_OBSTACLES, obstacles.size())))
                        .setObstaclesLeftOut(Math.max(0, obstacles.size() - MAX_OBSTACLES))
                        .build());
    }

    CompletionStage<BeginMaintenanceResponse> beginMaintenance(BeginMaintenanceRequest request, Call call) {
        commands.check(MaintenanceCommand.newBuilder().setRequest(request).build());
        return attempt(request, call, 1);
    }

    private CompletionStage<BeginMaintenanceResponse> attempt(BeginMaintenanceRequest request, Call call, int number) {
        Topology topology = view.current();
        Set<NodeId> nodes = select(topology, request.getNodesList(), request.getZone());
        // Name the nodes that were checked, because another node may join the zone meanwhile.
        var command = MaintenanceCommand.newBuilder()
                .setRequest(request.toBuilder().clearZone().clearNodes().addAllNodes(ids(nodes)))
                .setCheckedEpoch(topology.epoch().value())
                .build();
        return obstacles(topology, nodes, request.getAllowDowntime(), call)
                .thenCompose(obstacles -> {
                    if (!obstacles.isEmpty()) {
                        throw AdminCommandSender.rejected(MaintenanceRules.rejection(obstacles));
                    }
                    return commands.send(command, call);
                })
                .thenApply(done -> BeginMaintenanceResponse.newBuilder()
                        .setEpoch(done.epoch())
                        .addAllNodes(ids(nodes))
                        .build())
                .exceptionallyCompose(failure -> {
                    boolean isOvertaken = failure.getCause() instanceof ApiException rejected
                            && rejected.reason() == ErrorReason.STALE_EPOCH;
                    if (!isOvertaken || number == MAX_ATTEMPTS) {
                        return CompletableFuture.failedStage(failure);
                    }
                    var later = CompletableFuture.delayedExecutor(RETRY_MILLIS, TimeUnit.MILLISECONDS);
                    return CompletableFuture.supplyAsync(() -> attempt(request, call, number + 1), later)
                            .thenCompose(stage -> stage);
                });
    }

    private CompletionStage<List<StopObstacle>> obstacles(
            Topology topology, Set<NodeId> nodes, boolean allowDowntime, Call call) {
        var affected = topology.partitions().stream()
                .filter(partition -> partition.replicas().stream().anyMatch(replica -> nodes.contains(replica.node())))
                .toList();
        return live.ofGroups(affected, call.deadlineNanos())
                .thenApply(reports -> rules(
                                topology,
                                reports,
                                node -> live.health().faultOf(node).isPresent())
                        .obstacles(nodes, allowDowntime));
    }

    private static Set<NodeId> select(Topology topology, List<String> ids, String zone) {
        return MaintenanceRules.select(topology, ids, zone, AdminCommandSender::rejected);
    }

    private static List<String> ids(Set<NodeId> nodes) {
        return nodes.stream().map(NodeId::value).toList();
    }
}
