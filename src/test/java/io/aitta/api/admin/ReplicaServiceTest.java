package io.aitta.api.admin;

import static io.aitta.api.admin.Responses.done;
import static io.aitta.api.admin.Responses.rejection;
import static io.aitta.api.admin.Responses.soon;
import static io.aitta.partition.agent.TestReports.replica;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_MANUAL;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Message;
import io.aitta.api.ApiException;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.orchestrator.OrchestratorReply;
import io.aitta.orchestrator.TestViews;
import io.aitta.orchestrator.TopologyView;
import io.aitta.partition.agent.TestReports;
import io.aitta.platform.health.ClusterHealth.NodeState;
import io.aitta.proto.record.v1.ReplicaReport;
import io.aitta.proto.v1.AddReplicaRequest;
import io.aitta.proto.v1.DescribePartitionRequest;
import io.aitta.proto.v1.DescribePartitionResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.GetInfoRequest;
import io.aitta.proto.v1.ListMigrationsRequest;
import io.aitta.proto.v1.ListPartitionsRequest;
import io.aitta.proto.v1.MigrateRequest;
import io.aitta.proto.v1.Migration;
import io.aitta.proto.v1.MigrationPhase;
import io.aitta.proto.v1.MoveCause;
import io.aitta.proto.v1.PartitionState;
import io.aitta.proto.v1.RebalanceRequest;
import io.aitta.proto.v1.RecoverPartitionRequest;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.TransferPrimaryRequest;
import io.aitta.raft.GroupStatus.Peer;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Membership;
import io.aitta.raft.Term;
import io.aitta.topology.Epoch;
import io.aitta.topology.Move;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.PlannedMove;
import io.aitta.topology.Primary;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyBuilder;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.TopologyCommand.MoveEnd;
import io.aitta.topology.TopologyCommand.PrimaryReport;
import io.aitta.topology.reconciler.PartitionReport;
import io.aitta.topology.rules.AdminRequests;
import io.aitta.topology.rules.Topologies;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.Test;

/**
 * A table "users" of 4 partitions on four nodes; of partition 0 the primary is on n001, the others on n002 and n003.
 */
class ReplicaServiceTest {
    private static final PartitionId FIRST = new PartitionId("users", 1, 0);
    private static final NodeId N1 = new NodeId("n001");
    private static final NodeId N2 = new NodeId("n002");
    private static final NodeId N3 = new NodeId("n003");
    private static final NodeId N4 = new NodeId("n004");

    private final FakeNodes nodes = new FakeNodes()
            .with("n001", NodeState.UP)
            .with("n002", NodeState.UP)
            .with("n003", NodeState.UP)
            .with("n004", NodeState.UP);
    private final TopologyView view = TestViews.of(PublicTopologyTest.cluster(4, Map.of("users", 4)));
    private final List<Message> submitted = new ArrayList<>();
    private final LiveStateCollector live = new LiveStateCollector(nodes.agents, nodes);
    private OrchestratorReply commandResponse = new OrchestratorReply.Done(13, 0);
    private final ReplicaService replicas = new ReplicaService(
            new AdminCommandSender(view, (command, deadline) -> {
                submitted.add(command);
                return CompletableFuture.completedFuture(commandResponse);
            }),
            view,
            new TopologyMessageCache(view, nodes),
            live,
            () -> CompletableFuture.completedFuture(
                    new OrchestratorReply.Status(view.current().epoch().value(), OptionalInt.of(5), List.of(), "")));

    // ---- state of partitions ------------------------------------------------------------------------------------

    @Test
    void aPartitionIsReportedWithTheStatusFromEachOfItsNodes() {
        holds("n001", replica(Role.ROLE_PRIMARY, 7, 100));
        holds("n002", replica(Role.ROLE_SECONDARY, 7, 90));
        nodes.silent.add(N3);
        var partition = describe().getPartition();
        assertThat(partition.getState()).isEqualTo(PartitionState.PARTITION_STATE_ACTIVE);
        assertThat(partition.getTerm()).isEqualTo(7);
        assertThat(partition.getReplicas(0).getRole()).isEqualTo(Role.ROLE_PRIMARY);
        assertThat(partition.getReplicas(1).getState().getLag()).isEqualTo(10);
        assertThat(partition.getReplicas(1).getState().getLogIndex()).isEqualTo(90);
        assertThat(partition.getReplicas(2).getState().getKnown()).isFalse();
        assertThat(nodes.asked).doesNotContain(N4);
    }

