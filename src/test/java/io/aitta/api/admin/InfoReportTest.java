package io.aitta.api.admin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import io.aitta.common.NodeId;
import io.aitta.common.counts.Counts;
import io.aitta.platform.metrics.Latency;
import io.aitta.proto.record.v1.LoadReport;
import io.aitta.proto.record.v1.NodeSample;
import io.aitta.proto.record.v1.TableTraffic;
import io.aitta.proto.v1.LoadSample;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.NodeState;
import io.aitta.proto.v1.NodeStatus;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.PartitionState;
import io.aitta.proto.v1.Replica;
import io.aitta.proto.v1.ReplicaState;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.TableStatus;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class InfoReportTest {
    private static final NodeId N1 = new NodeId("n1");
    private static final NodeId N2 = new NodeId("n2");
    private static final Table USERS = Table.newBuilder()
            .setName("users")
            .setPartitions(2)
            .setReplicas(2)
            .setUnderReplicated(1)
            .build();

    private static LoadReport statistics(long seconds, long reads, long writes, long failures) {
        var traffic = TableTraffic.newBuilder()
                .setWindowNanos(TimeUnit.SECONDS.toNanos(seconds))
                .addAllReads(Collections.nCopies(Latency.CLASSES, 0L))
                .addAllWrites(Collections.nCopies(Latency.CLASSES, 0L));
        return LoadReport.newBuilder()
                .putTraffic("other", traffic.setReads(3, reads).build())
                .putTraffic(
                        "users",
                        traffic.setWrites(6, writes).setFailures(failures).build())
                .setStatus(NodeStatus.newBuilder()
                        .setResponded(true)
                        .setStoreBytes(900)
                        .setKeysReadPerSecond(4.5)
                        .setDiskFreeBytes(400)
                        .addTables(TableStatus.newBuilder().setTable("other").setStoreBytes(7))
                        .addTables(TableStatus.newBuilder().setTable("users").setStoreBytes(100)))
                .build();
    }

    private static Replica replica(String node, Role role, long lag, boolean known) {
        return Replica.newBuilder()
                .setNode(node)
                .setRole(role)
                .setState(ReplicaState.newBuilder().setKnown(known).setLag(lag))
                .build();
    }

    private final List<Partition> partitions = List.of(
            Partition.newBuilder()
                    .setTable("users")
                    .setState(PartitionState.PARTITION_STATE_ACTIVE)
                    .addReplicas(replica("n1", Role.ROLE_PRIMARY, 0, true))
                    .addReplicas(replica("n2", Role.ROLE_SECONDARY, 42, true))
                    .build(),
            Partition.newBuilder()
                    .setTable("users")
                    .setPartition(1)
                    .setState(PartitionState.PARTITION_STATE_NO_PRIMARY)
                    .addReplicas(replica("n2", Role.ROLE_SECONDARY, 0, false))
                    .build());

    @Test
    void trafficIsSummedOverNodesUsingEachNodesOwnWindow() {
        var report = new InfoReport(
                "users", partitions, Map.of(N1, statistics(10, 100, 50, 20), N2, statistics(5, 100, 0, 0)));
        assertThat(report.traffic().getReadsPerSecond()).isEqualTo(30);
        assertThat(report.traffic().getWritesPerSecond()).isEqualTo(5);
        assertThat(report.traffic().getFailuresPerSecond()).isEqualTo(2);
        assertThat(report.traffic().getReadP99Millis()).isBetween(0.5, 1.0);
        assertThat(report.traffic().getWriteP50Millis()).isBetween(5.0, 10.0);
        assertThat(new InfoReport("", partitions, Map.of(N1, statistics(10, 100, 0, 0)))
                        .traffic()
                        .getReadsPerSecond())
                .as("of all tables")
                .isEqualTo(20);
    }

    @Test
    void aTableIsReportedWithItsProblems() {
        var table = new InfoReport("", partitions, Map.of(N1, statistics(10, 1, 1, 0), N2, statistics(10, 1, 1, 0)))
                .table(USERS, Counts.of(List.of(), partitions));
        assertThat(table.getStoreBytes()).isEqualTo(200);
        assertThat(table.getWithoutPrimary()).isOne();
        assertThat(table.getUnderReplicated()).isOne();
        assertThat(table.getReplicasDown()).isOne();
        assertThat(table.getMaxLag()).isEqualTo(42);
    }

    @Test
    void aNodeIsReportedWithItsReplicas() {
        var report = new InfoReport("users", partitions, Map.of(N2, statistics(10, 10, 0, 0)));
        var node =
                Node.newBuilder().setId("n2").setState(NodeState.NODE_STATE_UP).build();
        var status = report.node(node);
        assertThat(status.getResponded()).isTrue();
        assertThat(status.getSecondaries()).isEqualTo(2);
        assertThat(status.getReplicasDown()).isOne();
        assertThat(status.getMaxLag()).isEqualTo(42);
        assertThat(status.getStoreBytes()).isEqualTo(900);
        assertThat(status.getKeysReadPerSecond()).isEqualTo(4.5);
        assertThat(status.getDiskFreeBytes()).isEqualTo(400);
        assertThat(status.getTablesList()).hasSize(1);
        assertThat(status.getTables(0).getTraffic().getReadsPerSecond()).isOne();
    }

    @Test
    void aNodeIsReportedWithItsMaintenance() {
        var report = new InfoReport("", partitions, Map.of());
        var node = Node.newBuilder().setId("n9");
        assertThat(report.node(node.build()).hasMaintenance()).isFalse();
        node.getMaintenanceBuilder().setEndMillis(7);
        assertThat(report.node(node.build()).getMaintenance().getEndMillis()).isEqualTo(7);
    }

    @Test
    void aSilentNodeIsReportedAsNotResponding() {
        var node = Node.newBuilder()
                .setId("n9")
                .setState(NodeState.NODE_STATE_DOWN)
                .build();
        assertThat(new InfoReport("", partitions, Map.of()).node(node).getResponded())
                .isFalse();
    }

    @Test
    void theHistoryAddsUpTheNodesThoughTheySampleAtDifferentTimes() {
        var history = InfoReport.history(Map.of(
                N1, List.of(sample(16_000, 100, 1), sample(10_500, 200, 2), sample(4_500, 300, 3)),
                N2, List.of(sample(4_000, 1_000, 9))));

        assertThat(history)
                .extracting(
                        LoadSample::getAgeMillis,
                        sample -> sample.getTraffic().getWritesPerSecond(),
                        LoadSample::getMaxLag,
                        LoadSample::getNodesCount)
                .containsExactly(
                        tuple(20_000L, 10.0, 1L, 1),
                        tuple(15_000L, 10.0, 1L, 1),
                        tuple(10_000L, 20.0, 2L, 1),
                        tuple(5_000L, 130.0, 9L, 2));
    }

    private static NodeSample sample(long ageMillis, long writes, long lag) {
        return NodeSample.newBuilder()
                .setAgeMillis(ageMillis)
                .setTraffic(statistics(10, 0, writes, 0).getTrafficOrThrow("users"))
                .setMaxLag(lag)
                .build();
    }
}
