package io.aitta.tools.cli.cluster;

import static io.aitta.tools.cli.cluster.CannedResponses.move;
import static io.aitta.tools.cli.cluster.CannedResponses.moves;
import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.google.common.util.concurrent.Uninterruptibles;
import io.aitta.SingleNodeFixture;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.proto.v1.AddReplicaRequest;
import io.aitta.proto.v1.BeginMaintenanceRequest;
import io.aitta.proto.v1.CancelMigrationRequest;
import io.aitta.proto.v1.ChangeResponse;
import io.aitta.proto.v1.DescribeNodeRequest;
import io.aitta.proto.v1.DescribeNodeResponse;
import io.aitta.proto.v1.DescribePartitionRequest;
import io.aitta.proto.v1.DescribePartitionResponse;
import io.aitta.proto.v1.DrainNodeRequest;
import io.aitta.proto.v1.ListMigrationsRequest;
import io.aitta.proto.v1.ListPartitionsRequest;
import io.aitta.proto.v1.ListPartitionsResponse;
import io.aitta.proto.v1.MigrateRequest;
import io.aitta.proto.v1.MigrateResponse;
import io.aitta.proto.v1.Migration;
import io.aitta.proto.v1.MigrationPhase;
import io.aitta.proto.v1.MoveCause;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.PartitionName;
import io.aitta.proto.v1.PauseBalancingRequest;
import io.aitta.proto.v1.PlannedMove;
import io.aitta.proto.v1.RebalanceRequest;
import io.aitta.proto.v1.RebalanceResponse;
import io.aitta.proto.v1.RecoverPartitionRequest;
import io.aitta.proto.v1.RemoveNodeRequest;
import io.aitta.proto.v1.RemoveNodeResponse;
import io.aitta.proto.v1.RemoveReplicaRequest;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.SetNodeWeightRequest;
import io.aitta.proto.v1.SetNodeZoneRequest;
import io.aitta.proto.v1.SetTableLearnersRequest;
import io.aitta.proto.v1.SetTableReplicasRequest;
import io.aitta.proto.v1.TransferPrimaryRequest;
import io.aitta.proto.v1.TransferPrimaryResponse;
import io.aitta.proto.v1.UndrainNodeRequest;
import io.aitta.tools.cli.Shell;
import io.grpc.Status;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Tests the commands that change the cluster: their requests, output, waiting and confirmations. The responses are
 * canned, because one node can neither move replicas nor be removed.
 */
@Timeout(60)
@Tag("slow")
class AdminCommandsTest extends SingleNodeFixture {
    @RegisterExtension
    final GrpcProxy proxy = new GrpcProxy(aitta.endpoint());

    private final Shell shell = new Shell(proxy.endpoints());

    /** Accepts every change, in epoch 2. */
    @BeforeEach
    void acceptAll() {
        Stream.of(
                        DrainNodeRequest.class,
                        UndrainNodeRequest.class,
                        SetNodeWeightRequest.class,
                        SetNodeZoneRequest.class,
                        SetTableReplicasRequest.class,
                        SetTableLearnersRequest.class,
                        PauseBalancingRequest.class,
                        CancelMigrationRequest.class,
                        RecoverPartitionRequest.class)
                .forEach(type ->
                        proxy.stub(type, ChangeResponse.newBuilder().setEpoch(2).build()));
        proxy.stub(
                RemoveNodeRequest.class,
                RemoveNodeResponse.newBuilder().setEpoch(2).build());
        proxy.stub(
                TransferPrimaryRequest.class,
                TransferPrimaryResponse.newBuilder().setEpoch(2).setDone(true).build());
        proxy.stub(MigrateRequest.class, q -> begun(q.getTable(), q.getPartition(), q.getFrom(), q.getTo(), false));
        proxy.stub(
                AddReplicaRequest.class, q -> begun(q.getTable(), q.getPartition(), "", q.getNode(), q.getLearner()));
        proxy.stub(RemoveReplicaRequest.class, q -> begun(q.getTable(), q.getPartition(), q.getNode(), "", false));
    }

