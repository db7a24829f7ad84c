package io.aitta.tools.cli.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.ObjectMapper;
import io.aitta.SingleNodeFixture;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.proto.v1.CheckClusterRequest;
import io.aitta.proto.v1.CheckClusterResponse;
import io.aitta.proto.v1.CheckFinding;
import io.aitta.proto.v1.CheckKind;
import io.aitta.proto.v1.CheckVerdict;
import io.aitta.proto.v1.ClusterCounts;
import io.aitta.proto.v1.CompareReplicasRequest;
import io.aitta.proto.v1.CompareReplicasResponse;
import io.aitta.proto.v1.ComparisonResult;
import io.aitta.proto.v1.DiskSpace;
import io.aitta.proto.v1.ListTablesRequest;
import io.aitta.proto.v1.ListTablesResponse;
import io.aitta.proto.v1.NodeVitals;
import io.aitta.proto.v1.PartitionCount;
import io.aitta.proto.v1.ReplicaDigest;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.TableCounts;
import io.aitta.tools.cli.Shell;
import io.grpc.Context;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

@Timeout(60)
class CheckCommandTest extends SingleNodeFixture {
    private static final CheckClusterResponse HEALTHY = CheckClusterResponse.newBuilder()
            .setVerdict(CheckVerdict.CHECK_VERDICT_HEALTHY)
            .setEpoch(50)
            .setPartitions(2)
            .setReplicas(6)
            .setCounts(ClusterCounts.newBuilder()
                    .setNodes(1)
                    .setTotal(TableCounts.newBuilder()
                            .setPartitions(
                                    PartitionCount.newBuilder().setData(1).setInternal(1))
                            .setReplicas(6)))
            .addNodes(NodeVitals.newBuilder()
                    .setNode("n1")
                    .setResponded(true)
                    .setEpoch(50)
                    .setClockAheadMillis(-3)
                    .setClockUncertaintyMillis(1)
                    .addDisks(DiskSpace.newBuilder()
                            .setPath("/data")
                            .setFreeBytes(5)
                            .setTotalBytes(10)))
            .build();

    @RegisterExtension
    final GrpcProxy proxy = new GrpcProxy(aitta.endpoint());

    private final Shell shell = new Shell(proxy.endpoints());

    @Test
    void aHealthyClusterPrintsOneLineAndExitsWithZero() throws Exception {
        proxy.stub(CheckClusterRequest.class, HEALTHY);
        var result = shell.run("check");
        result.prints("healthy: 1 node, 1 partition + 1 internal, 6 replicas, epoch 50\n");
        assertThat(result.status()).isZero();
        assertThat(shell.run("-o", "json", "check").out()).isEqualTo("""
                        {"verdict":"CHECK_VERDICT_HEALTHY","epoch":"50","partitions":2,"replicas":6,"findings":[],\
                        "findings_left_out":0,"nodes":[{"node":"n1","state":"NODE_STATE_UNSPECIFIED",\
                        "responded":true,"epoch":"50","clock_ahead_millis":"-3","clock_uncertainty_millis":"1",\
                        "disks":[{"path":"/data","free_bytes":"5","total_bytes":"10","reserve_bytes":"0","full":false}],\
                        "release":"","certificates":[],"heap_live_bytes":"0","heap_max_bytes":"0","fenced":false,\
                        "long_gc_pause_millis":"0","clock_error_millis":"0","time_doubt_millis":"0"}],\
                        "absent_zones":[],"counts":{"nodes":1,"nodes_up":0,"nodes_down":0,"nodes_in_maintenance":0,\
                        "total":{"partitions":{"data":1,"internal":1},"replicas":6,"replicas_down":0},"tables":{}}}
                        """);
    }

