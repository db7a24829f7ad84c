package io.aitta.api.grpc;

import static io.aitta.api.Rejections.rejected;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import com.google.protobuf.UnknownFieldSet;
import io.aitta.api.ApiException;
import io.aitta.api.OpenServer;
import io.aitta.common.PartitionId;
import io.aitta.orchestrator.OrchestratorReply;
import io.aitta.platform.security.Tokens;
import io.aitta.proto.v1.AddReplicaRequest;
import io.aitta.proto.v1.AdminGrpc;
import io.aitta.proto.v1.AdminProto;
import io.aitta.proto.v1.AlterTableRequest;
import io.aitta.proto.v1.AlterUserRequest;
import io.aitta.proto.v1.BeginMaintenanceRequest;
import io.aitta.proto.v1.CanStopRequest;
import io.aitta.proto.v1.CancelMigrationRequest;
import io.aitta.proto.v1.CompareReplicasRequest;
import io.aitta.proto.v1.CreateUserRequest;
import io.aitta.proto.v1.DescribeNodeRequest;
import io.aitta.proto.v1.DescribePartitionRequest;
import io.aitta.proto.v1.DiffTopologyRequest;
import io.aitta.proto.v1.DrainNodeRequest;
import io.aitta.proto.v1.EndMaintenanceRequest;
import io.aitta.proto.v1.EndSnapshotRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.FailOverRequest;
import io.aitta.proto.v1.FinalizeUpgradeRequest;
import io.aitta.proto.v1.GetDiskUsageRequest;
import io.aitta.proto.v1.GetInfoRequest;
import io.aitta.proto.v1.GetSlowLogRequest;
import io.aitta.proto.v1.GetTopRequest;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.ListMigrationsRequest;
import io.aitta.proto.v1.ListPartitionsRequest;
import io.aitta.proto.v1.ListSnapshotsRequest;
import io.aitta.proto.v1.ListWatchesRequest;
import io.aitta.proto.v1.MigrateRequest;
import io.aitta.proto.v1.MoveToRegionRequest;
import io.aitta.proto.v1.RebalanceRequest;
import io.aitta.proto.v1.RecordBackupRequest;
import io.aitta.proto.v1.RecoverPartitionRequest;
import io.aitta.proto.v1.RemoveNodeRequest;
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
import io.aitta.proto.v1.TableOptions;
import io.aitta.proto.v1.TransferPrimaryRequest;
import io.aitta.proto.v1.UndrainNodeRequest;
import io.aitta.topology.rules.AdminRequests;
import io.grpc.CallOptions;
import io.grpc.MethodDescriptor;
import io.grpc.Status.Code;
import io.grpc.stub.ClientCalls;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

/**
 * Checks that invalid requests are rejected with a reason, the field and the valid values, before they reach the
 * orchestrator.
 */
class AdminRejectionsTest {
    private static final int LAST = 255;
    /** Methods whose requests cannot be invalid, or that {@link AdminServiceTest} or {@code ConfigCommandTest} tests. */
    private static final Set<String> ELSEWHERE = Set.of(
            "ListSettings",
            "PauseBalancing",
            "CheckCluster",
            "ListNodes",
            "GetUpgradeStatus",
            "ListTables",
            "ListUsers",
            "DescribeTable",
            "CreateTable",
            "AlterTable",
            "DropTable",
            "WatchTopology");

    private record Nonsense(Message request, Code code, String reason, String field, String says) {}

    private static OpenServer open;

    @BeforeAll
    static void open() {
        open = new OpenServer();
    }

    @AfterAll
    static void close() throws Exception {
        open.close();
    }

