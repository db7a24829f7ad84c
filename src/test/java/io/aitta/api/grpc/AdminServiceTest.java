package io.aitta.api.grpc;

import static io.aitta.api.Rejections.rejected;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.api.ApiException;
import io.aitta.api.OpenServer;
import io.aitta.orchestrator.OrchestratorReply;
import io.aitta.proto.v1.AdminGrpc;
import io.aitta.proto.v1.AlterTableRequest;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.DescribeTableRequest;
import io.aitta.proto.v1.DropTableRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.ListNodesRequest;
import io.aitta.proto.v1.ListPartitionsRequest;
import io.aitta.proto.v1.ListTablesRequest;
import io.aitta.proto.v1.TableOptions;
import io.aitta.topology.Rejection;
import io.aitta.topology.rules.AdminRequests;
import io.grpc.Status.Code;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

class AdminServiceTest {
    private final OpenServer open = new OpenServer();
    private final AdminGrpc.AdminBlockingStub admin = AdminGrpc.newBlockingStub(open.channel);

    @AfterEach
    void close() throws Exception {
        open.close();
    }

    @Test
    void aTableIsCreatedAndDroppedByTheOrchestrator() {
        assertThat(admin.createTable(create("users").setPartitions(256).build()).getEpoch())
                .isEqualTo(4);
        open.admin.response = new OrchestratorReply.Done(5, 0);
        assertThat(admin.dropTable(
                                DropTableRequest.newBuilder().setName("users").build())
                        .getEpoch())
                .isEqualTo(5);
        assertThat(open.admin.submitted)
                .containsExactly(create("users").setPartitions(256).build(), AdminRequests.dropTable("users"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "a/b", "ä", "two words", "-dash", "a@1", "."})
    void anInvalidNameIsRejectedBeforeItReachesTheOrchestrator(String name) {
        rejected(() -> admin.createTable(create(name).build())).with(Code.INVALID_ARGUMENT, "BAD_TABLE_NAME");
        rejected(() -> admin.dropTable(
                        DropTableRequest.newBuilder().setName(name).build()))
                .with(Code.INVALID_ARGUMENT, "BAD_TABLE_NAME");
    }

    @Test
    void systemTablesAreProtected() {
        rejected(() -> admin.dropTable(
                        DropTableRequest.newBuilder().setName("_meta").build()))
                .with(Code.FAILED_PRECONDITION, "TABLE_PROTECTED");
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 257, 100_000, -1})
    void aPartitionCountOutOfRangeIsRejected(int partitions) {
        rejected(() -> admin.createTable(create("t").setPartitions(partitions).build()))
                .with(Code.INVALID_ARGUMENT, "BAD_PARTITIONS")
                .blaming("partitions")
                .saying("1 to 256");
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 8, -1})
    void aReplicaCountOutOfRangeIsRejected(int replicas) {
        rejected(() -> admin.createTable(create("t").setReplicas(replicas).build()))
                .with(Code.INVALID_ARGUMENT, "BAD_REPLICAS")
                .blaming("replicas")
                .saying("1 to 7");
    }

    @ParameterizedTest
    @EnumSource(
            names = {
                "TABLE_EXISTS",
                "BAD_TABLE_NAME",
                "BAD_PARTITIONS",
                "BAD_REPLICAS",
                "NOT_ENOUGH_NODES",
                "TABLE_NOT_FOUND",
                "TABLE_PROTECTED",
                "NODE_NOT_FOUND",
                "NODE_NOT_UP",
                "NODE_IS_UP",
                "NODE_NOT_EMPTY",
                "BAD_WEIGHT",
                "BAD_ZONE",
                "PARTITION_NOT_FOUND",
                "NOT_A_REPLICA",
                "ALREADY_A_REPLICA",
                "MOVE_IN_PROGRESS",
                "MOVE_NOT_FOUND",
                "MOVE_NOT_CANCELLABLE",
                "STALE_EPOCH",
                "QUORUM_AT_RISK",
                "RECOVERY_NOT_NEEDED"
            })
    void everyRejectionOfAnAdminCommandKeepsItsReason(ErrorReason reason) {
        open.admin.response = OrchestratorReply.Rejected.of(new Rejection(reason, "because"));
        Code code = reason == ErrorReason.PARTITION_NOT_FOUND
                ? Code.NOT_FOUND
                : Code.valueOf(ApiException.of(reason, "").code().name());
        rejected(() -> admin.createTable(create("t").build()))
                .with(code, reason.name())
                .saying("because");
    }

    @Test
    void anOrchestratorThatCannotWriteCountsAsMissing() {
        open.admin.response = new OrchestratorReply.Rejected(ErrorReason.NO_PRIMARY, "_meta has none");
        rejected(() -> admin.createTable(create("t").build())).with(Code.UNAVAILABLE, "NO_ORCHESTRATOR");
        open.admin.response = new OrchestratorReply.Rejected(ErrorReason.NO_QUORUM, "of _meta");
        rejected(() -> admin.createTable(create("t").build())).with(Code.UNAVAILABLE, "NO_QUORUM");
    }

    @Test
    void anUnknownOutcomeIsReportedAsUnknown() {
        open.admin.response = new OrchestratorReply.Unknown("the orchestrator moved");
        rejected(() -> admin.createTable(create("t").build())).with(Code.UNKNOWN, "OUTCOME_UNKNOWN");
    }

    @Test
    void queriesAreServedFromTheLocalTopology() {
        assertThat(admin.getTopology(GetTopologyRequest.getDefaultInstance())).isEqualTo(open.topology.current());
        assertThat(admin.listTables(ListTablesRequest.getDefaultInstance()).getTablesList())
                .hasSize(1);
        assertThat(admin.listNodes(ListNodesRequest.getDefaultInstance()).getNodesList())
                .hasSize(2);
        assertThat(admin.listPartitions(ListPartitionsRequest.getDefaultInstance())
                        .getPartitionsList())
                .hasSize(16);
        assertThat(admin.listPartitions(ListPartitionsRequest.newBuilder()
                                .setTable("default")
                                .build())
                        .getPartitionsList())
                .hasSize(16);
        var described = admin.describeTable(
                DescribeTableRequest.newBuilder().setName("default").build());
        assertThat(described.getTable().getPartitions()).isEqualTo(16);
        assertThat(described.getPartitionsList()).hasSize(16);
        assertThat(described.getEpoch()).isEqualTo(3);
    }

    @Test
    void anUnknownTableIsNotFound() {
        rejected(() -> admin.describeTable(
                        DescribeTableRequest.newBuilder().setName("users").build()))
                .with(Code.NOT_FOUND, "TABLE_NOT_FOUND")
                .saying("'aitta table list'");
        rejected(() -> admin.listPartitions(
                        ListPartitionsRequest.newBuilder().setTable("users").build()))
                .with(Code.NOT_FOUND, "TABLE_NOT_FOUND");
    }

    @Test
    void alteringATableChangesOnlyTheGivenOptions() {
        admin.alterTable(alter(TableOptions.newBuilder().setMaxValueBytes(9)));
        assertThat(open.admin.submitted)
                .containsExactly(AdminRequests.alterTable(
                        "t", TableOptions.newBuilder().setMaxValueBytes(9).build()));
    }

    @Test
    void optionsOutOfTheirBoundsAreRejectedByName() {
        rejected(() -> admin.alterTable(alter(TableOptions.newBuilder())))
                .with(Code.INVALID_ARGUMENT, "BAD_OPTION")
                .saying("nothing to alter");
        rejected(() -> admin.alterTable(alter(TableOptions.newBuilder().setMaxValueBytes(Integer.MAX_VALUE))))
                .with(Code.INVALID_ARGUMENT, "BAD_OPTION")
                .saying("value-bytes");
        rejected(() -> admin.alterTable(alter(TableOptions.newBuilder().setDefaultTimeToLiveMillis(-1))))
                .with(Code.INVALID_ARGUMENT, "BAD_OPTION")
                .saying("never expire");
        rejected(() -> admin.alterTable(alter(TableOptions.newBuilder().setDefaultReadConsistencyValue(99))))
                .with(Code.INVALID_ARGUMENT, "BAD_OPTION")
                .saying(
                        "READ_CONSISTENCY_STRONG, READ_CONSISTENCY_LEASE, READ_CONSISTENCY_SESSION or READ_CONSISTENCY_EVENTUAL");
        rejected(() -> admin.createTable(create("t")
                        .setOptions(TableOptions.newBuilder().setDefaultReadConsistencyValue(0))
                        .build()))
                .with(Code.INVALID_ARGUMENT, "BAD_OPTION");
    }

    private static AlterTableRequest alter(TableOptions.Builder options) {
        return AlterTableRequest.newBuilder().setName("t").setOptions(options).build();
    }

    private static CreateTableRequest.Builder create(String name) {
        return CreateTableRequest.newBuilder().setName(name);
    }
}
