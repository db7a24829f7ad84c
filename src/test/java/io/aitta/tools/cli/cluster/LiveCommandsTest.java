package io.aitta.tools.cli.cluster;

import static io.aitta.tools.cli.cluster.CannedResponses.move;
import static io.aitta.tools.cli.cluster.CannedResponses.moves;
import static io.aitta.tools.cli.cluster.CannedResponses.partition;
import static io.aitta.tools.cli.cluster.CannedResponses.replica;
import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.ObjectMapper;
import io.aitta.SingleNodeFixture;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.proto.v1.CheckClusterRequest;
import io.aitta.proto.v1.CheckClusterResponse;
import io.aitta.proto.v1.CheckFinding;
import io.aitta.proto.v1.CheckKind;
import io.aitta.proto.v1.DescribeNodeRequest;
import io.aitta.proto.v1.DescribeNodeResponse;
import io.aitta.proto.v1.DescribePartitionRequest;
import io.aitta.proto.v1.DescribePartitionResponse;
import io.aitta.proto.v1.DiffTopologyRequest;
import io.aitta.proto.v1.DiffTopologyResponse;
import io.aitta.proto.v1.ListMigrationsRequest;
import io.aitta.proto.v1.ListNodesRequest;
import io.aitta.proto.v1.ListNodesResponse;
import io.aitta.proto.v1.ListPartitionsRequest;
import io.aitta.proto.v1.ListPartitionsResponse;
import io.aitta.proto.v1.ListTablesRequest;
import io.aitta.proto.v1.ListTablesResponse;
import io.aitta.proto.v1.MigrationPhase;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.NodeLoad;
import io.aitta.proto.v1.NodeState;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.PartitionState;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.Topology;
import io.aitta.proto.v1.TopologyHistory;
import io.aitta.tools.cli.Shell;
import io.grpc.Context;
import io.grpc.Status;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Tests the commands that show the current nodes, partitions and moves, and {@code join} and {@code wait-healthy}. */
@Timeout(60)
@Tag("slow")
class LiveCommandsTest extends SingleNodeFixture {
    @RegisterExtension
    final GrpcProxy proxy = new GrpcProxy(aitta.endpoint());

    private final Shell shell = new Shell(proxy.endpoints());

    private static final String MINORITY = "the node that was asked reaches only 1 of 3 nodes";

    private static Node node(String id, NodeState state) {
        return Node.newBuilder()
                .setId(id)
                .setState(state)
                .setZone("west")
                .setWeight(100)
                .setGrpcEndpoint("192.168.100.101:7400")
                .setClusterEndpoint("192.168.100.101:7401")
                .setHttpEndpoint("192.168.100.101:7402")
                .setPrimaries(16)
                .setSecondaries(32)
                .setRelease("0.1.0")
                .build();
    }

    @Test
    void aRebalanceSaysThatBalancingIsPaused() {
        shell.run("rebalance", "pause");
        String paused = shell.run("rebalance", "--dry-run").out();
        shell.run("rebalance", "resume");
        assertThat(paused).contains("balancing is paused", "aitta rebalance resume");
        assertThat(shell.run("rebalance", "--dry-run").out()).doesNotContain("paused");
    }

    @Test
    void theNodeListFitsTheTerminalInEveryNodeState() {
        proxy.stub(
                ListNodesRequest.class,
                ListNodesResponse.newBuilder()
                        .addNodes(node("n1", NodeState.NODE_STATE_UP))
                        .addNodes(node("n2", NodeState.NODE_STATE_DRAINING).toBuilder()
                                .setDraining(true)
                                .setReplacedBy("n4"))
                        .addNodes(node("n3", NodeState.NODE_STATE_UNREACHABLE).toBuilder()
                                .setDraining(true))
                        .addNodes(node("n4", NodeState.NODE_STATE_JOINING))
                        .addNodes(node("n5", NodeState.NODE_STATE_DOWN).toBuilder()
                                .setLost(true))
                        .build());
        shell.run("node", "list").prints("""
                NODE  STATE        ZONE  WEIGHT  GRPC                  PRIMARIES  REPLICAS  RELEASE  NOTE
                n1    up           west     100  192.168.100.101:7400         16        48  0.1.0    -
                n2    draining     west     100  192.168.100.101:7400         16        48  0.1.0    to n4
                n3    unreachable  west     100  192.168.100.101:7400         16        48  0.1.0    draining
                n4    joining      west     100  192.168.100.101:7400         16        48  0.1.0    -
                n5    down         west     100  192.168.100.101:7400         16        48  0.1.0    lost
                """);
    }