    @Test
    void aSilentReplicaHasTheLagThatItsPrimaryKnows() {
        holds("n001", replica(Role.ROLE_PRIMARY, 7, 100));
        nodes.silent.addAll(List.of(N2, N3));
        var acknowledged = new Peer(new LogIndex(60), true, false, false, false);
        var neverHeard = new Peer(LogIndex.ZERO, false, false, false, false);
        group(N1, Membership.ofVoters(N1, N2, N3), true, null, Map.of(N2, acknowledged, N3, neverHeard));

        assertThat(describe().getPartition().getReplicasList())
                .extracting(replica -> replica.getState().getLag())
                .containsExactly(0L, 40L, 0L);

        nodes.with("n002", NodeState.DOWN);
        var info = new InfoService(view, new TopologyMessageCache(view, nodes), live, () -> Duration.ZERO, () -> 1);
        var request = GetInfoRequest.newBuilder().setTable("users").build();
        assertThat(done(info.getInfo(request, soon())).getTables(0).getMaxLag()).isEqualTo(40);
    }

    @Test
    void aNodeThatMayBeCutOffDoesNotClaimThatAPartitionHasNoPrimary() {
        List.of("n001", "n002", "n004").forEach(node -> nodes.with(node, NodeState.DOWN));
        holds("n003", replica(Role.ROLE_SECONDARY, 7, 100));
        assertThat(describe().getPartition().getState()).isEqualTo(PartitionState.PARTITION_STATE_UNSPECIFIED);
    }

    @Test
    void aNodeThatIsNotUpButStillVotesMayBeThePrimary() {
        nodes.with("n001", NodeState.DOWN).voting.add(N1);
        holds("n002", replica(Role.ROLE_SECONDARY, 7, 100));
        assertThat(describe().getPartition().getState()).isEqualTo(PartitionState.PARTITION_STATE_UNSPECIFIED);
        var recovery = RecoverPartitionRequest.newBuilder()
                .setTable("users")
                .setAcceptLoss(true)
                .build();
        assertThat(Responses.rejection(() -> replicas.recoverPartition(recovery, soon())))
                .hasMessageContaining("may have a working primary");
    }

    @Test
    void aMoveToANodeThatLacksTheSpaceIsRejected() {
        nodes.report(N1, report -> report.getUsageBuilder().putReplicaBytes(FIRST.encoded(), 90 << 20));
        nodes.report(N4, report -> report.getUsageBuilder().setBytesAboveReserve(100 << 20));
        var request = MigrateRequest.newBuilder()
                .setTable("users")
                .setFrom("n001")
                .setTo("n004")
                .build();
        assertThat(Responses.rejection(() -> replicas.migrate(request, soon())))
                .hasMessageContaining("the replica has 90 MiB, but node n004 can take only 80 MiB more");
        assertThat(submitted).isEmpty();

        nodes.report(N4, report -> report.getUsageBuilder().setBytesAboveReserve(200 << 20));
        done(replicas.migrate(request, soon()));
        assertThat(submitted).hasSize(1);
    }

    @Test
    void aPrimaryThatTheTopologyDoesNotKnowYetIsReported() {
        holds("n001", replica(Role.ROLE_SECONDARY, 9, 100));
        holds("n002", replica(Role.ROLE_PRIMARY, 9, 100));
        var partition = describe().getPartition();
        assertThat(partition.getTerm()).isEqualTo(9);
        assertThat(partition.getReplicas(0).getRole()).isEqualTo(Role.ROLE_SECONDARY);
        assertThat(partition.getReplicas(1).getRole()).isEqualTo(Role.ROLE_PRIMARY);
    }