    private static MigrateResponse begun(String table, int partition, String from, String to, boolean learner) {
        var migration = Migration.newBuilder()
                .setId(7)
                .setTable(table)
                .setPartition(partition)
                .setFrom(from)
                .setTo(to)
                .setLearner(learner)
                .setCause(MoveCause.MOVE_CAUSE_MANUAL)
                .setPhase(MigrationPhase.MIGRATION_PHASE_WAITING);
        return MigrateResponse.newBuilder().setEpoch(2).setMigration(migration).build();
    }

    private JsonNode json(String... words) throws Exception {
        var all = Stream.concat(Stream.of("-o", "json"), Stream.of(words)).toArray(String[]::new);
        var result = shell.run(all);
        assertThat(result.status()).as(result.err()).isZero();
        assertThat(result.out().lines()).hasSize(1);
        return new ObjectMapper().readTree(result.out());
    }

    // ---- admin commands -----------------------------------------------------------------------------------------

    @Test
    void anAdminCommandPrintsItsResultAndEpoch() throws Exception {
        shell.run("node", "drain", "n2").prints("node n2 is being drained, epoch 2\n");
        shell.run("node", "drain", "n2", "--replacement", "n3")
                .prints("node n2 is being drained to node n3, epoch 2\n");
        shell.run("node", "undrain", "n2").prints("node n2 can have replicas again, epoch 2\n");
        shell.run("node", "replace", "n1", "n3").prints("node n1 is being drained to node n3, epoch 2\n");
        shell.run("node", "set-weight", "n2", "0").prints("node n2 has weight 0, epoch 2\n");
        shell.run("node", "set-zone", "n2", "west").prints("node n2 is in zone west, epoch 2\n");
        shell.run("node", "remove", "n2").prints("node n2 is removed, epoch 2\n");
        shell.run("table", "set-replicas", "users", "5").prints("table users will have 5 replicas, epoch 2\n");
        shell.run("table", "set-learners", "users", "west", "1")
                .prints("table users will have 1 learners in zone west, epoch 2\n");
        shell.run("rebalance", "pause").prints("balancing is paused, epoch 2\n");
        shell.run("rebalance", "resume").prints("balancing is resumed, epoch 2\n");
        shell.run("migrate", "cancel", "17").prints("move 17 is being cancelled, epoch 2\n");
        assertThat(json("node", "drain", "n2")).hasToString("{\"epoch\":\"2\"}");
    }

    @Test
    void aMoveCanBeStartedByAnyAlias() {
        shell.run("migrate", "users", "3", "n1", "n2").prints("move 7 begun: users/3 n1 -> n2, epoch 2\n");
        shell.run("move", "users", "3", "n1", "n2", "--if-epoch", "41")
                .prints("move 7 begun: users/3 n1 -> n2, epoch 2\n");
        var sent = proxy.received(MigrateRequest.class);
        assertThat(((MigrateRequest) sent.get(0).request()).hasExpectedEpoch()).isFalse();
        assertThat(((MigrateRequest) sent.get(1).request()).getExpectedEpoch()).isEqualTo(41);
        shell.run("migrate", "--", "cancel", "3", "n1", "n2").prints("move 7 begun: cancel/3 n1 -> n2, epoch 2\n");
    }

    @Test
    void replicasCanBeAddedAndRemoved() throws Exception {
        shell.run("add-replica", "users", "3", "n2").prints("move 7 begun: users/3 +n2, epoch 2\n");
        shell.run("add-replica", "users", "3", "n2", "--learner")
                .prints("move 7 begun: users/3 +n2 (learner), epoch 2\n");
        shell.run("remove-replica", "users", "3", "n2").prints("move 7 begun: users/3 -n2, epoch 2\n");
        var json = json("add-replica", "users", "3", "n2");
        assertThat(json.at("/migration/phase").asText()).isEqualTo("MIGRATION_PHASE_WAITING");
        assertThat(json.at("/migration/cause").asText()).isEqualTo("MOVE_CAUSE_MANUAL");
        assertThat(json.at("/migration/to").asText()).isEqualTo("n2");
    }