    private static List<Nonsense> nonsense() {
        return List.of(
                no(DescribeNodeRequest.newBuilder().setNode("n9"), "NODE_NOT_FOUND", "node", "there are: n1, n2"),
                no(DescribeNodeRequest.newBuilder(), "NODE_NOT_FOUND", "node", "no node is named"),
                no(DrainNodeRequest.newBuilder(), "NODE_NOT_FOUND", "node", "no node is named; there are: n001"),
                no(DrainNodeRequest.newBuilder().setNode("N 1"), "NODE_NOT_FOUND", "node", "no node 'N 1'"),
                no(
                        DrainNodeRequest.newBuilder().setNode("n1").setReplacement("/"),
                        "NODE_NOT_FOUND",
                        "replacement",
                        "no node '/'"),
                no(
                        DrainNodeRequest.newBuilder().setNode("n1").setReplacement("n1"),
                        "BAD_OPTION",
                        "replacement",
                        "name another one"),
                no(ResumeLocksRequest.newBuilder().setTable("a b"), "BAD_TABLE_NAME", "table", "a b"),
                no(FinalizeUpgradeRequest.newBuilder(), "BAD_OPTION", "cluster_version", "0 is not a cluster version"),
                no(CanStopRequest.newBuilder(), "BAD_OPTION", "nodes", "name either nodes or a zone"),
                no(BeginMaintenanceRequest.newBuilder(), "BAD_OPTION", "duration_millis", "1 second to 24 hours"),
                no(EndMaintenanceRequest.newBuilder(), "BAD_OPTION", "nodes", "zone"),
                no(UndrainNodeRequest.newBuilder(), "NODE_NOT_FOUND", "node", "no node is named"),
                no(RemoveNodeRequest.newBuilder().setForce(true), "NODE_NOT_FOUND", "node", "no node is named"),
                no(
                        SetNodeWeightRequest.newBuilder().setNode("n1").setWeight(10_001),
                        "BAD_WEIGHT",
                        "weight",
                        "0 to 10,000, not 10001"),
                no(
                        SetNodeWeightRequest.newBuilder().setNode("n1").setWeight(-1),
                        "BAD_WEIGHT",
                        "weight",
                        "not 4294967295"),
                no(SetNodeWeightRequest.newBuilder().setWeight(1), "NODE_NOT_FOUND", "node", "no node is named"),
                no(SetNodeZoneRequest.newBuilder().setNode("n1"), "BAD_ZONE", "zone", "no zone is named"),
                no(
                        SetNodeZoneRequest.newBuilder().setNode("n1").setZone("a b"),
                        "BAD_ZONE",
                        "zone",
                        "'a b' is not a zone name; a name has 1 to 64 letters"),
                no(
                        SetNodeZoneRequest.newBuilder().setNode("n1").setZone("z".repeat(65)),
                        "BAD_ZONE",
                        "zone",
                        "1 to 64"),
                no(SetPlacementRequest.newBuilder(), "BAD_ZONE", "voter_zones", "or set anywhere"),
                no(SetPlacementRequest.newBuilder().addVoterZones("a b"), "BAD_ZONE", "voter_zones", "not a zone name"),
                no(
                        SetPlacementRequest.newBuilder().addVoterZones("east").addPrimaryZones("west.a"),
                        "BAD_ZONE",
                        "primary_zones",
                        "must be among the zones of the voters"),
                no(
                        SetPlacementRequest.newBuilder().addVoterZones("east").putLearners("west", 8),
                        "BAD_REPLICAS",
                        "learners",
                        "0 to 7 learners"),
                no(MoveToRegionRequest.newBuilder(), "BAD_ZONE", "region", "no zone is named"),
                no(MoveToRegionRequest.newBuilder().setRegion("west.a"), "BAD_ZONE", "region", "its region, 'west'"),
                no(FailOverRequest.newBuilder().setRegion("west"), "BAD_OPTION", "accept_loss", "accept_loss = true"),
                no(
                        FailOverRequest.newBuilder().setRegion("west").setAcceptLoss(true),
                        "BAD_OPTION",
                        "cluster_id",
                        "a dry run returns its id"),
                no(SplitTableRequest.newBuilder().setName("default"), "BAD_PARTITIONS", "partitions", "or cancel"),
                no(
                        SplitTableRequest.newBuilder().setName("default").setPartitions(257),
                        "BAD_PARTITIONS",
                        "partitions",
                        "at most 256"),
                no(user().clearName(), "BAD_USER", "name", "1 to 64 letters"),
                no(user().setName("default"), "BAD_USER", "name", "choose another one"),
                no(user().clearGrants(), "BAD_USER", "grants", "at least one grant"),
                no(
                        user().addGrants("root"),
                        "BAD_USER",
                        "grants",
                        "the roles are admin, read-write, read-only and monitor"),
                no(user().addGrants("admin:a*b"), "BAD_USER", "grants", "not a table pattern"),
                no(user().addGrants("admin:" + "a,".repeat(600)), "BAD_USER", "grants", "at most 1024 characters"),
                no(user().setTokenHash(Tokens.create()), "BAD_USER", "token_hash", "'sha256:' and 64 hex digits"),
                no(user(), "AUTHENTICATION_OFF", null, "aitta.security.token-file"),
                no(AlterUserRequest.newBuilder().setName("app"), "BAD_USER", "grants", "nothing would change"),
                no(
                        AlterUserRequest.newBuilder().setName("app").addGrants("admin"),
                        "AUTHENTICATION_OFF",
                        null,
                        "token file"),
                no(RotateTokenRequest.newBuilder().setName("app"), "BAD_USER", "token_hash", "64 hex digits"),
                no(
                        RotateTokenRequest.newBuilder()
                                .setName("app")
                                .setTokenHash(Tokens.hashed("t"))
                                .setOverlapMillis(-1),
                        "BAD_USER",
                        "overlap_millis",
                        "at most 30 days"),
                no(RevokeUserRequest.newBuilder().setName(Tokens.create()), "BAD_USER", "name", "this is a token"),
                no(RecordBackupRequest.newBuilder().setStartedMillis(1), "BAD_OPTION", "location", "1 to 1,024"),
                no(RecordBackupRequest.newBuilder().setLocation("/b"), "BAD_OPTION", "started_millis", "after 1970"),
                no(SetSettingRequest.newBuilder().setKey("a b"), "BAD_OPTION", "key", "no spaces"),
                no(ResetSettingRequest.newBuilder().setKey("a b"), "BAD_OPTION", "key", "no spaces"),
                no(GetInfoRequest.newBuilder().setNode("n9"), "NODE_NOT_FOUND", "node", "there are: n1, n2"),
                no(GetInfoRequest.newBuilder().setTable("users"), "TABLE_NOT_FOUND", null, "table list"),
                no(GetSlowLogRequest.newBuilder().setTable("users"), "TABLE_NOT_FOUND", null, "table list"),
                no(GetSlowLogRequest.newBuilder().setLimit(1_001), "BAD_OPTION", "limit", "1000"),
                no(GetTopRequest.newBuilder().setTable("users"), "TABLE_NOT_FOUND", null, "table list"),
                no(GetTopRequest.newBuilder().setLimit(101), "BAD_OPTION", "limit", "100"),
                no(GetTopRequest.newBuilder().setOrderValue(9), "BAD_OPTION", "order", "TopOrder"),
                no(ListSnapshotsRequest.newBuilder().setTable("users"), "TABLE_NOT_FOUND", null, "table list"),
                no(ListSnapshotsRequest.newBuilder().setTable("default").setLimit(-1), "BAD_OPTION", "limit", "1000"),
                no(
                        ListWatchesRequest.newBuilder().setTable("default").setCursor("x"),
                        "BAD_CURSOR",
                        "cursor",
                        "previous page"),
                no(EndSnapshotRequest.newBuilder().setTable("default"), "BAD_SNAPSHOT", "id", "snapshot list"),
                no(GetDiskUsageRequest.newBuilder().setTable("users"), "TABLE_NOT_FOUND", null, "table list"),
                no(GetDiskUsageRequest.newBuilder().setLimit(101), "BAD_OPTION", "limit", "100"),
                no(GetDiskUsageRequest.newBuilder().setPrefix("a"), "BAD_OPTION", "prefix", "needs a table"),
                no(
                        GetDiskUsageRequest.newBuilder().setTable("default").setPrefix("a".repeat(1_025)),
                        "BAD_OPTION",
                        "prefix",
                        "1024"),
                no(DescribePartitionRequest.newBuilder(), "BAD_TABLE_NAME", "table", "no table is named"),
                no(
                        DescribePartitionRequest.newBuilder().setTable("users"),
                        "TABLE_NOT_FOUND",
                        null,
                        "'aitta table list'"),
                no(
                        DescribePartitionRequest.newBuilder()
                                .setTable("default")
                                .setPartition(16),
                        "PARTITION_NOT_FOUND",
                        "partition",
                        "has partitions 0 to 15, not 16"),
                no(
                        ListPartitionsRequest.newBuilder().setTable("users").setLive(true),
                        "TABLE_NOT_FOUND",
                        null,
                        "table list"),
                no(RebalanceRequest.newBuilder().setTable("users"), "TABLE_NOT_FOUND", null, "'aitta table list'"),
                no(
                        RebalanceRequest.newBuilder().setExpectedEpoch(-1),
                        "STALE_EPOCH",
                        "expected_epoch",
                        "is at epoch 12, not at 18446744073709551615"),
                no(migrate("default", 0, "n1", "n1"), "ALREADY_A_REPLICA", "to", "name another target"),
                no(migrate("default", 0, "", "n1"), "NODE_NOT_FOUND", "from", "no node is named"),
                no(migrate("default", 0, "n1", ""), "NODE_NOT_FOUND", "to", "no node is named"),
                no(migrate("", 0, "n1", "n2"), "BAD_TABLE_NAME", "table", "no table is named"),
                no(migrate("later", -1, "n1", "n2"), "PARTITION_NOT_FOUND", "partition", "no partition 4294967295"),
                no(
                        migrate("default", 0, "n1", "n2").setExpectedEpoch(-7),
                        "STALE_EPOCH",
                        "expected_epoch",
                        "is at epoch 12"),
                no(AddReplicaRequest.newBuilder().setTable("default"), "NODE_NOT_FOUND", "node", "no node is named"),
                no(
                        AddReplicaRequest.newBuilder()
                                .setTable("default")
                                .setPartition(PartitionId.COORDINATOR + 1)
                                .setNode("n2"),
                        "PARTITION_NOT_FOUND",
                        "partition",
                        "no partition 257 in any table"),
                no(
                        RemoveReplicaRequest.newBuilder().setTable("a/b").setNode("n2"),
                        "BAD_TABLE_NAME",
                        "table",
                        "'a/b' is not a table name"),
                no(
                        RemoveReplicaRequest.newBuilder()
                                .setTable("default")
                                .setNode("n2")
                                .setExpectedEpoch(-1),
                        "STALE_EPOCH",
                        "expected_epoch",
                        "before you decide"),
                no(TransferPrimaryRequest.newBuilder().setTable("default"), "NODE_NOT_FOUND", "node", "no node"),
                no(
                        TransferPrimaryRequest.newBuilder()
                                .setTable("default")
                                .setPartition(999)
                                .setNode("n1"),
                        "PARTITION_NOT_FOUND",
                        "partition",
                        "no partition 999 in any table"),
                no(ListMigrationsRequest.newBuilder().setTable("users"), "TABLE_NOT_FOUND", null, "table list"),
                no(CancelMigrationRequest.newBuilder(), "MOVE_NOT_FOUND", "id", "there is no migration 0"),
                no(CancelMigrationRequest.newBuilder().setId(-1), "MOVE_NOT_FOUND", "id", "18446744073709551615"),
                no(
                        SetTableReplicasRequest.newBuilder().setTable("default"),
                        "BAD_REPLICAS",
                        "replicas",
                        "0 replicas: a partition has 1 to 7"),
                no(
                        SetTableReplicasRequest.newBuilder().setTable("default").setReplicas(9),
                        "BAD_REPLICAS",
                        "replicas",
                        "1 to 7"),
                no(SetTableReplicasRequest.newBuilder().setReplicas(3), "BAD_TABLE_NAME", "table", "no table is named"),
                no(
                        SetTableLearnersRequest.newBuilder()
                                .setTable("default")
                                .setZone("z")
                                .setCount(8),
                        "BAD_REPLICAS",
                        "count",
                        "0 to 7 learners in a zone"),
                no(
                        SetTableLearnersRequest.newBuilder().setTable("default").setCount(1),
                        "BAD_ZONE",
                        "zone",
                        "no zone is named"),
                no(
                        RecoverPartitionRequest.newBuilder().setTable("default"),
                        "BAD_OPTION",
                        "accept_loss",
                        "accept_loss = true"),
                no(
                        RecoverPartitionRequest.newBuilder()
                                .setTable("default")
                                .addSurvivors("n1")
                                .addSurvivors("n1")
                                .setAcceptLoss(true),
                        "BAD_OPTION",
                        "survivors",
                        "name one survivor"),
                no(
                        RecoverPartitionRequest.newBuilder()
                                .setTable("default")
                                .addSurvivors("")
                                .setAcceptLoss(true),
                        "NODE_NOT_FOUND",
                        "survivors",
                        "no node is named"),
                no(CompareReplicasRequest.newBuilder().setTable("users"), "TABLE_NOT_FOUND", null, "table list"),
                no(
                        CompareReplicasRequest.newBuilder().setTable("default").setPartition(16),
                        "PARTITION_NOT_FOUND",
                        "partition",
                        "0 to 15, not 16"),
                no(
                        CompareReplicasRequest.newBuilder().setTable("default").setComparison("X"),
                        "BAD_OPTION",
                        "comparison",
                        "'X' is not a comparison"),
                no(GetTopologyRequest.newBuilder().setEpoch(-1), "EPOCH_NOT_FOUND", "epoch", "newest is about 3"),
                no(
                        DiffTopologyRequest.newBuilder().setFromEpoch(3).setToEpoch(2),
                        "BAD_OPTION",
                        "from_epoch",
                        "epoch 3 is after epoch 2"),
                no(DiffTopologyRequest.newBuilder().setFromEpoch(-1), "EPOCH_NOT_FOUND", "from_epoch", "newest"),
                no(
                        DiffTopologyRequest.newBuilder().setFromEpoch(1).setToEpoch(-1),
                        "EPOCH_NOT_FOUND",
                        "to_epoch",
                        "newest"));
    }