    @Test
    void thePartitionStateIsDerivedFromTheReportsOfItsReplicas() {
        holds("n001", replica(Role.ROLE_PRIMARY, 7, 100).setSlowedDown(true));
        assertThat(describe().getPartition().getState()).isEqualTo(PartitionState.PARTITION_STATE_SLOWDOWN);
        nodes.replicas.clear();
        holds("n001", replica(Role.ROLE_PRIMARY, 7, 100).setTransferring(true).setSlowedDown(true));
        assertThat(describe().getPartition().getState()).isEqualTo(PartitionState.PARTITION_STATE_STUCK);
        nodes.replicas.clear();
        holds("n002", replica(Role.ROLE_SECONDARY, 7, 100));
        assertThat(describe().getPartition().getState()).isEqualTo(PartitionState.PARTITION_STATE_NO_PRIMARY);
        nodes.silent.add(N1);
        assertThat(describe().getPartition().getState())
                .as("it may be the primary")
                .isEqualTo(PartitionState.PARTITION_STATE_UNSPECIFIED);
        nodes.with("n001", NodeState.DOWN);
        nodes.asked.clear();
        assertThat(describe().getPartition().getState()).isEqualTo(PartitionState.PARTITION_STATE_NO_PRIMARY);
        assertThat(nodes.asked).as("who is down is not waited for").doesNotContain(N1);
    }

    @Test
    void allPartitionsOfATableAreListedInOneResponse() {
        holds("n001", replica(Role.ROLE_PRIMARY, 7, 100));
        var listed = done(replicas.listPartitions(live(), soon()));
        assertThat(listed.getPartitionsList()).hasSize(4);
        assertThat(listed.getPartitions(0).getState()).isEqualTo(PartitionState.PARTITION_STATE_ACTIVE);
        assertThat(listed.getPartitions(1).getState()).isEqualTo(PartitionState.PARTITION_STATE_NO_PRIMARY);
        assertThat(nodes.asked).containsExactlyInAnyOrder(N1, N2, N3, N4);
    }

    @Test
    void aReplicaThatWaitsForASnapshotIsReportedAsReceivingIt() {
        holds("n001", replica(Role.ROLE_PRIMARY, 7, 100));
        holds("n002", replica(Role.ROLE_SECONDARY, 7, 99));
        holds("n003", replica(Role.ROLE_SECONDARY, 7, 99));
        group(
                N1,
                Membership.ofVoters(N1, N2, N3),
                false,
                null,
                Map.of(
                        N2, new Peer(new LogIndex(99), true, false, true, false),
                        N3, new Peer(new LogIndex(0), true, true, false, false)));
        assertThat(receiving()).containsExactly(false, false, true);
        holds("n002", replica(Role.ROLE_SECONDARY, 7, 0));
        assertThat(receiving()).as("one without any entry lacks everything").containsExactly(false, true, true);
    }

    private List<Boolean> receiving() {
        var request = live();
        return done(replicas.listPartitions(request, soon())).getPartitions(0).getReplicasList().stream()
                .map(replica -> replica.getState().getReceivingSnapshot())
                .toList();
    }

    // ---- moves --------------------------------------------------------------------------------------------------

    @Test
    void aBlockedMoveReportsTheReason() {
        begin(Optional.empty(), Optional.of(N2), ReplicaInfo.Role.VOTER);
        group(
                N1,
                Membership.ofVoters(N1, N2, N3),
                false,
                null,
                Map.of(
                        N2, new Peer(new LogIndex(100), true, false, true, false),
                        N3, new Peer(new LogIndex(90), false, false, false, false)));
        assertThat(migration().getPhase()).isEqualTo(MigrationPhase.MIGRATION_PHASE_LEAVING);
        assertThat(migration().getMessage()).isEqualTo("waiting for a majority: node n003 does not respond");
    }