    @Test
    void nodesWithTheLongNamesOfKubernetesFitTheTerminalToo() {
        var response = ListNodesResponse.newBuilder();
        for (int i = 0; i < 2; i++) {
            String host = "aitta-" + i + ".aitta-nodes.granary.svc.cluster.local:7400";
            response.addNodes(node("aitta-" + i, NodeState.NODE_STATE_UNREACHABLE).toBuilder()
                    .setDraining(true)
                    .setGrpcEndpoint(host));
        }
        proxy.stub(ListNodesRequest.class, response.build());
        var result = shell.run("node", "list");
        result.prints("""
                NODE     STATE        ZONE  WEIGHT  GRPC           PRIMARIES  REPLICAS  RELEASE  NOTE
                aitta-0  unreachable  west     100  aitta-0…:7400         16        48  0.1.0    draining
                aitta-1  unreachable  west     100  aitta-1…:7400         16        48  0.1.0    draining
                """);
        assertThat(result.out().lines()).allMatch(line -> line.length() <= 100);
        assertThat(shell.run("-o", "json", "node", "list").out())
                .contains("\"grpc_endpoint\":\"aitta-0.aitta-nodes.granary.svc.cluster.local:7400\"");
        assertThat(TopologyReport.shortened("[2001:db8:1111:2222:3333:4444:5555:6666]:7400"))
                .isEqualTo("[2001:db8:…6666]:7400");
        assertThat(TopologyReport.shortened("a-very-long-first-name-indeed.example.org:7400"))
                .isEqualTo("a-very-long-fi…:7400");
        assertThat(TopologyReport.shortened("255.255.255.255:65535")).isEqualTo("255.255.255.255:65535");
    }

    @Test
    void aNodeIsDescribedWithItsLoadAndItsReplicas() throws Exception {
        proxy.stub(
                DescribeNodeRequest.class,
                DescribeNodeResponse.newBuilder()
                        .setEpoch(50)
                        .setNode(node("n1", NodeState.NODE_STATE_UP).toBuilder()
                                .setLoad(NodeLoad.newBuilder()
                                        .setStoreBytes(5_000_000_000L)
                                        .setJournalBytes(12_345)
                                        .setWritesPerSecond(1234.4)
                                        .setReadsPerSecond(0.2)
                                        .setUptimeMillis(90_061_500)))
                        .addPartitions(whole().setMigration(2))
                        .addMigrations(move(2, "n1", "n4", MigrationPhase.MIGRATION_PHASE_SNAPSHOT, 50))
                        .build());
        shell.run("node", "describe", "n1").prints("""
                node      n1
                state     up
                release   0.1.0
                zone      west
                weight    100
                clients   192.168.100.101:7400
                nodes     192.168.100.101:7401
                http      192.168.100.101:7402
                replicas  16 primaries, 32 secondaries, 0 learners
                load      1,234 operations/s, 0 keys read/s
                on disk   4.7 GiB store, 12.1 KiB binlogs
                up for    1d1h1m1s

                TABLE  PARTITION  ROLE     STATE  LOG INDEX  LAG  MOVE
                users          3  primary  ok           100    0  #2

                ID  PARTITION  MOVE      CAUSE  PHASE     DONE                     LAG  COPIED
                 2  users/3    n1 -> n4  drain  snapshot  [========        ] 50 %    0  -
                """);
        var json = new ObjectMapper()
                .readTree(shell.run("-o", "json", "node", "describe", "n1").out());
        assertThat(json.at("/node/load/store_bytes").asLong()).isEqualTo(5_000_000_000L);
        assertThat(json.at("/partitions/0/replicas/1/state/lag").asLong()).isEqualTo(12);
        assertThat(json.at("/migrations/0/percent").asInt()).isEqualTo(50);
    }