    @Test
    void anInvalidRequestIsRejectedWithTheReasonTheFieldAndTheValidValues() {
        for (Nonsense one : nonsense()) {
            open.admin.submitted.clear();
            var rejection = rejected(() -> call(one.request())).with(one.code(), one.reason());
            if (one.field() != null) {
                rejection.blaming(one.field());
            }
            rejection.saying(one.says());
            assertThat(open.admin.submitted).as("%s was handed on", one).isEmpty();
        }
    }

    @Test
    void theInvalidRequestsCoverEveryAdminMethod() {
        var methods = new HashSet<String>();
        nonsense().forEach(one -> methods.add(method(one.request())));
        AdminProto.getDescriptor().getServices().get(0).getMethods().stream()
                .map(method -> method.getName())
                .filter(name -> !ELSEWHERE.contains(name))
                .forEach(name -> assertThat(methods).contains(name));
    }

    @Test
    void aChildThatThisNodeDoesNotKnowYetIsLeftToTheOrchestrator() {
        call(migrate("default", 16, "n1", "n2").build());
        assertThat(open.admin.submitted).last().isInstanceOf(MigrateRequest.class);
    }

    @Test
    void aPlausibleRequestIsLeftToTheOrchestrator() {
        call(migrate("just-created", LAST, "n8", "n9").setExpectedEpoch(0).build());
        assertThat(open.admin.submitted).last().isInstanceOf(MigrateRequest.class);
        call(SetTableReplicasRequest.newBuilder()
                .setTable("_meta")
                .setReplicas(5)
                .build());
        assertThat(open.admin.submitted).last().isEqualTo(AdminRequests.setReplicas("_meta", 5));
        open.admin.response = new OrchestratorReply.Rejected(
                ErrorReason.NOT_ENOUGH_NODES, "n1 is the last node that could hold anything");
        rejected(() -> call(DrainNodeRequest.newBuilder().setNode("n1").build()))
                .with(Code.FAILED_PRECONDITION, "NOT_ENOUGH_NODES")
                .saying("the last node");
        open.admin.response = new OrchestratorReply.Rejected(ErrorReason.PARTITION_NOT_FOUND, "no such one");
        rejected(() -> call(migrate("other", 3, "n1", "n2").build())).with(Code.NOT_FOUND, "PARTITION_NOT_FOUND");
    }