    @Test
    void theViewOfAMajorityIsPreferredToThatOfANodeThatIsCutOff() {
        var cutOff = HEALTHY.toBuilder()
                .setVerdict(CheckVerdict.CHECK_VERDICT_CRITICAL)
                .addFindings(CheckFinding.newBuilder().setKind(CheckKind.CHECK_KIND_MINORITY))
                .build();
        try (var three = new GrpcProxy(aitta.endpoint(), 3)) {
            three.stub(CheckClusterRequest.class, cutOff, HEALTHY);
            assertThat(new Shell(three.endpoints()).run("check").out()).startsWith("healthy");
        }
        proxy.stub(CheckClusterRequest.class, cutOff, HEALTHY);
        assertThat(shell.run("check").out()).as("with one endpoint").startsWith("critical");
    }

    @Test
    void findingsAreListedWorstFirst() throws Exception {
        proxy.stub(
                CheckClusterRequest.class,
                HEALTHY.toBuilder()
                        .setVerdict(CheckVerdict.CHECK_VERDICT_CRITICAL)
                        .addFindings(CheckFinding.newBuilder()
                                .setSeverity(CheckVerdict.CHECK_VERDICT_CRITICAL)
                                .setKind(CheckKind.CHECK_KIND_PARTITION)
                                .setTable("users")
                                .setPartition(0)
                                .setMessage("users/0 has no primary"))
                        .addFindings(CheckFinding.newBuilder()
                                .setSeverity(CheckVerdict.CHECK_VERDICT_HEALTHY)
                                .setKind(CheckKind.CHECK_KIND_MOVE)
                                .setMessage("balancing is paused"))
                        .setFindingsLeftOut(3)
                        .build());
        var result = shell.run("check");
        assertThat(result.status()).isEqualTo(1);
        assertThat(result.out()).isEqualTo("""
                critical: 1 node, 1 partition + 1 internal, 6 replicas, epoch 50
                SEVERITY  CHECK      WHAT
                critical  partition  users/0 has no primary
                note      move       balancing is paused
                and 3 more
                """);
        var json = new ObjectMapper().readTree(shell.run("-o", "json", "check").out());
        assertThat(json.at("/findings/0/kind").asText()).isEqualTo("CHECK_KIND_PARTITION");
        assertThat(json.at("/findings/0/partition").asInt(-1)).isZero();
        assertThat(json.at("/findings/1").has("partition")).isFalse();
    }

    @Test
    void theCoordinatorOfATableIsComparedToo() {
        var table = aitta.createTable(2);
        table.execute("MSET", "a", "1", "b", "2").await();

        assertThat(shell.run("-t", table.name(), "check", "--deep").out())
                .contains("2 partitions + 1 internal: 3 equal, 0 different, 0 not compared");
    }

    @Test
    void replicasAreComparedPartitionByPartitionUntilEachIsDone() throws Exception {
        proxy.stub(CheckClusterRequest.class, HEALTHY);
        proxy.stub(
                ListTablesRequest.class,
                ListTablesResponse.newBuilder()
                        .addTables(Table.newBuilder().setName("users").setPartitions(2))
                        .addTables(Table.newBuilder().setName("others").setPartitions(7))
                        .build());
        var asked = new ArrayList<CompareReplicasRequest>();
        proxy.stub(CompareReplicasRequest.class, request -> {
            asked.add(request);
            return request.getComparison().isEmpty() && request.getPartition() == 0
                    ? CompareReplicasResponse.newBuilder()
                            .setComparison("c1")
                            .setResult(ComparisonResult.COMPARISON_RESULT_COMPARING)
                            .build()
                    : compared(request.getPartition());
        });
        var result = shell.run("-t", "users", "check", "--deep");
        assertThat(result.status()).isEqualTo(1);
        assertThat(result.out()).isEqualTo("""
                healthy: 1 node, 1 partition + 1 internal, 6 replicas, epoch 50
                compared the replicas of 2 partitions: 1 equal, 1 different, 0 not compared
                users/1 on node n2 differs at log index 77: its values differ
                users/1 on node n3 was not compared: its node is down
                """);
        assertThat(asked).extracting(CompareReplicasRequest::getComparison).containsExactly("", "c1", "");
        var json = new ObjectMapper()
                .readTree(shell.run("-o", "json", "-t", "users", "check", "--deep")
                        .out());
        assertThat(json.at("/deep/different").asInt()).isEqualTo(1);
        assertThat(json.at("/deep/problems/0/replicas/1/result").asText()).isEqualTo("COMPARISON_RESULT_DIFFERENT");
        assertThat(shell.run("-t", "nosuch", "check", "--deep").status()).isEqualTo(1);
    }