    @Test
    void thePhaseOfAMoveFollowsTheStateOfItsGroup() {
        begin(Optional.of(N4), Optional.of(N1), ReplicaInfo.Role.VOTER);
        assertThat(migration().getPhase()).isEqualTo(MigrationPhase.MIGRATION_PHASE_WAITING);
        assertThat(migration().getMessage()).isEqualTo("the partition's primary does not respond");

        var three = Membership.ofVoters(N1, N2, N3);
        group(N1, three, false, null, Map.of());
        assertThat(migration().getPhase()).isEqualTo(MigrationPhase.MIGRATION_PHASE_WAITING);
        assertThat(migration().getMessage()).isEmpty();

        group(N1, three.withLearner(N4), false, null, Map.of(N4, new Peer(new LogIndex(0), true, true, false, false)));
        holds("n004", replica(Role.ROLE_LEARNER, 7, 0).setReceivedBytes(300).setSnapshotBytes(1_000));
        var receiving = migration();
        assertThat(receiving.getPhase()).isEqualTo(MigrationPhase.MIGRATION_PHASE_SNAPSHOT);
        assertThat(receiving.getPercent()).isEqualTo(27);
        assertThat(receiving.getReceivedBytes()).isEqualTo(300);
        assertThat(receiving.getSnapshotBytes()).isEqualTo(1_000);
        assertThat(receiving.getLag()).isEqualTo(100);

        holds("n004", replica(Role.ROLE_LEARNER, 7, 0));
        assertThat(migration().getMessage())
                .isEqualTo("the snapshot transfer has not started: node n004 fetches its maximum number of snapshots,"
                        + " or its log has an error");

        nodes.replicas.clear();
        group(N1, three.withLearner(N4), false, null, Map.of(N4, new Peer(LogIndex.ZERO, true, false, false, false)));
        assertThat(migration().getMessage()).isEqualTo("node n004 is connected, but its replica has not responded");
        group(
                N1,
                three.withLearner(N4),
                false,
                null,
                Map.of(N4, new Peer(new LogIndex(60), true, false, false, false)));
        assertThat(migration().getPhase()).isEqualTo(MigrationPhase.MIGRATION_PHASE_CATCHING_UP);
        assertThat(migration().getPercent()).isEqualTo(60);
        assertThat(migration().getLag()).isEqualTo(40);
        group(N1, three.withLearner(N4), false, N4, Map.of(N4, new Peer(new LogIndex(99), false, false, false, false)));
        assertThat(migration().getPhase()).isEqualTo(MigrationPhase.MIGRATION_PHASE_SLOWING_DOWN);
        assertThat(migration().getMessage()).isEqualTo("node n004 does not respond");

        var four = Membership.ofVoters(N1, N2, N3, N4);
        group(N1, four, true, null, Map.of(N4, new Peer(new LogIndex(100), true, false, false, false)));
        assertThat(migration().getPhase()).isEqualTo(MigrationPhase.MIGRATION_PHASE_PRIMARY_TRANSFER);
        assertThat(migration().getPercent()).isEqualTo(100);
        group(N4, four, false, null, Map.of());
        assertThat(migration().getPhase()).isEqualTo(MigrationPhase.MIGRATION_PHASE_LEAVING);
        group(N4, Membership.ofVoters(N2, N3, N4), false, null, Map.of());
        assertThat(migration().getPhase()).isEqualTo(MigrationPhase.MIGRATION_PHASE_LEAVING);
        execute(new TopologyCommand.AbortMove(1));
        assertThat(migration().getPhase()).isEqualTo(MigrationPhase.MIGRATION_PHASE_ROLLING_BACK);
    }

    @Test
    void finishedMovesAreListedOnlyOnRequest() {
        begin(Optional.of(N4), Optional.empty(), ReplicaInfo.Role.LEARNER);
        execute(new TopologyCommand.EndMoves(
                List.of(new MoveEnd(1, Move.Outcome.FAILED, "node n004 was away for too long")), 77));
        assertThat(list(false)).isEmpty();
        assertThat(list(true)).singleElement().satisfies(ended -> {
            assertThat(ended.getPhase()).isEqualTo(MigrationPhase.MIGRATION_PHASE_FAILED);
            assertThat(ended.getMessage()).isEqualTo("node n004 was away for too long");
            assertThat(ended.getEndedMillis()).isEqualTo(77);
            assertThat(ended.getLearner()).isTrue();
            assertThat(ended.getFrom()).isEmpty();
            assertThat(ended.getCause()).isEqualTo(MoveCause.MOVE_CAUSE_MANUAL);
        });
    }