    @Test
    void theMetaGroupIsThePartitionOfATableOfItsOwn() {
        shell.run("meta", "add", "n3").prints("move 7 begun: _meta/0 +n3, epoch 2\n");
        shell.run("meta", "remove", "n1").prints("move 7 begun: _meta/0 -n1, epoch 2\n");
        assertThat(((AddReplicaRequest)
                                proxy.received(AddReplicaRequest.class).get(0).request())
                        .getLearner())
                .isFalse();
        assertThat(((RemoveReplicaRequest) proxy.received(RemoveReplicaRequest.class)
                                .get(0)
                                .request())
                        .getTable())
                .isEqualTo("_meta");
    }

    @Test
    void aTransferThatTakesTooLongIsReported() throws Exception {
        shell.run("transfer-primary", "users", "3", "n2").prints("node n2 is primary of users/3, epoch 2\n");
        proxy.stub(
                TransferPrimaryRequest.class,
                q -> TransferPrimaryResponse.newBuilder().setEpoch(9).build());
        shell.run("transfer-primary", "users", "3", "n2")
                .fails(
                        1,
                        "not done within 5s, but the transfer continues; 'aitta partition describe users 3' shows its progress\n");
    }

    @ParameterizedTest(name = "{0}")
    @ValueSource(
            strings = {
                "node describe n9",
                "node drain n9",
                "node undrain n9",
                "node remove n9",
                "node remove n9 --force --yes",
                "node remove n9 --force --dry-run",
                "node set-weight n9 5",
                "node set-zone n9 west",
                "node replace n9 n1",
                "partition describe nosuch 0",
                "partition recover nosuch 0 --unsafe --yes-i-accept-loss",
                "partition list nosuch --live",
                "migrate nosuch 0 n1 n2",
                "move nosuch 0 n1 n2",
                "migrate cancel 99",
                "transfer-primary nosuch 0 n1",
                "add-replica nosuch 0 n1",
                "remove-replica nosuch 0 n1",
                "rebalance --table nosuch",
                "migrations --table nosuch",
                "table set-replicas nosuch 3",
                "table set-learners nosuch west 1",
                "leave n9",
                "query 99",
                "query --diff 99",
                "meta list",
                "meta add n9",
                "meta remove n9"
            })
    void notFoundExitsWith1AndARejectionExitsWith3(String line) {
        proxy.rejectNext(Status.Code.NOT_FOUND, "NODE_NOT_FOUND", "there is no such thing");
        var missing = shell.runLine(line);
        missing.fails(1, ": there is no such thing (NODE_NOT_FOUND)\n");
        assertThat(missing.out()).isEmpty();
        proxy.rejectNext(Status.Code.FAILED_PRECONDITION, "STALE_EPOCH", "the topology is at epoch 12, not 9");
        shell.runLine(line).fails(3, ": the topology is at epoch 12, not 9 (STALE_EPOCH)\n");
    }

    /** The node waits up to two seconds for the report of a node that hangs, before it rejects the request. */
    @Test
    void aSlowRejectionOfMaintenanceExitsWith1() {
        proxy.stub(BeginMaintenanceRequest.class, request -> {
            Uninterruptibles.sleepUninterruptibly(Duration.ofSeconds(3));
            throw GrpcProxy.error(
                    Status.Code.FAILED_PRECONDITION, "QUORUM_AT_RISK", "n3 lags", Duration.ZERO, Map.of());
        });
        shell.run("node", "maintenance", "n2", "--for", "10m")
                .fails(1, "n2 may not stop now: n3 lags (QUORUM_AT_RISK)\n");
    }

    // ---- waiting ------------------------------------------------------------------------------------------------

    private static DescribeNodeResponse drained(int replicas) {
        return DescribeNodeResponse.newBuilder()
                .setEpoch(50)
                .setNode(Node.newBuilder().setId("n2").setDraining(true).setSecondaries(replicas))
                .build();
    }

    @Test
    void waitingForADrainShowsProgressUntilTheNodeIsEmpty() {
        proxy.stub(DescribeNodeRequest.class, drained(2), drained(2), drained(0));
        var inProgress = moves(
                move(2, "n2", "n3", MigrationPhase.MIGRATION_PHASE_SNAPSHOT, 20),
                move(3, "n1", "n3", MigrationPhase.MIGRATION_PHASE_SNAPSHOT, 20));
        proxy.stub(
                ListMigrationsRequest.class,
                inProgress,
                inProgress,
                moves(move(2, "n2", "n3", MigrationPhase.MIGRATION_PHASE_DONE, 100)));
        var result = shell.run("node", "drain", "n2", "--wait");
        result.prints("node n2 is empty, epoch 2\n");
        assertThat(result.err())
                .startsWith("move 2: users/3 n2 -> n3 (drain) snapshot, 20 %\nnode n2: 2 replicas left\n")
                .endsWith("node n2: 0 replicas left\n")
                .doesNotContain("move 3");
    }