    @Test
    void aComparisonThatAReplicaHasMissedIsRepeatedIfTheClusterIsHealthy() {
        var missed = CompareReplicasResponse.newBuilder()
                .setResult(ComparisonResult.COMPARISON_RESULT_NOT_COMPARED)
                .addReplicas(replica("n1", ComparisonResult.COMPARISON_RESULT_NOT_COMPARED, "it has missed the marker"))
                .build();
        proxy.stub(
                ListTablesRequest.class,
                ListTablesResponse.newBuilder()
                        .addTables(Table.newBuilder().setName("users").setPartitions(1))
                        .build());
        proxy.stub(CheckClusterRequest.class, HEALTHY);
        proxy.stub(CompareReplicasRequest.class, missed, compared(0));
        assertThat(shell.run("check", "--deep").status()).isZero();

        proxy.stub(CompareReplicasRequest.class, missed, missed, missed, compared(0));
        assertThat(shell.run("check", "--deep").out()).contains("0 equal, 0 different, 1 not compared");

        proxy.stub(
                CheckClusterRequest.class,
                HEALTHY.toBuilder()
                        .setVerdict(CheckVerdict.CHECK_VERDICT_DEGRADED)
                        .build());
        proxy.stub(CompareReplicasRequest.class, missed, compared(0));
        assertThat(shell.run("check", "--deep").out()).contains("0 equal, 0 different, 1 not compared");
    }

    /** The client gives a node half of the time that is left, so the exact deadline of a try says little. */
    @Test
    void thePromptsTimeoutHoldsForComparisonsToo() {
        proxy.stub(CheckClusterRequest.class, HEALTHY);
        var minutes = new AtomicLong();
        proxy.stub(CompareReplicasRequest.class, request -> {
            minutes.set(Context.current().getDeadline().timeRemaining(TimeUnit.MINUTES));
            return compared(0);
        });
        var result = shell.withInput("check --deep\n").run("--timeout", "10m", "repl");
        assertThat(result.out()).contains("1 partition + 1 internal: 2 equal");
        assertThat(minutes.get()).isPositive();
    }

    private static CompareReplicasResponse compared(int partition) {
        var equal = replica("n1", ComparisonResult.COMPARISON_RESULT_EQUAL, "");
        return partition == 0
                ? CompareReplicasResponse.newBuilder()
                        .setResult(ComparisonResult.COMPARISON_RESULT_EQUAL)
                        .addReplicas(equal)
                        .build()
                : CompareReplicasResponse.newBuilder()
                        .setResult(ComparisonResult.COMPARISON_RESULT_DIFFERENT)
                        .setLogIndex(77)
                        .addAllReplicas(List.of(
                                equal.build(),
                                replica("n2", ComparisonResult.COMPARISON_RESULT_DIFFERENT, "its values differ")
                                        .build(),
                                replica("n3", ComparisonResult.COMPARISON_RESULT_NOT_COMPARED, "its node is down")
                                        .build()))
                        .build();
    }

    private static ReplicaDigest.Builder replica(String node, ComparisonResult result, String message) {
        return ReplicaDigest.newBuilder()
                .setNode(node)
                .setResult(result)
                .setLogIndex(77)
                .setMessage(message);
    }
}