    private static Partition.Builder whole() {
        return partition(
                replica("n1", Role.ROLE_PRIMARY, 100, 0),
                replica("n2", Role.ROLE_SECONDARY, 88, 12),
                replica("n3", Role.ROLE_SECONDARY, 100, 0));
    }

    private void partitionsAre(Partition.Builder... partitions) {
        var response = ListPartitionsResponse.newBuilder().setEpoch(50);
        for (Partition.Builder partition : partitions) {
            response.addPartitions(partition);
        }
        proxy.stub(
                ListTablesRequest.class,
                ListTablesResponse.newBuilder()
                        .addTables(Table.newBuilder().setName("users"))
                        .build());
        proxy.stub(ListPartitionsRequest.class, response.build());
    }

    @Test
    void partitionsAreListedWithTheirLiveState() throws Exception {
        var away = partition(
                        replica("n1", Role.ROLE_PRIMARY, 1_000_000_000, 0),
                        replica("n2", Role.ROLE_SECONDARY, 0, 0),
                        replica("n3", Role.ROLE_SECONDARY, 0, 0),
                        replica("n4", Role.ROLE_LEARNER, 5, 0))
                .setState(PartitionState.PARTITION_STATE_SLOWDOWN)
                .setMigration(12);
        away.getReplicasBuilder(1).clearState();
        away.getReplicasBuilder(2).getStateBuilder().setFailed(true);
        away.getReplicasBuilder(3).getStateBuilder().setReceivingSnapshot(true);
        partitionsAre(whole(), away);
        shell.run("partition", "list", "--live").prints("""
                TABLE  PARTITION  SLOTS  SIZE  BUSY  STATE     TERM  PRIMARY       INDEX  OTHERS                               MOVE
                users          3  0-0    -     -     active       7  n1              100  n2 -12, n3                           -
                users          3  0-0    -     -     slowdown     7  n1       1000000000  n2 silent, n3 failed, (n4) snapshot  #12
                """);
        var receiving =
                away.getReplicas(3).getState().toBuilder().setReceivedBytes(400).setSnapshotBytes(1_000);
        assertThat(TopologyReport.state(receiving.build())).isEqualTo("snapshot 40 %");
        var json = new ObjectMapper()
                .readTree(shell.run("-o", "json", "partition", "list", "--live").out());
        assertThat(json.at("/partitions/1/state").asText()).isEqualTo("PARTITION_STATE_SLOWDOWN");
        assertThat(json.at("/partitions/1/replicas/1").toString())
                .isEqualTo("{\"node\":\"n2\",\"role\":\"ROLE_SECONDARY\"}");
        shell.run("partition", "list", "--table", "users");
        assertThat(proxy.received(ListPartitionsRequest.class))
                .extracting(received -> ((ListPartitionsRequest) received.request()).getTable())
                .containsExactly("", "", "users");
    }

    @Test
    void aPartitionIsDescribedWithItsReplicasAndOperationsInProgress() throws Exception {
        var response = DescribePartitionResponse.newBuilder()
                .setEpoch(50)
                .setPartition(whole())
                .setMigration(move(2, "n1", "n4", MigrationPhase.MIGRATION_PHASE_SLOWING_DOWN, 97)
                        .setLag(1_204)
                        .setMessage("writers are throttled"))
                .build();
        proxy.stub(DescribePartitionRequest.class, response);
        String text = """
                users/3: active, term 7, 3 voters wanted, epoch 50

                NODE  ROLE       STATE  TERM  LOG INDEX  APPLIED  LAG
                n1    primary    ok        7        100      100    0
                n2    secondary  ok        7         88       88   12
                n3    secondary  ok        7        100      100    0

                ID  PARTITION  MOVE      CAUSE  PHASE         DONE                      LAG  COPIED
                 2  users/3    n1 -> n4  drain  slowing down  [=============== ] 97 %  1204  -
                2: writers are throttled
                """;
        shell.run("partition", "describe", "users", "3").prints(text);
        shell.run("meta", "list").prints(text);
        var json = new ObjectMapper()
                .readTree(shell.run("-o", "json", "meta", "list").out());
        assertThat(json.at("/migration/phase").asText()).isEqualTo("MIGRATION_PHASE_SLOWING_DOWN");
        assertThat(json.at("/partition/state").asText()).isEqualTo("PARTITION_STATE_ACTIVE");
    }