    @Test
    void theNumberOfPlannedMovesComesFromTheOrchestrator() {
        var listed = done(replicas.listMigrations(ListMigrationsRequest.getDefaultInstance(), soon()));
        assertThat(listed.getPlanned()).isEqualTo(5);
        assertThat(listed.getBalancingPaused()).isFalse();
    }

    // ---- admin commands -----------------------------------------------------------------------------------------

    @Test
    void aManualMoveIsReturnedWithItsId() {
        begin(Optional.of(N4), Optional.of(N1), ReplicaInfo.Role.VOTER);
        var moved = done(replicas.migrate(
                MigrateRequest.newBuilder()
                        .setTable("users")
                        .setFrom("n001")
                        .setTo("n004")
                        .setExpectedEpoch(12)
                        .build(),
                soon()));
        assertThat(moved.getEpoch()).isEqualTo(13);
        assertThat(moved.getMigration().getId()).isEqualTo(1);
        assertThat(moved.getMigration().getPhase()).isEqualTo(MigrationPhase.MIGRATION_PHASE_WAITING);
        assertThat(submitted)
                .containsExactly(AdminRequests.moveReplica(
                        "users", 0, Optional.of(N1), Optional.of(N4), false, OptionalLong.of(12)));
    }

    @Test
    void aRejectionKeepsTheMessageOfTheOrchestrator() {
        commandResponse = new OrchestratorReply.Rejected(ErrorReason.ALREADY_A_REPLICA, "node n001 holds one");
        var request =
                AddReplicaRequest.newBuilder().setTable("users").setNode("n001").build();
        assertThat(rejection(() -> replicas.addReplica(request, soon())))
                .isEqualTo(ApiException.of(ErrorReason.ALREADY_A_REPLICA, "node n001 holds one"));
    }

    @Test
    void aTransferCompletesWhenTheTopologyShowsIt() {
        var transfer = replicas.transferPrimary(transferTo("n002"), soon()).toCompletableFuture();
        assertThat(submitted).containsExactly(AdminRequests.preferPrimary("users", 0, N2));
        assertThat(transfer).isNotDone();
        execute(new TopologyCommand.ReportPrimaries(List.of(new PrimaryReport(FIRST, new Primary(new Term(4), N2)))));
        assertThat(done(transfer).getDone()).isTrue();
        assertThat(done(transfer).getEpoch()).isEqualTo(13);
    }

    @Test
    void aTransferThatTakesTooLongIsReportedAsInProgress() {
        assertThat(done(replicas.transferPrimary(transferTo("n002"), Responses.withinMillis(150)))
                        .getDone())
                .isFalse();
        commandResponse = new OrchestratorReply.Rejected(ErrorReason.NOT_A_REPLICA, "n004 holds none");
        assertThat(rejection(() -> replicas.transferPrimary(transferTo("n004"), soon())))
                .isEqualTo(ApiException.of(ErrorReason.NOT_A_REPLICA, "n004 holds none"));
    }

    @Test
    void aPlanIsShownAndBoundToItsEpoch() {
        var dry = done(
                replicas.rebalance(RebalanceRequest.newBuilder().setDryRun(true).build(), soon()));
        assertThat(dry.getEpoch()).isEqualTo(12);
        assertThat(dry.getMovesList()).as("12 replicas on 4 nodes are even").isEmpty();
        assertThat(submitted).isEmpty();
        change(next -> next.pauseBalancing(true));
        var stale = RebalanceRequest.newBuilder().setExpectedEpoch(12).build();
        assertThat(rejection(() -> replicas.rebalance(stale, soon())).reason()).isEqualTo(ErrorReason.STALE_EPOCH);
        done(replicas.rebalance(
                RebalanceRequest.newBuilder()
                        .setTable("users")
                        .setExpectedEpoch(13)
                        .build(),
                soon()));
        assertThat(submitted).containsExactly(AdminRequests.rebalance(Optional.of("users"), OptionalLong.of(13)));
    }

