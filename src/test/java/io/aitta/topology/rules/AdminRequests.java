package io.aitta.topology.rules;

import com.google.protobuf.Message;
import io.aitta.common.NodeId;
import io.aitta.proto.record.v1.MaintenanceCommand;
import io.aitta.proto.v1.AddReplicaRequest;
import io.aitta.proto.v1.AlterTableRequest;
import io.aitta.proto.v1.BeginMaintenanceRequest;
import io.aitta.proto.v1.CancelMigrationRequest;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.DrainNodeRequest;
import io.aitta.proto.v1.DropTableRequest;
import io.aitta.proto.v1.EndMaintenanceRequest;
import io.aitta.proto.v1.FinalizeUpgradeRequest;
import io.aitta.proto.v1.MigrateRequest;
import io.aitta.proto.v1.MoveToRegionRequest;
import io.aitta.proto.v1.PauseBalancingRequest;
import io.aitta.proto.v1.RebalanceRequest;
import io.aitta.proto.v1.RecoverPartitionRequest;
import io.aitta.proto.v1.RemoveNodeRequest;
import io.aitta.proto.v1.RemoveReplicaRequest;
import io.aitta.proto.v1.SetNodeWeightRequest;
import io.aitta.proto.v1.SetNodeZoneRequest;
import io.aitta.proto.v1.SetPlacementRequest;
import io.aitta.proto.v1.SetTableLearnersRequest;
import io.aitta.proto.v1.SetTableReplicasRequest;
import io.aitta.proto.v1.SplitTableRequest;
import io.aitta.proto.v1.TableOptions;
import io.aitta.proto.v1.TransferPrimaryRequest;
import io.aitta.proto.v1.UndrainNodeRequest;
import io.aitta.topology.Topology;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;

/** Short forms of the requests that are admin commands. */
public final class AdminRequests {
    private AdminRequests() {}

    /** @param partitions empty: a single-partition table */
    public static CreateTableRequest createTable(
            String name, OptionalInt partitions, OptionalInt replicas, TableOptions options) {
        var request = CreateTableRequest.newBuilder()
                .setName(name)
                .setSinglePartition(partitions.isEmpty())
                .setOptions(options);
        partitions.ifPresent(request::setPartitions);
        replicas.ifPresent(request::setReplicas);
        return request.build();
    }

    public static AlterTableRequest alterTable(String name, TableOptions options) {
        return AlterTableRequest.newBuilder().setName(name).setOptions(options).build();
    }

    /** @param partitions empty: cancels */
    public static SplitTableRequest splitTable(String name, OptionalInt partitions) {
        var request = SplitTableRequest.newBuilder().setName(name).setCancel(true);
        partitions.ifPresent(request::setPartitions);
        return request.build();
    }

    public static DropTableRequest dropTable(String name) {
        return DropTableRequest.newBuilder().setName(name).build();
    }

    public static SetNodeWeightRequest setNodeWeight(NodeId node, int weight) {
        return SetNodeWeightRequest.newBuilder()
                .setNode(node.value())
                .setWeight(weight)
                .build();
    }

    public static SetNodeZoneRequest setNodeZone(NodeId node, String zone) {
        return SetNodeZoneRequest.newBuilder()
                .setNode(node.value())
                .setZone(zone)
                .build();
    }

    public static DrainNodeRequest drainNode(NodeId node, Optional<NodeId> replacement) {
        return DrainNodeRequest.newBuilder()
                .setNode(node.value())
                .setReplacement(name(replacement))
                .build();
    }

    public static UndrainNodeRequest undrainNode(NodeId node) {
        return UndrainNodeRequest.newBuilder().setNode(node.value()).build();
    }