    // ---- moves --------------------------------------------------------------------------------------------------

    @Test
    void movesAreListedWithTheirProgress() throws Exception {
        var response = moves(
                        move(1, "n1", "n4", MigrationPhase.MIGRATION_PHASE_CANCELLED, 100)
                                .setMessage("asked for"),
                        move(2, "n1", "n4", MigrationPhase.MIGRATION_PHASE_SNAPSHOT, 52)
                                .setReceivedBytes(12_900_000)
                                .setSnapshotBytes(24_000_000),
                        move(31, "", "n5", MigrationPhase.MIGRATION_PHASE_CATCHING_UP, 90)
                                .setLearner(true)
                                .setLag(1_204))
                .toBuilder()
                .setPlanned(4)
                .setBalancingPaused(true)
                .build();
        proxy.stub(ListMigrationsRequest.class, response);
        shell.run("migrations", "--all").prints("""
                ID  PARTITION  MOVE      CAUSE  RESULT     STARTED (UTC)        TOOK
                 1  users/3    n1 -> n4  drain  cancelled  2023-11-14 22:13:20  1m5s
                1: asked for

                ID  PARTITION  MOVE           CAUSE  PHASE        DONE                      LAG  COPIED
                 2  users/3    n1 -> n4       drain  snapshot     [========        ] 52 %     0  12.3 MiB of 22.9 MiB
                31  users/3    +n5 (learner)  drain  catching up  [==============  ] 90 %  1204  -
                2 moves in progress, 4 more planned; balancing is paused
                """);
        var json = new ObjectMapper()
                .readTree(shell.run("-o", "json", "migrations", "--all").out());
        assertThat(json.fieldNames())
                .toIterable()
                .containsExactly("epoch", "migrations", "planned", "balancing_paused", "space_shortages");
        proxy.stub(ListMigrationsRequest.class, moves());
        shell.run("migrations").prints("nothing is being moved\n");
    }

    /** {@link MovesProgressTest} tests the format of the progress. */
    @Test
    void movesAreFollowedUntilNoneIsLeft() {
        proxy.stub(
                ListMigrationsRequest.class,
                moves(move(2, "n1", "n4", MigrationPhase.MIGRATION_PHASE_SNAPSHOT, 50)),
                moves(move(2, "n1", "n4", MigrationPhase.MIGRATION_PHASE_SNAPSHOT, 50)),
                moves(move(2, "n1", "n4", MigrationPhase.MIGRATION_PHASE_DONE, 100)));
        shell.run("migrations", "--follow", "--until-done").prints("""
                move 2: users/3 n1 -> n4 (drain) snapshot, 50 %
                1 move in progress
                move 2: users/3 n1 -> n4 (drain) done after 1m5s
                nothing is being moved
                """);
    }

    @Test
    void followingMovesInJsonPrintsALineForEachChange() {
        proxy.stub(
                ListMigrationsRequest.class,
                moves(move(2, "n1", "n4", MigrationPhase.MIGRATION_PHASE_SNAPSHOT, 50)),
                moves(move(2, "n1", "n4", MigrationPhase.MIGRATION_PHASE_SNAPSHOT, 50)),
                moves(move(2, "n1", "n4", MigrationPhase.MIGRATION_PHASE_DONE, 100)));
        var result = shell.run("-o", "json", "migrations", "--follow", "--all", "--until-done");
        assertThat(result.out().lines())
                .hasSize(2)
                .allMatch(line -> line.startsWith("{\"epoch\":\"50\",\"migrations\":["));
    }

    /** An error from the cluster ends {@code --follow} here. A user would press Ctrl-C. */
    @Test
    void aFollowedListIsRedrawnOnATerminal() {
        Deque<ListNodesResponse> replies = new ArrayDeque<>(List.of(
                ListNodesResponse.newBuilder()
                        .addNodes(node("n1", NodeState.NODE_STATE_UP))
                        .build(),
                ListNodesResponse.newBuilder()
                        .addNodes(node("n1", NodeState.NODE_STATE_DOWN))
                        .build()));
        proxy.stub(ListNodesRequest.class, request -> {
            if (replies.size() == 1) {
                proxy.rejectNext(Status.Code.PERMISSION_DENIED, "NOT_ALLOWED", "enough seen");
            }
            return replies.poll();
        });
        var result = shell.atTerminal().run("node", "list", "--follow");
        assertThat(result.out()).startsWith("\r\u001b[J\u001b[?7lNODE").contains("\u001b[2A\r\u001b[J\u001b[?7lNODE");
        assertThat(result.out().split("NODE", -1)).hasSize(3);
        result.fails(3, "enough seen (NOT_ALLOWED)\n");
    }

