package io.aitta.topology.reconciler;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.common.NodeId;
import io.aitta.common.SlotRange;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.SplitPoints;
import io.aitta.topology.TopologyCodec;
import io.aitta.topology.balancer.DiskCapacity;
import io.aitta.topology.reconciler.PartitionLoad.HotBucket;
import io.aitta.topology.rules.AdminRequests;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

class SplitPolicyTest {
    private static final long MIB = 1 << 20;
    private static final long GIB = 1 << 30;
    private static final NodeId N1 = new NodeId("n1");
    private static final NodeId N2 = new NodeId("n2");
    private static final NodeId N3 = new NodeId("n3");

    private final GrowingCluster cluster = new GrowingCluster(SplitSettings.with("busy-for = 30s"));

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
        cluster.create("t", 30 * GIB);
        assertThat(settled()).isOne();
        cluster.tableBytes.putAll(Map.of("t", 96 * GIB, "default", 96 * GIB));
        cluster.admin(AdminRequests.pauseBalancing(true));
        assertThat(settled()).isOne();
        cluster.admin(AdminRequests.pauseBalancing(false));
        assertThat(settled()).isEqualTo(4);
        assertThat(cluster.topology.partitionsOf("default")).hasSize(1);
    }

    @Test
    void aTableThatSplitsOnCommandIsReportedForItsLoadButNotForItsSize() {
        var table = cluster.topology.table("default").orElseThrow();
        var large = new PartitionUsage(table.partition(0), SlotRange.ALL, 1024 * GIB, 40 * GIB, 0);
        assertThat(SplitPolicy.advice(SplitSettings.DEFAULT, table, large, 0)).isEmpty();
        assertThat(SplitPolicy.advice(SplitSettings.DEFAULT, table.withSharded(true), large, 0)
                        .orElseThrow())
                .contains("no split can divide 40960 MiB");
        var busy = new PartitionUsage(table.partition(0), SlotRange.ALL, 2 * GIB, MIB, 0.95);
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
        measure(64 * GIB, 0, 0, null);
        assertThat(settled()).isEqualTo(2);
    }

    @Test
    void aHugeHashTagCausesNoSplit() {
        cluster.create("t", 0);
        cluster.growTo(6);
        measure(90 * GIB + MIB, 90 * GIB, 0, null);
        assertThat(settled()).isOne();
    }

    @Test
    void loadSplitsOnlyIfItLastsACoreIsIdleAndNoBucketIsHot() {
        cluster.create("t", 0);
        measure(MIB, 0, 0.9, null);
        assertThat(settled()).as("all cores are busy").isOne();
        cluster.hasIdleCores = true;
        cluster.step();
        cluster.step();
        measure(MIB, 0, 0.2, null);
        assertThat(settled()).as("a short burst").isOne();
        measure(MIB, 0, 0.9, new HotBucket(7, 80));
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
        var busy = new PartitionUsage(table.partition(0), SlotRange.ALL, MIB, 0, 0.9);
        assertThat(SplitPolicy.advice(SplitSettings.DEFAULT, table, busy, 0.3).orElseThrow())
                .contains("30 % of its requests would then cross partitions");

        cluster.straddling.put(table.partition(0), 0.05);
        assertThat(settled()).isEqualTo(2);
    }

    @Test
    void moreNodesAloneCauseNoSplit() {
        cluster.create("t", 30 * GIB);
        cluster.growTo(12);
        assertThat(settled()).isOne();
    }

    @Test
    void aLargePartitionSplitsAtTheBucketThatHalvesItsBytes() {
        cluster.create("t", 0);
        measure(33 * GIB, load(0.1, 0, null));
        assertThat(settled()).isEqualTo(2);
        assertThat(partitions().get(1).slots().firstBucket()).isEqualTo(20);
    }

    @Test
    void aLoadThatNoMoveCanBalanceIsSplitWhereItIsHalved() {
        cluster.create("t", 0);
        measure(MIB, load(0.5, 0, null));
        useCores(0.6, 0.1);
        assertThat(settled()).as("the node is not busy enough").isOne();
        measure(MIB, load(0.8, 0, null));
        useCores(0.9, 0.8);
        assertThat(settled()).as("no node could take a half").isOne();
        measure(MIB, load(0.2, 0, null));
        useCores(0.9, 0.1);
        assertThat(settled()).as("a transfer would do").isOne();
        measure(MIB, load(0.8, 0.7, null));
        assertThat(settled()).as("every node has a replica that costs as much").isOne();
        measure(MIB, load(0.8, 0, new HotBucket(3, 90)));
        assertThat(settled()).as("a hot bucket").isOne();
        measure(MIB, load(0.8, 0, null));
        IntStream.range(0, 5).forEach(step -> cluster.step());
        measure(MIB, Optional.empty());
        assertThat(settled()).as("a burst, and then no measurement").isOne();

        measure(MIB, load(0.8, 0, null));
        assertThat(settled()).isEqualTo(2);
        assertThat(partitions().get(1).slots().firstBucket()).isEqualTo(200);
    }

    @Test
    void bytesThatNoMoveCanBalanceAreSplitOnlyIfAnotherNodeCanTakeAHalf() {
        cluster.create("t", 0);
        measure(20 * GIB, Optional.empty());
        List.of(N1, N2, N3).forEach(node -> cluster.nodeUsages.put(node, new NodeUsage(30 * GIB, 20 * GIB, 1, 0)));
        assertThat(settled()).as("every node has all data").isOne();
        cluster.growTo(6);
        cluster.settle();
        cluster.topology
                .nodes()
                .forEach(node -> cluster.nodeUsages.put(
                        node.id(),
                        new NodeUsage(30 * GIB, partitions().get(0).isHeldBy(node.id()) ? 20 * GIB : 0, 1, 0)));
        assertThat(settled()).isEqualTo(2);
    }

    @Test
    void aHotBucketIsNamedOnlyIfItsLoadMatters() {
        var id = cluster.topology.table("default").orElseThrow().partition(0);
        var idle = new PartitionUsage(id, SlotRange.ALL, MIB, 0, 0);
        var hot = new HotBucket(3, 90);
        assertThat(SplitPolicy.hotBucket(idle.withLoad(load(0.3, 0, hot).orElseThrow()), ClusterUsage.UNKNOWN))
                .isEmpty();
        assertThat(SplitPolicy.hotBucket(idle.withLoad(load(0.8, 0, hot).orElseThrow()), ClusterUsage.UNKNOWN)
                        .orElseThrow())
                .contains("90 % of its load in bucket 3 (slots 192 to 255)");
    }

    @Test
    void aMergeIsAdvisedForManySmallPartitionsThatAreWrittenTo() {
        cluster.create("t", 0);
        request(16);
        cluster.settle();
        assertThat(mergeAdvice(GIB, 0.02).orElseThrow())
                .contains("16 partitions", "roughly 29 min", "aitta table merge t --partitions 4");
        assertThat(mergeAdvice(GIB, 0.001)).as("hardly any writes").isEmpty();
        assertThat(mergeAdvice(10 * GIB, 0.02)).as("too large").isEmpty();
    }

    @Test
    void aMergeIsAdvisedOnManyNodesToo() {
        cluster.create("t", 0);
        request(64);
        cluster.settle();
        cluster.growTo(70);

        assertThat(mergeAdvice(MIB, 0.01).orElseThrow()).contains("aitta table merge t --partitions 8");
    }

    @Test
    void aMergeThatTheNextSplitWouldUndoIsRejected() {
        cluster.create("t", 0);
        var table = cluster.topology.table("t").orElseThrow();

        assertThat(SplitPolicy.mergeObjection(SplitSettings.DEFAULT, table, 100 * GIB, 3)
                        .orElseThrow())
                .contains("at least 4 partitions", "--manual-splits");
        assertThat(SplitPolicy.mergeObjection(SplitSettings.DEFAULT, table, 100 * GIB, 4))
                .isEmpty();
        assertThat(SplitPolicy.mergeObjection(SplitSettings.DEFAULT, table, 100 * GIB, 1))
                .isEmpty();
    }

    private Optional<String> mergeAdvice(long bytesEach, double secondaryCoresEach) {
        var usages = partitions().stream()
                .map(one -> new PartitionUsage(one.id(), one.slots(), bytesEach, 0, 0)
                        .withLoad(new PartitionLoad(2 * secondaryCoresEach, secondaryCoresEach)))
                .collect(Collectors.toMap(PartitionUsage::partition, one -> one));
        return SplitPolicy.mergeAdvice(
                SplitSettings.DEFAULT,
                cluster.topology,
                cluster.topology.table("t").orElseThrow(),
                new ClusterUsage(DiskCapacity.UNLIMITED, usages, Set.of()));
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
        var large = new GrowingCluster(SplitSettings.with("max-concurrent = 256, max-size = 100 MiB"));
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
    private void measure(long bytes, long inOneBucket, double busy, HotBucket hot) {
        cluster.measured = usage -> new PartitionUsage(usage.partition(), SlotRange.ALL, bytes, inOneBucket, busy)
                .withLoad(new PartitionLoad(busy, 0, OptionalInt.empty(), Optional.ofNullable(hot)));
    }

    /** Like {@link #measure}, for a partition whose thread is not busy. Its bytes are halved at bucket 20. */
    private void measure(long bytes, Optional<PartitionLoad> load) {
        cluster.measured =
                usage -> new PartitionUsage(usage.partition(), SlotRange.ALL, bytes, 0, 0, OptionalInt.of(20), load);
    }

    /** Gives each node one core, of which the primary of t uses {@code ofPrimary}, and each other node {@code ofOthers}. */
    private void useCores(double ofPrimary, double ofOthers) {
        cluster.settle();
        NodeId primary = partitions().get(0).primary().orElseThrow().node();
        cluster.topology
                .nodes()
                .forEach(node -> cluster.nodeUsages.put(
                        node.id(), new NodeUsage(GIB, 0, 1, node.id().equals(primary) ? ofPrimary : ofOthers)));
    }

    private static Optional<PartitionLoad> load(double primary, double secondary, HotBucket hot) {
        return Optional.of(new PartitionLoad(primary, secondary, OptionalInt.of(200), Optional.ofNullable(hot)));
    }

    private List<PartitionInfo> partitions() {
        return cluster.topology.partitionsOf("t");
    }

    private int settled() {
        cluster.settle();
        return partitions().size();
    }
}