    @Test
    void theRebalancePlanFillsAnEmptyNewNode() {
        Topology even = PublicTopologyTest.cluster(4, Map.of("users", 16));
        var crowded = new HashMap<>(Map.of("users", 16));
        var five = PublicTopologyTest.cluster(5, crowded);
        Topology topology = even.toBuilder()
                .put(five.node(new NodeId("n005")).orElseThrow())
                .build();
        TestViews.offer(view, topology);
        nodes.with("n005", NodeState.UP);
        var dry = done(
                replicas.rebalance(RebalanceRequest.newBuilder().setDryRun(true).build(), soon()));
        assertThat(dry.getMovesCount()).isBetween(9, 10);
        assertThat(dry.getMovesList()).allSatisfy(move -> {
            assertThat(move.getTo()).isEqualTo("n005");
            assertThat(move.getCause()).isEqualTo(MoveCause.MOVE_CAUSE_BALANCE);
        });
    }

    @Test
    void theRebalancePlanLeavesOutTheMetaTable() {
        var infos = List.of(node("n001", "a"), node("n002", "a"), node("n003", "a"), node("n004", "b"));
        var meta = new TableInfo("_meta", Epoch.ZERO, 1, 3);
        var held = List.of(PartitionInfo.bootstrapped(PartitionId.META, List.of(N1, N2, N3)));
        TestViews.offer(view, new Topology(new Epoch(13), "a-cluster", infos, Map.of(meta, held)));
        var dry = done(
                replicas.rebalance(RebalanceRequest.newBuilder().setDryRun(true).build(), soon()));
        assertThat(dry.getMovesList()).isEmpty();
    }

    private static NodeInfo node(String id, String zone) {
        return NodeInfo.unregistered(new NodeId(id), "i-" + id, "h", 1, 2, 3, zone, 1);
    }

    @Test
    void aReplicaWithoutDataCannotBeTheSurvivor() {
        begin(Optional.of(N4), Optional.empty(), ReplicaInfo.Role.VOTER);
        holds("n004", replica(Role.ROLE_LEARNER, 0, 0));
        var request = RecoverPartitionRequest.newBuilder().setTable("users").setAcceptLoss(true);
        assertThat(rejection(() -> replicas.recoverPartition(request.build(), soon()))
                        .reason())
                .isEqualTo(ErrorReason.NODE_NOT_UP);
        holds("n003", replica(Role.ROLE_SECONDARY, 7, 95));
        var named = rejection(
                () -> replicas.recoverPartition(request.addSurvivors("n004").build(), soon()));
        assertThat(named.reason()).isEqualTo(ErrorReason.NOT_A_REPLICA);
        assertThat(named.getMessage()).contains("n004", "n003");
        assertThat(submitted).isEmpty();
    }

    @Test
    void severalSurvivorsAreRejectedBeforeAnOlderOrchestratorCanAcceptThem() {
        holds("n002", replica(Role.ROLE_SECONDARY, 7, 95));
        holds("n003", replica(Role.ROLE_SECONDARY, 7, 95));
        var both = AdminRequests.recoverPartition("users", 0, List.of(N2, N3));
        assertThat(rejection(() -> replicas.recoverPartition(both, soon()))).hasMessageContaining("name one survivor");
        var one = AdminRequests.recoverPartition("users", 0, List.of(N3));
        done(replicas.recoverPartition(one, soon()));
        assertThat(submitted).containsExactly(one);
    }

    @Test
    void aPartitionWhosePrimaryHasAMajorityIsNotRecovered() {
        begin(Optional.of(N4), Optional.empty(), ReplicaInfo.Role.VOTER);
        holds("n001", replica(Role.ROLE_PRIMARY, 7, 100));
        var lost = new Peer(new LogIndex(90), false, false, false, false);
        var group = Membership.ofVoters(N1, N2, N3).withLearner(N4);
        var request = RecoverPartitionRequest.newBuilder()
                .setTable("users")
                .setAcceptLoss(true)
                .build();
        group(
                N1,
                group,
                false,
                null,
                Map.of(N2, new Peer(new LogIndex(100), true, false, true, false), N3, lost, N4, lost));
        assertThat(rejection(() -> replicas.recoverPartition(request, soon())).reason())
                .isEqualTo(ErrorReason.RECOVERY_NOT_NEEDED);
        group(N1, group, false, null, Map.of(N2, lost, N3, lost, N4, lost));
        done(replicas.recoverPartition(request, soon()));
        assertThat(submitted).containsExactly(AdminRequests.recoverPartition("users", 0, List.of(N1)));
    }