    @Test
    void aFollowedListOutsideATerminalIsPrintedOnlyWhenItChanges() {
        var response = ListPartitionsResponse.newBuilder().setEpoch(50).addPartitions(whole());
        var asked = new AtomicInteger();
        proxy.stub(ListPartitionsRequest.class, request -> {
            if (asked.incrementAndGet() == 3) {
                proxy.rejectNext(Status.Code.PERMISSION_DENIED, "NOT_ALLOWED", "enough seen");
            }
            return response.setEpoch(asked.get() < 3 ? 50 : 51).build();
        });
        var result = shell.run("-o", "json", "partition", "list", "--live", "--follow");
        assertThat(result.out().lines()).hasSize(2).first().asString().startsWith("{\"epoch\":\"50\",\"partitions\":[");
        assertThat(asked).hasValue(3);
    }

    @Test
    void followingSurvivesABriefOutage() {
        for (int i = 0; i < 2; i++) {
            proxy.rejectNext(Status.Code.UNAVAILABLE, "NO_ORCHESTRATOR", "it is just moving");
        }
        // The timeout is too short for the client to retry within one call.
        shell.run("--timeout", "60ms", "migrations", "--follow", "--until-done").prints("nothing is being moved\n");
    }

    // ---- history ------------------------------------------------------------------------------------------------

    @Test
    void anyEpochAndTheDiffBetweenTwoEpochsCanBeShown() throws Exception {
        long earlier = epoch();
        createTable("later", 1);
        assertThat(shell.run("query", Long.toString(earlier)).out())
                .startsWith("epoch " + earlier + ", cluster ")
                .doesNotContain("later");
        assertThat(shell.run("query").out()).isEqualTo(shell.run("topology").out());
        proxy.stub(
                DiffTopologyRequest.class,
                DiffTopologyResponse.newBuilder()
                        .setChanges(Topology.newBuilder()
                                .setEpoch(19)
                                .setBaseEpoch(17)
                                .addPartitions(partition(replica("n1", Role.ROLE_PRIMARY, 0, 0)))
                                .addRemovedNodes("n2")
                                .addRemovedTables("cache"))
                        .addHistory(TopologyHistory.newBuilder()
                                .setEpoch(18)
                                .setWallTimeMillis(1_700_000_000_000L)
                                .addChanges("node n2 is removed")
                                .addChanges("table cache is dropped"))
                        .build());
        shell.run("query", "19", "--diff", "17").prints("""
                from epoch 17 to 19

                epoch 18  2023-11-14 22:13:20 UTC
                  node n2 is removed
                  table cache is dropped

                node n2 is gone

                table cache is gone

                TABLE  PARTITION  SLOTS  TERM  PRIMARY  SECONDARIES  LEARNERS  MOVE
                users          3  0-0       7  n1       -            -         -
                """);
        var json = new ObjectMapper()
                .readTree(shell.run("-o", "json", "query", "--diff", "17").out());
        assertThat(json.at("/changes/base_epoch").asLong()).isEqualTo(17);
        assertThat(json.at("/changes/epoch").asLong()).isEqualTo(19);
        assertThat(json.at("/changes/removed_nodes/0").asText()).isEqualTo("n2");
        assertThat(json.at("/history/0/changes/1").asText()).isEqualTo("table cache is dropped");
        assertThat(proxy.received(DiffTopologyRequest.class))
                .extracting(Object::toString)
                .hasSize(2);
    }

    // ---- joining ------------------------------------------------------------------------------------------------

