package io.aitta.tools.cli.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.ObjectMapper;
import io.aitta.SingleNodeFixture;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.common.HeapShare;
import io.aitta.proto.v1.ClusterCounts;
import io.aitta.proto.v1.GetInfoRequest;
import io.aitta.proto.v1.GetInfoResponse;
import io.aitta.proto.v1.GetSlowLogRequest;
import io.aitta.proto.v1.GetSlowLogResponse;
import io.aitta.proto.v1.HeapShareUsage;
import io.aitta.proto.v1.Maintenance;
import io.aitta.proto.v1.NodeState;
import io.aitta.proto.v1.NodeStatus;
import io.aitta.proto.v1.PartitionCount;
import io.aitta.proto.v1.ProcessUsage;
import io.aitta.proto.v1.SlowRequest;
import io.aitta.proto.v1.TableCounts;
import io.aitta.proto.v1.TableStatus;
import io.aitta.proto.v1.Traffic;
import io.aitta.proto.v1.WriteStages;
import io.aitta.tools.cli.Shell;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Tests {@code aitta info} and {@code aitta slow-log}, with text and JSON output. */
@Timeout(60)
class InfoCommandsTest extends SingleNodeFixture {
    private static final Traffic TRAFFIC = Traffic.newBuilder()
            .setReadsPerSecond(1_234.4)
            .setWritesPerSecond(2.25)
            .setReadP50Millis(0.4)
            .setReadP99Millis(3.21)
            .build();

    @RegisterExtension
    final GrpcProxy proxy = new GrpcProxy(aitta.endpoint());

    private final Shell shell = new Shell(proxy.endpoints());

    private void respondInfo() {
        var users = TableCounts.newBuilder()
                .setPartitions(PartitionCount.newBuilder().setData(16).setInternal(1))
                .setUnderReplicated(PartitionCount.newBuilder().setData(2))
                .setReplicas(34)
                .setReplicasDown(1)
                .build();
        proxy.stub(
                GetInfoRequest.class,
                GetInfoResponse.newBuilder()
                        .setEpoch(9)
                        .setClusterVersion(1)
                        .setCounts(ClusterCounts.newBuilder()
                                .setNodes(2)
                                .setNodesDown(1)
                                .setTotal(users)
                                .putTables("users", users))
                        .setTraffic(TRAFFIC)
                        .addTables(TableStatus.newBuilder()
                                .setTable("users")
                                .setPartitions(16)
                                .setTraffic(TRAFFIC)
                                .setStoreBytes(3 << 20)
                                .setMaxLag(7)
                                .setUnderReplicated(2)
                                .setReplicasDown(1))
                        .addNodes(NodeStatus.newBuilder()
                                .setNode("n1")
                                .setRelease("0.1.0")
                                .setState(NodeState.NODE_STATE_UP)
                                .setResponded(true)
                                .setTraffic(TRAFFIC)
                                .setPrimaries(6)
                                .setSecondaries(10)
                                .setStoreBytes(2 << 20)
                                .setJournalBytes(512)
                                .setFsyncMillis(41)
                                .setLoadShare(0.62)
                                .setBytesShare(0.3)
                                .setDiskBytes(8L << 30)
                                .setDiskFreeBytes(4L << 30)
                                .setProcess(ProcessUsage.newBuilder()
                                        .setCpuCores(1.254)
                                        .setResidentBytes(3L << 29)
                                        .setHeapLiveBytes(200 << 20)
                                        .setHeapMaxBytes(1 << 30)
                                        .addHeapShares(HeapShareUsage.newBuilder()
                                                .setName("row_cache")
                                                .setUsedBytes(100 << 20)
                                                .setLimitBytes(128 << 20)))
                                .setUptimeMillis(61_000))
                        .addNodes(NodeStatus.newBuilder()
                                .setNode("n2")
                                .setState(NodeState.NODE_STATE_DOWN)
                                .setSecondaries(16))
                        .build());
    }

    @Test
    void infoShowsTablesAndNodes() {
        respondInfo();
        shell.run("info").prints("""
                        epoch 9, 1 of 2 nodes responded, 1234 reads/s, 2.3 writes/s, 0 failed/s, cluster version 1
                        2 nodes (1 down), 16 partitions + 1 internal, 34 replicas

                        TABLE  READS/S  P50 P99 MS  WRITES/S  P50 P99 MS  FAILED/S  SIZE     PARTITIONS  MAX LAG  TROUBLE
                        users     1234  0.4 3.2     2.3       -                  0  3.0 MiB          16        7  under-replicated: 2, replicas down: 1

                        NODE  STATE  READS/S  WRITES/S  FAILED/S  KEYS READ/S  OPS/S  CPU    LOAD  FULL  MEMORY   STORE    BINLOGS  DISK FREE           FSYNC MS  PRIMARIES  REPLICAS  MAX LAG  UP FOR  RELEASE
                        n1    up     1234     2.3       0         0            0      125 %  62 %  30 %  1.5 GiB  2.0 MiB  512 B    4.0 GiB of 8.0 GiB  41                6        16  0        1m1s    0.1.0
                        n2    down   -        -         -         -            -      -      -     -     -        -        -        -                   -                 0        16  -        -       -

                        NODE  HEAP MIB  ROW CACHE
                        n1    200/1024  100/128
                        """);
    }