    @Test
    void aCancelledDrainIsNoLongerWaitedFor() {
        proxy.stub(
                DescribeNodeRequest.class,
                drained(2),
                drained(2).toBuilder()
                        .setNode(Node.newBuilder().setSecondaries(2))
                        .build());
        shell.run("node", "drain", "n2", "--wait")
                .fails(3, "node n2 is no longer being drained: the drain was cancelled\n");
    }

    @Test
    void aWaitThatTimesOutReportsTheRemainingWork() {
        proxy.stub(DescribeNodeRequest.class, drained(2));
        shell.run("node", "drain", "n2", "--wait", "--within", "100ms")
                .fails(1, "not done within 100ms, but the work continues: 2 replicas of node n2 are left\n");
        shell.run("leave", "n2", "--within", "100ms").fails(1, "2 replicas of node n2 are left\n");
        assertThat(proxy.received(RemoveNodeRequest.class)).isEmpty();
    }

    @Test
    void waitingForADrainThatCannotCompleteShowsTheReason() throws Exception {
        String why = "2 replicas have nowhere to go: add a node";
        proxy.stub(
                DescribeNodeRequest.class,
                drained(2).toBuilder().addStranded(why).build());
        var result = shell.run("leave", "n2", "--within", "100ms");
        result.fails(1, "the work continues: 2 replicas of node n2 are left; " + why + "\n");
        assertThat(result.err()).contains("node n2: 2 replicas left; " + why + "\n");
        assertThat(shell.run("node", "describe", "n2").out()).contains("\n" + why + "\n");
        assertThat(json("node", "describe", "n2").at("/stranded/0").asText()).isEqualTo(why);
    }

    @Test
    void aResponseOlderThanTheCommandIsIgnored() {
        proxy.stub(
                DescribeNodeRequest.class,
                DescribeNodeResponse.newBuilder()
                        .setEpoch(1)
                        .setNode(Node.newBuilder().setId("n2"))
                        .build(),
                drained(0));
        shell.run("node", "drain", "n2", "--wait").prints("node n2 is empty, epoch 2\n");
        assertThat(proxy.received(DescribeNodeRequest.class)).hasSizeGreaterThan(1);
    }

    @Test
    void aNodeThatLeavesIsDrainedAndRemoved() {
        proxy.stub(DescribeNodeRequest.class, drained(0));
        shell.run("node", "remove", "n2", "--drain").prints("node n2 is removed, epoch 2\n");
        shell.run("leave", "n2").prints("node n2 is removed, epoch 2\n");
        assertThat(proxy.received(DrainNodeRequest.class)).hasSize(2);
        assertThat(((RemoveNodeRequest)
                                proxy.received(RemoveNodeRequest.class).get(0).request())
                        .getForce())
                .isFalse();
    }

    @Test
    void aMoveIsWaitedForUntilItIsDone() throws Exception {
        proxy.stub(
                ListMigrationsRequest.class,
                moves(move(7, "n1", "n2", MigrationPhase.MIGRATION_PHASE_SNAPSHOT, 0)),
                moves(move(7, "n1", "n2", MigrationPhase.MIGRATION_PHASE_DONE, 100)));
        shell.run("migrate", "users", "3", "n1", "n2", "--wait")
                .prints("move 7: users/3 n1 -> n2 (drain) done after 1m5s\n");
        assertThat(json("add-replica", "users", "3", "n2", "--wait")
                        .at("/migration/phase")
                        .asText())
                .isEqualTo("MIGRATION_PHASE_DONE");
    }