    /** The cluster port drops a message of more than 2 MiB, so such a request would time out. */
    @Test
    void unknownFieldsAreNotForwardedToTheOrchestrator() {
        var unknown = UnknownFieldSet.newBuilder()
                .addField(
                        999,
                        UnknownFieldSet.Field.newBuilder()
                                .addLengthDelimited(ByteString.copyFrom(new byte[1_000_000]))
                                .build())
                .build();
        var request = AlterTableRequest.newBuilder()
                .setName("default")
                .setOptions(TableOptions.newBuilder().setMaxValueBytes(7).setUnknownFields(unknown));
        int submitted = open.admin.submitted.size();

        rejected(() -> call(request.build()))
                .with(Code.INVALID_ARGUMENT, "BAD_FIELD")
                .saying("no field 999");
        assertThat(open.admin.submitted).hasSize(submitted);
    }

    @Test
    void aCommandThatIsTooLargeForTheOrchestratorIsRejected() {
        var request = SetNodeZoneRequest.newBuilder().setNode("n1").setZone("z".repeat(70_000));

        rejected(() -> call(request.build()))
                .with(Code.INVALID_ARGUMENT, "REQUEST_TOO_LARGE")
                .saying("at most 65536 bytes");
    }

    private static CreateUserRequest.Builder user() {
        return CreateUserRequest.newBuilder()
                .setName("app")
                .addGrants("read-only")
                .setTokenHash(Tokens.hashed("t"));
    }

    private static MigrateRequest.Builder migrate(String table, int partition, String from, String to) {
        return MigrateRequest.newBuilder()
                .setTable(table)
                .setPartition(partition)
                .setFrom(from)
                .setTo(to);
    }

    private static Nonsense no(Message.Builder request, String reason, String field, String says) {
        Code code = reason.equals("PARTITION_NOT_FOUND")
                ? Code.NOT_FOUND
                : Code.valueOf(
                        ApiException.of(ErrorReason.valueOf(reason), "").code().name());
        return new Nonsense(request.build(), code, reason, field, says);
    }

    private static String method(Message request) {
        return request.getDescriptorForType().getName().replaceFirst("Request$", "");
    }

    @SuppressWarnings("unchecked")
    private static void call(Message request) {
        var method = (MethodDescriptor<Message, Message>) AdminGrpc.getServiceDescriptor().getMethods().stream()
                .filter(one -> one.getBareMethodName().equals(method(request)))
                .findFirst()
                .orElseThrow();
        ClientCalls.blockingUnaryCall(open.channel, method, CallOptions.DEFAULT, request);
    }
}