    @Test
    void aNodeThatIsStoppedForMaintenanceIsNotDown() {
        var planned = NodeStatus.newBuilder().setMaintenance(Maintenance.getDefaultInstance());
        proxy.stub(
                GetInfoRequest.class,
                GetInfoResponse.newBuilder()
                        .addNodes(planned.setNode("n1").setState(NodeState.NODE_STATE_UP))
                        .addNodes(planned.setNode("n2").setState(NodeState.NODE_STATE_DOWN))
                        .build());
        assertThat(shell.run("info").out())
                .contains("n1    up, maintenance ", "n2    maintenance ")
                .doesNotContain("down");
    }

    @Test
    void aRealNodeReportsEveryShareOfItsHeap() throws Exception {
        var shares = new ObjectMapper()
                .readTree(shell.run("-o", "json", "info").out())
                .at("/nodes/0/process/heap_shares");
        assertThat(shares).hasSize(HeapShare.values().length);
        for (var share : HeapShare.values()) {
            assertThat(shares.get(share.ordinal()).get("name").asText()).isEqualTo(share.label());
            assertThat(shares.get(share.ordinal()).get("limit_bytes").asLong()).isPositive();
        }
        assertThat(shares.get(HeapShare.CLIENTS.ordinal()).get("used_bytes").asLong())
                .isPositive();
    }

    @Test
    void infoAsJsonHasTheNamesOfTheApi() throws Exception {
        respondInfo();
        var json = new ObjectMapper().readTree(shell.run("-o", "json", "info").out());
        assertThat(json.at("/traffic/reads_per_second").asDouble()).isEqualTo(1_234.4);
        assertThat(json.at("/tables/0/under_replicated").asInt()).isEqualTo(2);
        assertThat(json.at("/nodes/0/disk_free_bytes").asLong()).isEqualTo(4L << 30);
        assertThat(json.at("/nodes/1/state").asText()).isEqualTo("NODE_STATE_DOWN");
        assertThat(json.at("/nodes/1/responded").asBoolean()).isFalse();
    }

    @Test
    void theTableAndNodeOptionsAreSentInTheRequest() {
        proxy.stub(GetInfoRequest.class, request -> {
            assertThat(request.getTable()).isEqualTo("users");
            assertThat(request.getNode()).isEqualTo("n2");
            return GetInfoResponse.getDefaultInstance();
        });
        assertThat(shell.run("-t", "users", "info", "--node", "n2").status()).isZero();
    }

    @Test
    void slowRequestsAreShownWithTheirStages() throws Exception {
        proxy.stub(
                GetSlowLogRequest.class,
                GetSlowLogResponse.newBuilder()
                        .setThresholdMillis(100)
                        .addRequests(SlowRequest.newBuilder()
                                .setWallTimeMillis(1_700_000_000_123L)
                                .setNode("n1")
                                .setOperation("set")
                                .setTable("users")
                                .setPartition(3)
                                .setKey("k")
                                .setMillis(123.45)
                                .setOutcome("ok")
                                .setStages(WriteStages.newBuilder()
                                        .setQueueMillis(1)
                                        .setExecutionMillis(20)
                                        .setJournalMillis(99.96))
                                .setRequestId("r-1")
                                .setClient("10.0.0.7:5 web")
                                .setUser("shop")
                                .setWaitedFor("script 1a")
                                .setFurtherWaiters(2))
                        .addRequests(SlowRequest.newBuilder()
                                .setWallTimeMillis(1_700_000_000_000L)
                                .setNode("n2")
                                .setOperation("multi_get")
                                .setTable("users")
                                .setMillis(101)
                                .setOutcome("NO_PRIMARY"))
                        .build());
        shell.run("slow-log").prints("""
                        TIME                      NODE  CLIENT          USER  OPERATION  TABLE    KEY  MS     QUEUE  EXECUTION  JOURNAL  REPLICATION  APPLY  OUTCOME     REQUEST  WAITED FOR
                        2023-11-14T22:13:20.123Z  n1    10.0.0.7:5 web  shop  set        users/3  k    123.5  1.0    20.0       100.0    0.0          0.0    ok          r-1      script 1a, as did 2 more
                        2023-11-14T22:13:20Z      n2    -               -     multi_get  users    -    101.0  -      -          -        -            -      NO_PRIMARY  -        -
                        """);
        var json =
                new ObjectMapper().readTree(shell.run("-o", "json", "slow-log").out());
        assertThat(json.at("/requests/0/stages/journal_millis").asDouble()).isEqualTo(99.96);
        assertThat(json.at("/requests/1/stages").isMissingNode()).isTrue();
        assertThat(json.at("/requests/1/partition").isMissingNode()).isTrue();
    }

    @Test
    void anEmptySlowLogIsReported() {
        proxy.stub(
                GetSlowLogRequest.class,
                GetSlowLogResponse.newBuilder().setThresholdMillis(100).build());
        shell.run("slow-log").prints("no request took 100 ms or more\n");
    }

    @Test
    void aLimitOutOfRangeIsRejected() {
        shell.run("slow-log", "--limit", "0").fails(2, "--limit must be 1 to 1000, not 0\n");
    }
}