    /** @param checked the topology for which no obstacle was found in the replicas' live state */
    public static MaintenanceCommand beginMaintenance(
            Topology checked, Collection<NodeId> nodes, Duration duration, boolean untilRestart) {
        return MaintenanceCommand.newBuilder()
                .setCheckedEpoch(checked.epoch().value())
                .setRequest(BeginMaintenanceRequest.newBuilder()
                        .addAllNodes(nodes.stream().map(NodeId::value).toList())
                        .setDurationMillis(duration.toMillis())
                        .setUntilRestart(untilRestart))
                .build();
    }

    public static EndMaintenanceRequest endMaintenance(NodeId node) {
        return EndMaintenanceRequest.newBuilder().addNodes(node.value()).build();
    }

    public static RemoveNodeRequest removeNode(NodeId node, boolean force) {
        return RemoveNodeRequest.newBuilder()
                .setNode(node.value())
                .setForce(force)
                .build();
    }

    public static SetTableReplicasRequest setReplicas(String table, int replicas) {
        return SetTableReplicasRequest.newBuilder()
                .setTable(table)
                .setReplicas(replicas)
                .build();
    }

    public static SetTableLearnersRequest setLearners(String table, String zone, int count) {
        return SetTableLearnersRequest.newBuilder()
                .setTable(table)
                .setZone(zone)
                .setCount(count)
                .build();
    }

    /** Adds a replica if only {@code to} is given, and removes one if only {@code from} is. */
    public static Message moveReplica(
            String table,
            int partition,
            Optional<NodeId> from,
            Optional<NodeId> to,
            boolean learner,
            OptionalLong epoch) {
        Message.Builder request;
        if (from.isPresent() == to.isPresent()) {
            request = MigrateRequest.newBuilder()
                    .setTable(table)
                    .setPartition(partition)
                    .setFrom(name(from))
                    .setTo(name(to));
        } else if (to.isPresent()) {
            request = AddReplicaRequest.newBuilder()
                    .setTable(table)
                    .setPartition(partition)
                    .setNode(name(to))
                    .setLearner(learner);
        } else {
            request = RemoveReplicaRequest.newBuilder()
                    .setTable(table)
                    .setPartition(partition)
                    .setNode(name(from));
        }
        epoch.ifPresent(expected ->
                request.setField(request.getDescriptorForType().findFieldByName("expected_epoch"), expected));
        return request.build();
    }

    /** For the cluster and all its tables. */
    public static SetPlacementRequest place(String voters, Map<String, Integer> learners) {
        return SetPlacementRequest.newBuilder()
                .addVoterZones(voters)
                .putAllLearners(learners)
                .build();
    }

    public static MoveToRegionRequest moveToRegion(String region) {
        return MoveToRegionRequest.newBuilder().setRegion(region).build();
    }

    public static CancelMigrationRequest cancelMove(long id) {
        return CancelMigrationRequest.newBuilder().setId(id).build();
    }

    public static TransferPrimaryRequest preferPrimary(String table, int partition, NodeId node) {
        return TransferPrimaryRequest.newBuilder()
                .setTable(table)
                .setPartition(partition)
                .setNode(node.value())
                .build();
    }

    public static RebalanceRequest rebalance(Optional<String> table, OptionalLong epoch) {
        var request = RebalanceRequest.newBuilder().setTable(table.orElse(""));
        epoch.ifPresent(request::setExpectedEpoch);
        return request.build();
    }

    public static PauseBalancingRequest pauseBalancing(boolean paused) {
        return PauseBalancingRequest.newBuilder().setPaused(paused).build();
    }

    public static RecoverPartitionRequest recoverPartition(String table, int partition, List<NodeId> survivors) {
        return RecoverPartitionRequest.newBuilder()
                .setTable(table)
                .setPartition(partition)
                .addAllSurvivors(survivors.stream().map(NodeId::value).toList())
                .setAcceptLoss(true)
                .build();
    }

    private static String name(Optional<NodeId> node) {
        return node.map(NodeId::value).orElse("");
    }

    public static FinalizeUpgradeRequest finalizeUpgrade(int version) {
        return FinalizeUpgradeRequest.newBuilder().setClusterVersion(version).build();
    }
}
