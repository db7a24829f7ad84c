package io.aitta.topology.reconciler;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.common.NodeId;
import io.aitta.common.SlotRange;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.SplitPoints;
import io.aitta.topology.TopologyCodec;
import io.aitta.topology.rules.AdminRequests;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

class SplitPolicyTest {
    private static final long MIB = 1 << 20;
    private static final long GIB = 1 << 30;
    private static final NodeId N1 = new NodeId("n1");
    private static final NodeId N2 = new NodeId("n2");
    private static final NodeId N3 = new NodeId("n3");

    private final GrowingCluster cluster = new GrowingCluster(SplitSettings.DEFAULT);

    @Test
    void aRequestIsCompletedAsPlannedByAnyOrchestratorWhileANodeIsDown() {
        cluster.create("t", 0);
        cluster.down.add(N3);
        var plan = SplitPoints.plan(partitions(), 11);
        request(11);
        for (int step = 0; step < 10; step++) {
            cluster.newOrchestrator();
            cluster.step();
            assertThat(cluster.topology.splitting()).hasSizeLessThanOrEqualTo(4);
        }
        assertThat(partitions()).extracting(PartitionInfo::slots).containsExactlyInAnyOrderElementsOf(plan);
        assertThatThrownBy(() -> request(10)).hasMessageContaining("aitta table merge");
        assertThatThrownBy(() -> request(257)).hasMessageContaining("at most 256");
    }

    @Test
    void aCancelledRequestOnlyFinishesTheSplitsThatHaveBegun() {
        beginSplit();
        cluster.admin(AdminRequests.splitTable("t", OptionalInt.empty()));
        assertThat(settled()).isEqualTo(2);
        assertThat(cluster.primariesByNode().getMax()).isOne();
    }

    @Test
    void neitherHalfMovesOrSplitsUntilTheChildHasAPrimary() {
        beginSplit();
        cluster.growTo(4);
        cluster.admin(AdminRequests.drainNode(N1, Optional.empty()));
        cluster.decide();
        assertThat(partitions()).hasSize(2).allMatch(half -> half.replicas().size() == 3);
        assertThatThrownBy(() -> cluster.admin(AdminRequests.moveReplica(
                        "t", 1, Optional.of(N1), Optional.empty(), false, OptionalLong.empty())))
                .hasMessageContaining("is being split");
        assertThat(settled()).isEqualTo(8);
        assertThat(cluster.topology.partitionsOn(N1)).isEmpty();
    }

    @Test
    void bothHalvesAreRecoveredOrDroppedTogether() {
        beginSplit();
        cluster.down.addAll(List.of(N2, N3));
        cluster.admin(AdminRequests.recoverPartition("t", 0, List.of(N1)));
        assertThat(partitions())
                .hasSize(2)
                .allMatch(half -> half.recovering() && half.voters().equals(List.of(N1)));
        cluster.admin(AdminRequests.dropTable("t"));
        assertThat(cluster.topology.splitting()).isEmpty();
    }

    @Test
    void onlyShardedTablesSplitBySizeAndNotWhileBalancingIsPaused() {
        cluster.create("t", 900 * MIB);
        assertThat(settled()).isOne();
        cluster.tableBytes.putAll(Map.of("t", 3 * GIB, "default", 3 * GIB));
        cluster.admin(AdminRequests.pauseBalancing(true));
        assertThat(settled()).isOne();
        cluster.admin(AdminRequests.pauseBalancing(false));
        assertThat(settled()).isEqualTo(4);
        assertThat(cluster.topology.partitionsOf("default")).hasSize(1);
    }

    @Test
    void aTableThatSplitsOnCommandIsReportedForItsLoadButNotForItsSize() {
        var table = cluster.topology.table("default").orElseThrow();
        var large = new PartitionUsage(table.partition(0), SlotRange.ALL, 1024 * GIB, 4 * GIB, 0, Optional.empty());
        assertThat(SplitPolicy.advice(SplitSettings.DEFAULT, table, large, 0)).isEmpty();
        assertThat(SplitPolicy.advice(SplitSettings.DEFAULT, table.withSharded(true), large, 0)
                        .orElseThrow())
                .contains("no split can divide 4096 MiB");
        var busy = new PartitionUsage(table.partition(0), SlotRange.ALL, 2 * GIB, MIB, 0.95, Optional.empty());
        assertThat(SplitPolicy.advice(SplitSettings.DEFAULT, table, busy, 0).orElseThrow())
                .contains("95 % busy", "split default --partitions 2 --dry-run");
        assertThat(SplitPolicy.advice(SplitSettings.DEFAULT, table.withSharded(true), busy, 0))
                .isEmpty();
    }

    @Test
    void defaultSplitsOnCommandAndNoFurtherAndItsCoordinatorDisplacesNoPartition() {
        cluster.tableBytes.put("default", 100 * GIB);
        cluster.growTo(4);
        cluster.admin(AdminRequests.splitTable("default", OptionalInt.of(4)));
        cluster.decide();
        while (cluster.topology.partitionsOf("default").size() == 1) {
            assertThat(cluster.topology.coordinatorOf("default")).isEmpty();
            cluster.step();
        }
        assertThat(cluster.topology.coordinatorOf("default"))
                .as("in the epoch of the first split")
                .isPresent();
        cluster.settle();
        assertThat(cluster.topology.partitionsOf("default")).hasSize(4);
        assertThat(cluster.topology.table("default").orElseThrow().isSharded()).isFalse();
        assertThat(cluster.bytesByNode().getMax()).isEqualTo(75 * GIB);
        assertThat(cluster.primariesByNode().getMax()).isOne();
    }