    @Test
    void joinPrintsTheCommandThatStartsANode() throws Exception {
        proxy.stub(
                ListNodesRequest.class,
                ListNodesResponse.newBuilder()
                        .addNodes(node("n1", NodeState.NODE_STATE_UP))
                        .addNodes(node("n2", NodeState.NODE_STATE_DOWN))
                        .build());
        assertThat(shell.run("join", "--host", "10.0.0.4", "--data-dir", "/var/lib/aitta", "--zone", "east")
                        .out())
                .contains("""
                  aitta serve --node-id n3 \\
                      --data-dir /var/lib/aitta \\
                      --host 10.0.0.4 \\
                      --zone east \\
                      --seeds 192.168.100.101:7401

                """);
        var json = new ObjectMapper().readTree(shell.run("-o", "json", "join").out());
        assertThat(json.get("seeds").toString()).isEqualTo("[\"192.168.100.101:7401\"]");
        assertThat(json.get("node_id").asText()).isEqualTo("n3");
        proxy.stub(
                ListNodesRequest.class,
                ListNodesResponse.newBuilder()
                        .addNodes(node("n1", NodeState.NODE_STATE_DOWN))
                        .build());
        shell.run("join").fails(3, "no node of the cluster is up; see 'aitta node list'\n");
    }

    @Test
    void aNodeOnTheSameMachineGetsPortsOfItsOwn() {
        proxy.stub(
                ListNodesRequest.class,
                ListNodesResponse.newBuilder().addNodes(local("n1", 7401)).build());
        var here = shell.run("join").out();
        assertThat(here)
                .contains("--host 127.0.0.1")
                .contains(
                        "--grpc-port 7410 --cluster-port 7411 --replication-port 7414 --http-port 7412 --redis-port 7413")
                .contains("--node-id n2")
                .contains("add the new node's cluster address", "to --seeds of node n1")
                .doesNotContain("--sentinel-port");
        String command = here.lines()
                .filter(line -> line.startsWith("  "))
                .map(String::strip)
                .reduce("", (a, b) -> (a + " " + b).replace("\\", ""));
        assertThat(new Shell("127.0.0.1:1")
                        .runLine(command.replace("aitta", "") + " --help")
                        .status())
                .isZero();
    }

    @Test
    void joinSkipsRemovedNodes() {
        proxy.stub(
                ListNodesRequest.class,
                ListNodesResponse.newBuilder()
                        .addNodes(local("n1", 7401))
                        .addNodes(local("n2", 7404))
                        .addNodes(Node.newBuilder().setId("n3").setState(NodeState.NODE_STATE_REMOVED))
                        .build());
        assertThat(shell.run("join").out())
                .contains("--node-id n4 ")
                .contains("--host 127.0.0.1 ")
                .contains(
                        "--grpc-port 7413 --cluster-port 7414 --replication-port 7417 --http-port 7415 --redis-port 7416")
                .contains("--seeds 127.0.0.1:7401,127.0.0.1:7404\n");
    }

    @Test
    void aNewNodeGetsASentinelPortIfTheOthersHaveOne() {
        proxy.stub(
                ListNodesRequest.class,
                ListNodesResponse.newBuilder()
                        .addNodes(local("n1", 7401).toBuilder().setSentinelEndpoint("127.0.0.1:7405"))
                        .build());
        assertThat(shell.run("join").out()).contains("--sentinel-port 7415 ");
        assertThat(shell.run("join", "--host", "10.0.0.4").out()).contains("--sentinel-port 7405 ");
    }

    @Test
    void joinSupportsIpv6Addresses() {
        proxy.stub(
                ListNodesRequest.class,
                ListNodesResponse.newBuilder()
                        .addNodes(
                                node("n1", NodeState.NODE_STATE_UP).toBuilder().setClusterEndpoint("[::1]:7401"))
                        .build());
        assertThat(shell.run("join").out()).contains("--host ::1 ", "--cluster-port 7411 ", "--seeds '[::1]:7401'\n");
    }

    private static Node local(String id, int clusterPort) {
        return node(id, NodeState.NODE_STATE_UP).toBuilder()
                .setClusterEndpoint("127.0.0.1:" + clusterPort)
                .build();
    }

    // ---- wait-healthy -------------------------------------------------------------------------------------------

    @Test
    void aHealthyClusterIsNotWaitedFor() {
        shell.run("wait-healthy").prints("healthy: 1 partition + 1 internal, epoch " + epoch() + "\n");
    }

