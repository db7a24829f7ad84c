package io.aitta.api.admin;

import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.orchestrator.RegionFailover;
import io.aitta.proto.v1.AddReplicaRequest;
import io.aitta.proto.v1.Admin;
import io.aitta.proto.v1.AlterTableRequest;
import io.aitta.proto.v1.AlterTableResponse;
import io.aitta.proto.v1.AlterUserRequest;
import io.aitta.proto.v1.BeginMaintenanceRequest;
import io.aitta.proto.v1.BeginMaintenanceResponse;
import io.aitta.proto.v1.CanStopRequest;
import io.aitta.proto.v1.CanStopResponse;
import io.aitta.proto.v1.CancelMigrationRequest;
import io.aitta.proto.v1.ChangeResponse;
import io.aitta.proto.v1.ChangeSettingResponse;
import io.aitta.proto.v1.ChangeUserResponse;
import io.aitta.proto.v1.CheckClusterRequest;
import io.aitta.proto.v1.CheckClusterResponse;
import io.aitta.proto.v1.CompareReplicasRequest;
import io.aitta.proto.v1.CompareReplicasResponse;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.CreateTableResponse;
import io.aitta.proto.v1.CreateUserRequest;
import io.aitta.proto.v1.DescribeNodeRequest;
import io.aitta.proto.v1.DescribeNodeResponse;
import io.aitta.proto.v1.DescribePartitionRequest;
import io.aitta.proto.v1.DescribePartitionResponse;
import io.aitta.proto.v1.DescribeTableRequest;
import io.aitta.proto.v1.DescribeTableResponse;
import io.aitta.proto.v1.DiffTopologyRequest;
import io.aitta.proto.v1.DiffTopologyResponse;
import io.aitta.proto.v1.DrainNodeRequest;
import io.aitta.proto.v1.DropTableRequest;
import io.aitta.proto.v1.DropTableResponse;
import io.aitta.proto.v1.EndMaintenanceRequest;
import io.aitta.proto.v1.EndSnapshotRequest;
import io.aitta.proto.v1.EndSnapshotResponse;
import io.aitta.proto.v1.FailOverRequest;
import io.aitta.proto.v1.FailOverResponse;
import io.aitta.proto.v1.FinalizeUpgradeRequest;
import io.aitta.proto.v1.GetDiskUsageRequest;
import io.aitta.proto.v1.GetDiskUsageResponse;
import io.aitta.proto.v1.GetInfoRequest;
import io.aitta.proto.v1.GetInfoResponse;
import io.aitta.proto.v1.GetSlowLogRequest;
import io.aitta.proto.v1.GetSlowLogResponse;
import io.aitta.proto.v1.GetTopRequest;
import io.aitta.proto.v1.GetTopResponse;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.GetUpgradeStatusRequest;
import io.aitta.proto.v1.GetUpgradeStatusResponse;
import io.aitta.proto.v1.ListMigrationsRequest;
import io.aitta.proto.v1.ListMigrationsResponse;
import io.aitta.proto.v1.ListNodesRequest;
import io.aitta.proto.v1.ListNodesResponse;
import io.aitta.proto.v1.ListPartitionsRequest;
import io.aitta.proto.v1.ListPartitionsResponse;
import io.aitta.proto.v1.ListSettingsRequest;
import io.aitta.proto.v1.ListSettingsResponse;
import io.aitta.proto.v1.ListSnapshotsRequest;
import io.aitta.proto.v1.ListSnapshotsResponse;
import io.aitta.proto.v1.ListTablesRequest;
import io.aitta.proto.v1.ListTablesResponse;
import io.aitta.proto.v1.ListUsersRequest;
import io.aitta.proto.v1.ListUsersResponse;
import io.aitta.proto.v1.ListWatchesRequest;
import io.aitta.proto.v1.ListWatchesResponse;
import io.aitta.proto.v1.MigrateRequest;
import io.aitta.proto.v1.MigrateResponse;
import io.aitta.proto.v1.MoveToRegionRequest;
import io.aitta.proto.v1.PauseBalancingRequest;
import io.aitta.proto.v1.RebalanceRequest;
import io.aitta.proto.v1.RebalanceResponse;
import io.aitta.proto.v1.RecordBackupRequest;
import io.aitta.proto.v1.RecoverPartitionRequest;
import io.aitta.proto.v1.RemoveNodeRequest;
import io.aitta.proto.v1.RemoveNodeResponse;
import io.aitta.proto.v1.RemoveReplicaRequest;
import io.aitta.proto.v1.ResetSettingRequest;
import io.aitta.proto.v1.ResumeLocksRequest;
import io.aitta.proto.v1.RevokeUserRequest;
import io.aitta.proto.v1.RotateTokenRequest;
import io.aitta.proto.v1.SetNodeWeightRequest;
import io.aitta.proto.v1.SetNodeZoneRequest;
import io.aitta.proto.v1.SetPlacementRequest;
import io.aitta.proto.v1.SetSettingRequest;
import io.aitta.proto.v1.SetTableLearnersRequest;
import io.aitta.proto.v1.SetTableReplicasRequest;
import io.aitta.proto.v1.SplitTableRequest;
import io.aitta.proto.v1.SplitTableResponse;
import io.aitta.proto.v1.Topology;
import io.aitta.proto.v1.TransferPrimaryRequest;
import io.aitta.proto.v1.TransferPrimaryResponse;
import io.aitta.proto.v1.UndrainNodeRequest;
import io.aitta.proto.v1.WatchTopologyRequest;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.Function;
import org.apache.pekko.NotUsed;
import org.apache.pekko.stream.javadsl.Source;

