package io.aitta.sim;

import static io.aitta.sim.MeasuredCluster.SECOND;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.sim.ClusterCosts.Traffic;
import io.aitta.sim.ClusterCosts.Work;
import io.aitta.topology.EpochPacing;
import io.aitta.topology.TopologyCodec;
import io.aitta.topology.rules.AdminRequests;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestMethodOrder;

/**
 * Checks that the cost of running a cluster grows no faster than the cluster. The real reconciler, planner, topology rules,
 * health monitors and Raft cores run in virtual time, with the default settings and empty partitions. One cluster goes
 * through all tests in order, and their costs are printed. The loss of a zone needs at least nine nodes.
 * "Cluster size" in docs/reference/tuning.md is based on this command:
 *
 * <pre>
 * mvn test -Pslow -Dtest=ClusterScaleTest -Daitta.scale.nodes=100 -Daitta.scale.tables=40 -Daitta.scale.partitions=250
 * </pre>
 */
@Tag("slow")
@Tag("simulation")
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class ClusterScaleTest {
    private static final int NODES = Integer.getInteger("aitta.scale.nodes", 12);
    private static final int TABLES = Integer.getInteger("aitta.scale.tables", 4);
    private static final int PARTITIONS_PER_TABLE = Integer.getInteger("aitta.scale.partitions", 30);
    private static final int PARTITIONS = TABLES * PARTITIONS_PER_TABLE;

    private final MeasuredCluster cluster = new MeasuredCluster(NODES, TABLES, PARTITIONS_PER_TABLE);
    private final ClusterCosts costs = cluster.costs;

    // At the beginning of each test.
    private int nodes;
    private long movesBefore;

    @BeforeEach
    void beginCounting() {
        nodes = cluster.running().size();
        movesBefore = cluster.topology().moves().begun();
        costs.reset();
    }

    @Test
    @Order(1)
    void anIdleNodeSendsAConstantAmountToEachPeer() {
        cluster.pass(60 * SECOND);

        double toPeers = cluster.health.idleBytesPerSecond();
        double usage = costs.busiest(Traffic.USAGE).getSum() / 60.0;
        int topologyBytes = TopologyCodec.encode(cluster.topology()).length;
        print(
                "a minute idle: a node sends %.1f KiB/s; the topology has %d bytes",
                (toPeers + usage) / 1024, topologyBytes);
        assertThat(toPeers / (nodes - 1)).isLessThan(9_000);
        assertThat(usage).isLessThan(30.0 * PARTITIONS / nodes + 100);
        assertThat(topologyBytes).isLessThan(12 * PARTITIONS + 60 * nodes + 1_000);
        assertThat(List.of(Traffic.HEARTBEATS, Traffic.RAFT, Traffic.REPORTS, Traffic.TOPOLOGY))
                .allMatch(kind -> costs.busiest(kind).getCount() == 0);
        assertThat(costs.of(Work.PLANS).getCount()).isZero();
        assertThat(costs.of(Work.DECISIONS).getCount()).isLessThanOrEqualTo(13);
    }

    @Test
    @Order(2)
    void aLostNodeIsRepairedByManyOthersAtOnce() {
        var lost = List.of(cluster.running().get(nodes - 1));
        int replicas = cluster.replicasOn(lost);
        lose(lost);
        cluster.admin(AdminRequests.removeNode(lost.get(0).id, true));
        double seconds = cluster.secondsUntil("the node is repaired", () -> cluster.replicasOn(lost) == 0);
        cluster.settle();

        print("a node is lost: %d replicas are rebuilt in %.1f s", replicas, seconds);
        // The other zones have their replicas already.
        assertThat(seconds).isLessThan(secondsToMove(replicas, Math.max(1, nodes / cluster.zones - 1)));
        assertBounds(1);
    }

    @Test
    @Order(3)
    void newNodesGetTheirShareWithFewOtherMoves() {
        int added = Math.max(1, NODES / 10);
        long begun = cluster.world.now();
        for (int i = 0; i < added; i++) {
            cluster.join();
        }
        cluster.settle();

        int share = cluster.replicasOn(cluster.running().subList(nodes, nodes + added));
        print("%d nodes join: they have %d replicas after %.1f s", added, share, (cluster.world.now() - begun) / 1e9);
        assertThat(share).isGreaterThan(3 * PARTITIONS * added / (nodes + added) * 3 / 4);
        assertThat(moves()).isLessThanOrEqualTo(share * 3L / 2);
        assertBounds(added);
    }

    @Test
    @Order(4)
    void aLostZoneIsRepairedInTheOtherZones() {
        var lost = cluster.running().stream()
                .filter(node ->
                        cluster.topology().node(node.id).orElseThrow().zone().equals("z1"))
                .toList();
        int replicas = cluster.replicasOn(lost);
        lose(lost);
        cluster.secondsUntil("the repair begins", () -> moves() > 0);
        double seconds = cluster.secondsUntil("the zone is repaired", () -> cluster.replicasOn(lost) == 0);
        cluster.settle();

        print("%d nodes are lost: %d replicas are rebuilt in %.1f s", lost.size(), replicas, seconds);
        assertThat(seconds).isLessThan(secondsToMove(replicas, nodes - lost.size()));
        assertBounds(lost.size());
    }

    @Test
    @Order(5)
    void aRollingRestartMovesNoReplicaAndWritesAFewEpochsForEachNode() {
        cluster.running().forEach(cluster::restart);
        double seconds = cluster.settle();

        print("all nodes restart: the last primaries have returned after %.1f s", seconds);
        assertThat(moves()).isZero();
        assertThat(costs.epochs().getCount()).isLessThanOrEqualTo(12L * nodes);
        assertBounds(nodes);
    }

    /** Kills nodes, and adds one if fewer than three are left. */
    private void lose(List<SimNode> lost) {
        cluster.kill(lost);
        cluster.pass(5 * SECOND);
        if (cluster.running().size() < 3) {
            cluster.join();
        }
    }

    private long moves() {
        return cluster.topology().moves().begun() - movesBefore;
    }

    /** Each node receives two replicas at a time, in rounds of a snapshot and a few epochs. */
    private double secondsToMove(int replicas, int targets) {
        double round = 2 + 4 * EpochPacing.intervalNanos(cluster.topology()) / 1e9;
        return round * (2 + 0.75 * replicas / targets);
    }

    /** @param changedNodes how many nodes have come or gone */
    private void assertBounds(int changedNodes) {
        long epochToAll = costs.epochs().getMax() * nodes;
        assertThat(costs.peakPublishedBytes())
                .as("the reconciler and the reports of primaries each have their limit")
                .isLessThan(2 * EpochPacing.BYTES_PER_SECOND + 3 * epochToAll);
        assertThat(costs.busiest(Traffic.HEARTBEATS).getCount())
                .as("a node tells each peer a few times about each change")
                .isLessThanOrEqualTo(20L * (changedNodes + 2) * nodes);
        assertThat(costs.of(Work.PLANS).getCount()).as("plans are reused").isLessThanOrEqualTo(30 + 8L * changedNodes);
    }

    private void print(String format, Object... values) {
        System.out.printf(
                "%d nodes, %d partitions: %s; %d moves%n%s",
                nodes, PARTITIONS, String.format(format, values), moves(), costs);
    }
}