    @Test
    void waitingCompletesOnceTheClusterIsHealthy() {
        var missing = found(CheckKind.CHECK_KIND_PARTITION, "users/3 has 1 of 3 voters");
        var calls = new AtomicInteger();
        proxy.stub(
                CheckClusterRequest.class,
                request -> request.getBeforeRestart() && calls.incrementAndGet() < 3
                        ? missing
                        : CheckClusterResponse.getDefaultInstance());
        var result = shell.run("wait-healthy");
        assertThat(result.status()).isZero();
        assertThat(result.err()).isEqualTo("aitta wait-healthy: waiting: users/3 has 1 of 3 voters\n");
    }

    private static CheckClusterResponse found(CheckKind kind, String message) {
        return CheckClusterResponse.newBuilder()
                .addFindings(CheckFinding.newBuilder().setKind(kind).setMessage(message))
                .build();
    }

    private static Node withSlowDisk(String id) {
        return node(id, NodeState.NODE_STATE_UP).toBuilder()
                .setFault("disk_slow")
                .setFaultMessage("the disk of node " + id + " is slow")
                .build();
    }

    @Test
    void aNodeThatDoesNotRespondDoesNotProlongTheWait() throws Exception {
        var millisToDeadline = new CopyOnWriteArrayList<Long>();
        proxy.hangOn(request -> {
            millisToDeadline.add(Context.current().getDeadline().timeRemaining(TimeUnit.MILLISECONDS));
            return true;
        });
        var result = shell.run("-o", "json", "wait-healthy", "--timeout", "100ms");
        assertThat(millisToDeadline).allMatch(millis -> millis <= 100);
        assertThat(result.status()).isEqualTo(1);
        assertThat(result.err()).contains("not healthy within 100ms: ");
        var json = new ObjectMapper().readTree(result.out());
        assertThat(json.get("healthy").asBoolean()).isFalse();
        assertThat(json.get("problems")).hasSize(1);
    }

    @Test
    @Tag("nightly")
    @Timeout(300)
    void waitingForAnUnreachableClusterTakesTheWholeTimeoutEvenAboveAMinute() {
        var result = new Shell("127.0.0.1:1").run("wait-healthy", "--timeout", "75s");
        assertThat(result.err()).contains("not healthy within 1m15s: ");
        assertThat(result.status()).isEqualTo(1);
    }

    @Test
    void waitingContinuesWhileTheClusterIsUnavailableOrTheNodeIsCutOff() {
        var calls = new AtomicInteger();
        proxy.stub(CheckClusterRequest.class, request -> {
            int call = calls.incrementAndGet();
            if (call == 1) {
                // Without the advice to wait, the client itself would retry.
                throw GrpcProxy.error(Status.Code.UNAVAILABLE, "STARTING", "not yet", Duration.ofMinutes(1), Map.of());
            }
            return call == 2
                    ? found(CheckKind.CHECK_KIND_MINORITY, MINORITY)
                    : CheckClusterResponse.getDefaultInstance();
        });
        var result = shell.run("wait-healthy");
        assertThat(result.status()).isZero();
        assertThat(result.err()).isEqualTo("aitta wait-healthy: waiting: " + MINORITY + "\n");
    }

    @Test
    void onlyAFewOfManyProblemsAreNamed() {
        assertThat(WaitHealthyCommand.summary(List.of("a", "b", "c", "d", "e"))).isEqualTo("a; b; c; and 2 more");
    }

    @Test
    void theListOfNodesShowsFaultsAndWarnsOfAMinority() {
        proxy.stub(
                ListNodesRequest.class,
                ListNodesResponse.newBuilder()
                        .addNodes(withSlowDisk("n1"))
                        .setMinorityWarning(MINORITY)
                        .build());
        assertThat(shell.run("node", "list").out())
                .startsWith("warning: " + MINORITY + "\n\nNODE")
                .endsWith("disk slow\nthe disk of node n1 is slow\n");
    }

    @Test
    void noListIsWiderThanATerminal() {
        partitionsAre(whole());
        for (String line : List.of("partition list --live", "partition list", "topology", "node list", "table list")) {
            assertThat(shell.runLine(line).out().lines()).as(line).allMatch(one -> one.length() <= 100);
        }
    }
}