/**
 * The Admin service for one call. A request that only changes the topology is sent to the orchestrator as it is. The
 * other methods delegate to the class for their subject. If a request fails, the method throws an
 * {@link io.aitta.api.ApiException}, or its stage fails with one.
 */
record AdminService(
        AdminCommandSender commands,
        TableService tables,
        NodeService nodes,
        MaintenanceService maintenance,
        UserService users,
        SettingsService settings,
        ReplicaService replicas,
        TopologyService topology,
        TopologyWatch topologyWatch,
        InfoService info,
        DiskUsageService diskUsage,
        OpenService open,
        CheckService checks,
        ReplicaComparison comparison,
        Function<FailOverRequest, CompletionStage<RegionFailover.Outcome>> failover,
        Consumer<RecordBackupRequest> continuousBackup,
        Call call)
        implements Admin {
    @Override
    public CompletionStage<CreateTableResponse> createTable(CreateTableRequest request) {
        return tables.createTable(request, call);
    }

    @Override
    public CompletionStage<DropTableResponse> dropTable(DropTableRequest request) {
        return tables.dropTable(request, call);
    }

    @Override
    public CompletionStage<AlterTableResponse> alterTable(AlterTableRequest request) {
        return tables.alterTable(request, call);
    }

    @Override
    public CompletionStage<SplitTableResponse> splitTable(SplitTableRequest request) {
        return tables.splitTable(request, call);
    }

    @Override
    public CompletionStage<ListTablesResponse> listTables(ListTablesRequest request) {
        return tables.listTables(request).thenApply(visible()::filter);
    }

    @Override
    public CompletionStage<DescribeTableResponse> describeTable(DescribeTableRequest request) {
        return tables.describeTable(request);
    }

    @Override
    public CompletionStage<ListNodesResponse> listNodes(ListNodesRequest request) {
        return nodes.listNodes(request).thenApply(visible()::filter);
    }

    @Override
    public CompletionStage<ListPartitionsResponse> listPartitions(ListPartitionsRequest request) {
        return replicas.listPartitions(request, call);
    }

    @Override
    public CompletionStage<Topology> getTopology(GetTopologyRequest request) {
        return topology.getTopology(request).thenApply(visible()::filter);
    }

    @Override
    public CompletionStage<DiffTopologyResponse> diffTopology(DiffTopologyRequest request) {
        return topology.diffTopology(request);
    }

    @Override
    public Source<Topology, NotUsed> watchTopology(WatchTopologyRequest request) {
        return topologyWatch.watchTopology(request, visible()::filter);
    }

    @Override
    public CompletionStage<DescribeNodeResponse> describeNode(DescribeNodeRequest request) {
        return nodes.describeNode(request, call);
    }

    @Override
    public CompletionStage<ChangeResponse> drainNode(DrainNodeRequest request) {
        return commands.change(request, call);
    }

    @Override
    public CompletionStage<ChangeResponse> undrainNode(UndrainNodeRequest request) {
        return commands.change(request, call);
    }

    @Override
    public CompletionStage<CanStopResponse> canStop(CanStopRequest request) {
        return maintenance.canStop(request, call);
    }

    @Override
    public CompletionStage<BeginMaintenanceResponse> beginMaintenance(BeginMaintenanceRequest request) {
        return maintenance.beginMaintenance(request, call);
    }

    @Override
    public CompletionStage<ChangeResponse> resumeLocks(ResumeLocksRequest request) {
        return commands.change(request, call);
    }

    @Override
    public CompletionStage<ChangeResponse> endMaintenance(EndMaintenanceRequest request) {
        return commands.change(request, call);
    }

    @Override
    public CompletionStage<RemoveNodeResponse> removeNode(RemoveNodeRequest request) {
        return nodes.removeNode(request, call);
    }

    @Override
    public CompletionStage<ChangeResponse> setNodeWeight(SetNodeWeightRequest request) {
        return commands.change(request, call);
    }

    @Override
    public CompletionStage<ChangeResponse> setNodeZone(SetNodeZoneRequest request) {
        return commands.change(request, call);
    }

    @Override
    public CompletionStage<DescribePartitionResponse> describePartition(DescribePartitionRequest request) {
        return replicas.describePartition(request, call);
    }

    @Override
    public CompletionStage<RebalanceResponse> rebalance(RebalanceRequest request) {
        return replicas.rebalance(request, call);
    }

    @Override
    public CompletionStage<ChangeResponse> pauseBalancing(PauseBalancingRequest request) {
        return commands.change(request, call);
    }

    @Override
    public CompletionStage<MigrateResponse> migrate(MigrateRequest request) {
        return replicas.migrate(request, call);
    }

    @Override
    public CompletionStage<MigrateResponse> addReplica(AddReplicaRequest request) {
        return replicas.addReplica(request, call);
    }

    @Override
    public CompletionStage<MigrateResponse> removeReplica(RemoveReplicaRequest request) {
        return replicas.removeReplica(request, call);
    }

    @Override
    public CompletionStage<TransferPrimaryResponse> transferPrimary(TransferPrimaryRequest request) {
        return replicas.transferPrimary(request, call);
    }

    @Override
    public CompletionStage<ListMigrationsResponse> listMigrations(ListMigrationsRequest request) {
        return replicas.listMigrations(request, call).thenApply(visible()::filter);
    }

    @Override
    public CompletionStage<ChangeResponse> cancelMigration(CancelMigrationRequest request) {
        return commands.change(request, call);
    }

    @Override
    public CompletionStage<ChangeResponse> setTableReplicas(SetTableReplicasRequest request) {
        return commands.change(request, call);
    }

    @Override
    public CompletionStage<ChangeResponse> setTableLearners(SetTableLearnersRequest request) {
        return commands.change(request, call);
    }

    @Override
    public CompletionStage<ChangeResponse> recoverPartition(RecoverPartitionRequest request) {
        return replicas.recoverPartition(request, call);
    }

    @Override
    public CompletionStage<ChangeResponse> setPlacement(SetPlacementRequest request) {
        return commands.change(request, call);
    }

    @Override
    public CompletionStage<ChangeResponse> moveToRegion(MoveToRegionRequest request) {
        return commands.change(request, call);
    }

    @Override
    public CompletionStage<FailOverResponse> failOver(FailOverRequest request) {
        return failover.apply(request).thenApply(outcome -> {
            if (outcome instanceof RegionFailover.Outcome.Rejected rejected) {
                throw AdminCommandSender.rejected(rejected.rejection());
            } else if (outcome instanceof RegionFailover.Outcome.Unknown unknown) {
                throw ApiException.outcomeUnknown(unknown.message(), call.isExpired());
            }
            return ((RegionFailover.Outcome.Done) outcome).response();
        });
    }

    @Override
    public CompletionStage<ListUsersResponse> listUsers(ListUsersRequest request) {
        return users.listUsers(request);
    }

    @Override
    public CompletionStage<ChangeUserResponse> createUser(CreateUserRequest request) {
        return users.change(request, request.getName(), call);
    }

    @Override
    public CompletionStage<ChangeUserResponse> alterUser(AlterUserRequest request) {
        return users.change(request, request.getName(), call);
    }

    @Override
    public CompletionStage<ChangeUserResponse> rotateToken(RotateTokenRequest request) {
        return users.change(request, request.getName(), call);
    }

    @Override
    public CompletionStage<ChangeUserResponse> revokeUser(RevokeUserRequest request) {
        return users.change(request, request.getName(), call);
    }

    @Override
    public CompletionStage<ListSettingsResponse> listSettings(ListSettingsRequest request) {
        return settings.listSettings(request, call);
    }

    @Override
    public CompletionStage<ChangeSettingResponse> setSetting(SetSettingRequest request) {
        return settings.setSetting(request, call);
    }

    @Override
    public CompletionStage<ChangeSettingResponse> resetSetting(ResetSettingRequest request) {
        return settings.resetSetting(request, call);
    }

    @Override
    public CompletionStage<GetUpgradeStatusResponse> getUpgradeStatus(GetUpgradeStatusRequest request) {
        return nodes.upgradeStatus();
    }

    @Override
    public CompletionStage<ChangeResponse> finalizeUpgrade(FinalizeUpgradeRequest request) {
        return commands.change(request, call);
    }

    @Override
    public CompletionStage<ChangeResponse> recordBackup(RecordBackupRequest request) {
        return commands.change(request, call).thenApply(response -> {
            if (request.getContinuous()) {
                continuousBackup.accept(request);
            }
            return response;
        });
    }

    @Override
    public CompletionStage<GetInfoResponse> getInfo(GetInfoRequest request) {
        return info.getInfo(request, call).thenApply(visible()::filter);
    }

    @Override
    public CompletionStage<GetSlowLogResponse> getSlowLog(GetSlowLogRequest request) {
        return info.getSlowLog(request, call);
    }

    @Override
    public CompletionStage<GetTopResponse> getTop(GetTopRequest request) {
        return info.getTop(request, call);
    }

    @Override
    public CompletionStage<GetDiskUsageResponse> getDiskUsage(GetDiskUsageRequest request) {
        return diskUsage.getDiskUsage(request, call);
    }

    @Override
    public CompletionStage<ListSnapshotsResponse> listSnapshots(ListSnapshotsRequest request) {
        return open.listSnapshots(request, call);
    }

    @Override
    public CompletionStage<EndSnapshotResponse> endSnapshot(EndSnapshotRequest request) {
        return open.endSnapshot(request, call);
    }

    @Override
    public CompletionStage<ListWatchesResponse> listWatches(ListWatchesRequest request) {
        return open.listWatches(request, call);
    }

    @Override
    public CompletionStage<CheckClusterResponse> checkCluster(CheckClusterRequest request) {
        return checks.checkCluster(request, call);
    }

    @Override
    public CompletionStage<CompareReplicasResponse> compareReplicas(CompareReplicasRequest request) {
        return comparison.compareReplicas(request, call);
    }

    private VisibleTables visible() {
        return new VisibleTables(call.caller());
    }
}