    @Test
    void aFailedMoveFailsTheCommand() {
        proxy.stub(
                ListMigrationsRequest.class,
                moves(move(7, "n1", "n2", MigrationPhase.MIGRATION_PHASE_FAILED, 100)
                        .setMessage("node n2 is gone")));
        shell.run("migrate", "users", "3", "n1", "n2", "--wait")
                .fails(3, "move 7: users/3 n1 -> n2 (drain) failed after 1m5s: node n2 is gone\n");
        proxy.stub(ListMigrationsRequest.class, moves());
        shell.run("migrate", "users", "3", "n1", "n2", "--wait")
                .fails(4, "'aitta partition describe users 3' shows the present replicas\n");
    }

    @Test
    void aRebalancePrintsItsPlanAndWaitsUntilNothingIsLeftToMove() throws Exception {
        var plan = RebalanceResponse.newBuilder()
                .setEpoch(50)
                .setPrimariesToTransfer(1)
                .addMoves(PlannedMove.newBuilder()
                        .setTable("users")
                        .setPartition(3)
                        .setFrom("n1")
                        .setTo("n4")
                        .setCause(MoveCause.MOVE_CAUSE_BALANCE))
                .build();
        var nothing = RebalanceResponse.newBuilder().setEpoch(51).build();
        proxy.stub(RebalanceRequest.class, plan);
        shell.run("rebalance", "--dry-run").prints("""
                PARTITION  MOVE      CAUSE
                users/3    n1 -> n4  balance
                1 moves, 1 primaries to transfer, epoch 50; nothing was done
                """);
        assertThat(json("rebalance", "--table", "users"))
                .hasToString(
                        "{\"epoch\":\"50\",\"moves\":[{\"table\":\"users\",\"partition\":3,\"from\":\"n1\",\"to\":\"n4\","
                                + "\"cause\":\"MOVE_CAUSE_BALANCE\",\"learner\":false}],\"primaries_to_transfer\":1,\"transfers\":[]}");
        String busy = "node n1 has 180 % of its share of CPU time";
        proxy.stub(
                RebalanceRequest.class,
                plan.toBuilder()
                        .addTransfers(PlannedMove.newBuilder()
                                .setTable("hot")
                                .setFrom("n1")
                                .setTo("n2")
                                .setReason(busy))
                        .setBalance(busy + ": changes are planned")
                        .build());
        shell.run("rebalance", "--dry-run").prints("""
                PARTITION  MOVE              CAUSE
                hot/0      primary n1 -> n2  node n1 has 180 % of its share of CPU time
                users/3    n1 -> n4          balance
                node n1 has 180 % of its share of CPU time: changes are planned
                1 moves, 1 primaries to transfer, epoch 50; nothing was done
                """);
        proxy.stub(RebalanceRequest.class, q -> q.getDryRun() ? nothing : plan);
        proxy.stub(
                ListMigrationsRequest.class,
                moves(move(7, "n1", "n4", MigrationPhase.MIGRATION_PHASE_SNAPSHOT, 0)),
                moves(move(7, "n1", "n4", MigrationPhase.MIGRATION_PHASE_SNAPSHOT, 0)),
                moves());
        var waited = shell.run("rebalance", "--wait");
        assertThat(waited.status()).as(waited.err()).isZero();
        assertThat(waited.out()).endsWith("1 moves, 1 primaries to transfer, epoch 50\n");
        var asked = proxy.received(RebalanceRequest.class).stream()
                .map(received -> (RebalanceRequest) received.request())
                .toList();
        assertThat(asked)
                .extracting(RebalanceRequest::getDryRun)
                .startsWith(true, false, true, false)
                .endsWith(true);
        assertThat(asked).extracting(RebalanceRequest::getTable).startsWith("", "users", "");
        proxy.stub(RebalanceRequest.class, plan);
        var timedOut = shell.run("-o", "json", "rebalance", "--wait", "--within", "100ms");
        assertThat(timedOut.status()).isEqualTo(1);
        assertThat(timedOut.out()).doesNotContain("primaries_to_transfer");
        proxy.stub(RebalanceRequest.class, nothing);
        shell.run("rebalance").prints("nothing to move, epoch 51\n");
    }

    // ---- confirmations ------------------------------------------------------------------------------------------

    private void scriptLoss() {
        proxy.stub(
                RemoveNodeRequest.class,
                RemoveNodeResponse.newBuilder()
                        .setEpoch(50)
                        .setReplicasToReplace(12)
                        .addWithoutMajority(
                                PartitionName.newBuilder().setTable("users").setPartition(3))
                        .addLost(PartitionName.newBuilder().setTable("cache").setPartition(0))
                        .build());
    }