    @Test
    void nothingIsRecoveredWhileANodeThatMayHaveThePrimaryDoesNotRespond() {
        holds("n002", replica(Role.ROLE_SECONDARY, 7, 90));
        var request = RecoverPartitionRequest.newBuilder()
                .setTable("users")
                .setAcceptLoss(true)
                .build();
        nodes.silent.add(N1);
        assertThat(rejection(() -> replicas.recoverPartition(request, soon())))
                .hasMessageContaining("node n001 is running, but");
        // The node responds, but its primary does not.
        nodes.silent.clear();
        holds("n001", replica(Role.ROLE_PRIMARY, 7, 100));
        assertThat(rejection(() -> replicas.recoverPartition(request, soon())))
                .hasMessageContaining("node n001 is running, but");
        assertThat(submitted).isEmpty();
    }

    @Test
    void theMostCompleteLogIsRecoveredIfNoSurvivorIsNamed() {
        // n001 was cut off as primary of term 6. Since then it has written many entries that no other replica has.
        holds("n001", replica(Role.ROLE_SECONDARY, 6, 120));
        holds("n002", replica(Role.ROLE_SECONDARY, 7, 95));
        holds("n003", TestReports.FAILED.toBuilder());
        var request = RecoverPartitionRequest.newBuilder().setTable("users").setAcceptLoss(true);
        done(replicas.recoverPartition(request.build(), soon()));
        assertThat(submitted).containsExactly(AdminRequests.recoverPartition("users", 0, List.of(N2)));
        nodes.replicas.clear();
        assertThat(rejection(() -> replicas.recoverPartition(request.build(), soon()))
                        .reason())
                .isEqualTo(ErrorReason.NODE_NOT_UP);
    }

    // ---- helpers ------------------------------------------------------------------------------------------------

    private DescribePartitionResponse describe() {
        return done(replicas.describePartition(
                DescribePartitionRequest.newBuilder().setTable("users").build(), soon()));
    }

    private Migration migration() {
        return list(false).get(0);
    }

    private List<Migration> list(boolean ended) {
        return done(replicas.listMigrations(
                        ListMigrationsRequest.newBuilder()
                                .setTable("users")
                                .setEnded(ended)
                                .build(),
                        soon()))
                .getMigrationsList();
    }

    private static ListPartitionsRequest live() {
        return ListPartitionsRequest.newBuilder()
                .setTable("users")
                .setLive(true)
                .build();
    }

    private void begin(Optional<NodeId> to, Optional<NodeId> from, ReplicaInfo.Role role) {
        change(next -> next.begin(Move.begun(1, new PlannedMove(FIRST, to, from, role, MOVE_CAUSE_MANUAL), 5)));
    }

    private void change(UnaryOperator<TopologyBuilder> change) {
        TestViews.offer(view, change.apply(view.current().toBuilder()).build());
    }

    private void group(
            NodeId primary, Membership membership, boolean transferring, NodeId slowedFor, Map<NodeId, Peer> peers) {
        nodes.groups.clear();
        nodes.groups.add(new PartitionReport(
                FIRST,
                primary,
                new Term(7),
                true,
                transferring,
                true,
                slowedFor,
                new LogIndex(100),
                new LogIndex(100),
                membership,
                peers,
                Epoch.ZERO));
    }

    private void holds(String node, ReplicaReport.Builder replica) {
        nodes.replica(node, FIRST, replica.build());
    }

    private static TransferPrimaryRequest transferTo(String node) {
        return TransferPrimaryRequest.newBuilder()
                .setTable("users")
                .setNode(node)
                .build();
    }

    private void execute(TopologyCommand command) {
        TestViews.offer(view, Topologies.after(view.current(), command));
    }
}