    @Test
    void aSizeFromBeforeASplitDoesNotCauseAnother() {
        cluster.create("t", 0);
        measure(2 * GIB, 0, 0, null);
        assertThat(settled()).isEqualTo(2);
    }

    @Test
    void aHugeHashTagCausesNoSplit() {
        cluster.create("t", 0);
        cluster.growTo(6);
        measure(9 * GIB + MIB, 9 * GIB, 0, null);
        assertThat(settled()).isOne();
    }

    @Test
    void loadSplitsOnlyIfItLastsACoreIsIdleAndNoSlotIsHot() {
        cluster.create("t", 0);
        measure(MIB, 0, 0.9, null);
        assertThat(settled()).as("all cores are busy").isOne();
        cluster.hasIdleCores = true;
        cluster.step();
        cluster.step();
        measure(MIB, 0, 0.2, null);
        assertThat(settled()).as("a short burst").isOne();
        measure(MIB, 0, 0.9, new PartitionUsage.HotSlot(7, 80));
        assertThat(settled()).as("a hot key").isOne();
        measure(MIB, 0, 0.9, null);
        assertThat(settled()).isEqualTo(2);
    }

    @Test
    void loadDoesNotSplitAPartitionWhoseRequestsWouldThenCrossPartitions() {
        cluster.create("t", 0);
        cluster.hasIdleCores = true;
        measure(MIB, 0, 0.9, null);
        var table = cluster.topology.table("t").orElseThrow();
        cluster.straddling.put(table.partition(0), 0.3);
        assertThat(settled()).isOne();
        var busy = new PartitionUsage(table.partition(0), SlotRange.ALL, MIB, 0, 0.9, Optional.empty());
        assertThat(SplitPolicy.advice(SplitSettings.DEFAULT, table, busy, 0.3).orElseThrow())
                .contains("30 % of its requests would then cross partitions");

        cluster.straddling.put(table.partition(0), 0.05);
        assertThat(settled()).isEqualTo(2);
    }

    @Test
    void aTableSpreadsOverNewNodesAsFarAsItsSizeJustifies() {
        cluster.create("t", 300 * MIB);
        cluster.growTo(6);
        assertThat(settled()).isEqualTo(4);
        cluster.tableBytes.put("t", 8 * GIB);
        assertThat(settled()).isEqualTo(16);
        assertThat(cluster.bytesByNode().getMax()).isEqualTo(4 * GIB);
        assertThat(cluster.primariesByNode().getMin()).isEqualTo(2);
    }

    @Test
    void manySmallTablesSpreadWithoutSplitting() {
        IntStream.range(0, 29).forEach(i -> cluster.create("t" + i, MIB));
        cluster.tableBytes.put("default", MIB);
        cluster.growTo(6);
        cluster.settle();
        assertThat(cluster.topology.partitionCount()).isEqualTo(31);
        assertThat(cluster.bytesByNode().getMax()).isEqualTo(15 * MIB);
        assertThat(List.of(
                        cluster.primariesByNode().getMin(),
                        cluster.primariesByNode().getMax()))
                .isSubsetOf(4L, 5L, 6L);
    }

    @Test
    @Tag("slow")
    void fortyTablesGrowFromThreeNodesToAHundred() {
        var large = new GrowingCluster(SplitSettings.with("max-concurrent = 256"));
        IntStream.range(0, 40).forEach(i -> large.create("t" + i, 0));
        for (int nodes : List.of(3, 6, 25, 100)) {
            large.growTo(nodes);
            // In the end, the tables have 1.5 to 24 GiB.
            IntStream.range(0, 40)
                    .forEach(i -> large.tableBytes.put("t" + i, nodes * (15 * MIB << (i == 0 ? 2 : i % 5))));
            large.decisionMillis.clear();
            large.settle();
            var bytes = large.bytesByNode();
            var primaries = large.primariesByNode();
            Collections.sort(large.decisionMillis);
            System.out.printf(
                    "%d nodes, %d partitions, topology of %d bytes, %d moves; a node has %d to %d MiB and %d to %d primaries;"
                            + " a planning step takes %d ms, at most %d ms%n",
                    nodes,
                    large.topology.partitionCount(),
                    TopologyCodec.encode(large.topology).length,
                    large.topology.moves().begun(),
                    bytes.getMin() / MIB,
                    bytes.getMax() / MIB,
                    primaries.getMin(),
                    primaries.getMax(),
                    large.decisionMillis.get(large.decisionMillis.size() / 2),
                    Collections.max(large.decisionMillis));
            assertThat(bytes.getMax() - bytes.getMin()).isLessThan((long) bytes.getAverage() / 10);
            // Each table rounds its own shares, so the difference grows with the cluster.
            assertThat(primaries.getMax() - primaries.getMin()).isLessThanOrEqualTo((long) primaries.getAverage() / 10);
        }
        assertThat(large.topology.partitionCount()).isGreaterThan(4_000);
    }

    private void beginSplit() {
        cluster.create("t", 0);
        request(8);
        cluster.step();
    }

    private void request(int partitions) {
        cluster.admin(AdminRequests.splitTable("t", OptionalInt.of(partitions)));
    }

    /** Lets the primaries report this, as measured before any split. */
    private void measure(long bytes, long inOneBucket, double busy, PartitionUsage.HotSlot hot) {
        cluster.measured = usage -> new PartitionUsage(
                usage.partition(), SlotRange.ALL, bytes, inOneBucket, busy, Optional.ofNullable(hot));
    }

    private List<PartitionInfo> partitions() {
        return cluster.topology.partitionsOf("t");
    }

    private int settled() {
        cluster.settle();
        return partitions().size();
    }
}