    @Test
    void aForcedRemovalFirstShowsTheDataThatWouldBeLost() throws Exception {
        scriptLoss();
        String loss = "; 12 replicas will be copied to other nodes; WITHOUT A MAJORITY: users/3;"
                + " LOST, with all their data: cache/0\n";
        shell.run("node", "remove", "n2", "--force", "--dry-run").prints("node n2 would be declared lost" + loss);
        var nobody = shell.run("node", "remove", "n2", "--force");
        nobody.fails(2, "there is no terminal for a confirmation; add --yes if that is what you want\n");
        assertThat(nobody.err()).startsWith("aitta node remove: node n2 would be declared lost for good" + loss);
        assertThat(removals()).as("nothing was sent").isEmpty();

        var rejected = shell.atTerminal("no").run("node", "remove", "n2", "--force");
        rejected.fails(1, "Type n2 to continue: aitta node remove: nothing was done\n");
        assertThat(removals()).isEmpty();
        shell.atTerminal("n2")
                .run("node", "remove", "n2", "--force")
                .prints("node n2 is declared lost, epoch 50" + loss);
        shell.run("node", "remove", "n2", "--force", "--yes").prints("node n2 is declared lost, epoch 50" + loss);
        assertThat(removals()).hasSize(2).allMatch(RemoveNodeRequest::getForce);
        assertThat(json("node", "remove", "n2", "--force", "--dry-run"))
                .hasToString("{\"epoch\":\"50\",\"without_majority\":[{\"table\":\"users\",\"partition\":3}],"
                        + "\"lost\":[{\"table\":\"cache\",\"partition\":0}],\"replicas_to_replace\":12}");
    }

    private List<RemoveNodeRequest> removals() {
        return proxy.received(RemoveNodeRequest.class).stream()
                .map(received -> (RemoveNodeRequest) received.request())
                .filter(request -> !request.getDryRun())
                .toList();
    }

    @Test
    void anUnsafeRecoveryAsksTwice() {
        proxy.stub(
                DescribePartitionRequest.class,
                DescribePartitionResponse.newBuilder()
                        .setEpoch(50)
                        .setPartition(CannedResponses.partition(
                                CannedResponses.replica("n1", Role.ROLE_SECONDARY, 812, 0),
                                CannedResponses.replica("n2", Role.ROLE_SECONDARY, 0, 0)
                                        .clearState()))
                        .build());
        proxy.stub(
                ListPartitionsRequest.class,
                ListPartitionsResponse.newBuilder()
                        .addPartitions(CannedResponses.partition())
                        .addCoordinators(Partition.getDefaultInstance())
                        .build());
        String[] words = {"partition", "recover", "users", "3", "--unsafe"};
        shell.run(words)
                .fails(
                        2,
                        "there is no terminal for a confirmation; add --yes-i-accept-loss if that is what you want\n");
        shell.atTerminal("no").run(words).fails(1, "nothing was done\n");
        shell.atTerminal("yes", "yes").run(words).fails(1, "nothing was done\n");
        shell.atTerminal("yes", "").run(words).fails(1, "nothing was done\n");
        assertThat(proxy.received(RecoverPartitionRequest.class)).isEmpty();

        var done = shell.atTerminal("yes", "users/3").run(words);
        done.prints("partition users/3 continues with the survivor, epoch 2\n");
        assertThat(done.err())
                .contains("n1    secondary  ok         7        812      812    0")
                .contains("users/3 would continue with only the replica with the longest log.")
                .contains("table 'users' may hold parts of transactions", "those of any turn")
                .contains("Type yes to continue: ", "Type users/3 to continue: ");
        shell.run("partition", "recover", "users", "3", "--unsafe", "--survivor", "n1", "--yes-i-accept-loss")
                .prints("partition users/3 continues with the survivor, epoch 2\n");
        var last = (RecoverPartitionRequest)
                proxy.received(RecoverPartitionRequest.class).get(1).request();
        assertThat(last.getAcceptLoss()).isTrue();
        assertThat(last.getSurvivorsList()).containsExactly("n1");
    }
}
