package io.aitta.api.admin;

import com.google.protobuf.Message;
import io.aitta.common.NodeId;
import io.aitta.common.counts.Counts;
import io.aitta.orchestrator.TestViews;
import io.aitta.platform.health.ClusterHealth.NodeState;
import io.aitta.proto.v1.GetInfoResponse;
import io.aitta.proto.v1.ListMigrationsResponse;
import io.aitta.proto.v1.ListNodesResponse;
import io.aitta.proto.v1.ListPartitionsResponse;
import io.aitta.proto.v1.MigrationPhase;
import io.aitta.proto.v1.Topology;
import io.aitta.topology.reconciler.LargeCluster;
import java.util.Map;

/** What the admin API would respond in a simulated cluster. */
public final class SimulatedResponses {
    private SimulatedResponses() {}

    /** The responses by the end of their HTTP paths. */
    public static Map<String, Message> of(LargeCluster cluster) {
        var health = new FakeNodes();
        cluster.topology()
                .nodes()
                .forEach(node -> health.with(
                        node.id().value(), cluster.down().contains(node.id()) ? NodeState.DOWN : NodeState.UP));
        Topology topology;
        try (var messages = new TopologyMessageCache(TestViews.of(cluster.topology()), health)) {
            topology = messages.current();
        }
        var nodes = ListNodesResponse.newBuilder()
                .setEpoch(topology.getEpoch())
                .addAllNodes(topology.getNodesList())
                .setCounts(Counts.of(topology));
        var partitions = ListPartitionsResponse.newBuilder()
                .setEpoch(topology.getEpoch())
                .addAllPartitions(topology.getPartitionsList());
        var moves = ListMigrationsResponse.newBuilder()
                .setPlanned(cluster.planned())
                .setBalance(cluster.balance());
        cluster.topology()
                .moves()
                .inProgress()
                .forEach(move -> moves.addMigrations(
                        move.message().toBuilder().setPhase(MigrationPhase.MIGRATION_PHASE_WAITING)));
        return Map.of(
                "/topology", topology,
                "/nodes", nodes.build(),
                "/partitions", partitions.build(),
                "/migrations", moves.build(),
                "/info", info(cluster, topology));
    }

    private static GetInfoResponse info(LargeCluster cluster, Topology topology) {
        var info = GetInfoResponse.newBuilder().setCounts(Counts.of(topology));
        for (var node : topology.getNodesList()) {
            var status = info.addNodesBuilder().setNode(node.getId());
            var usage = cluster.usage().nodes().get(new NodeId(node.getId()));
            if (usage != null) {
                status.setResponded(true)
                        .setLoadShare(usage.loadShare())
                        .setBytesShare(usage.bytesShare())
                        .setStoreBytes(usage.storedBytes())
                        .setDiskBytes(usage.capacityBytes())
                        .setDiskFreeBytes(usage.capacityBytes() - usage.storedBytes())
                        .getProcessBuilder()
                        .setCpuCores(usage.usedCores());
            }
        }
        return info.build();
    }
}
