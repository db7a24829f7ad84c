package io.aitta.topology.balancer;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.multijvm.Timing;
import io.aitta.topology.Topology;
import java.lang.management.ManagementFactory;
import java.lang.management.ThreadMXBean;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Measures how long planning takes, and prints the medians of warm runs. Only the CPU time is limited: the elapsed time
 * also depends on other work on the machine.
 */
@Tag("slow")
@Tag("timing")
class PlannerTimingTest {
    private static final long LIMIT_MILLIS =
            Timing.allowed(Duration.ofSeconds(1)).toMillis();
    private static final int RUNS = 3;
    private static final int PARTITIONS = 250;
    private static final List<String> TABLES =
            IntStream.range(0, 40).mapToObj(i -> "t" + i).toList();
    private static final ThreadMXBean THREADS = ManagementFactory.getThreadMXBean();

    @Test
    void tenThousandPartitionsOverFiftyNodesArePlannedWithinASecond() {
        PlanWorld joinedInOneZone = joined(1);
        PlanWorld joined = joined(5);
        assertThat(cpuMillis("nothing to do", large(5))).isLessThan(LIMIT_MILLIS);
        assertThat(cpuMillis("balance to be looked at", balanceDue(large(5)))).isLessThan(LIMIT_MILLIS);
        assertThat(cpuMillis("two nodes joined", joined)).isLessThan(LIMIT_MILLIS);
        assertThat(cpuMillis("two nodes joined, all in one zone", joinedInOneZone))
                .isLessThan(LIMIT_MILLIS);
        assertThat(cpuMillis("one node lost", large(5).lost("n07"))).isLessThan(LIMIT_MILLIS);
        assertThat(cpuMillis("one node lost and balance due", balanceDue(large(5).lost("n07"))))
                .isLessThan(LIMIT_MILLIS);
        assertThat(joined.planned()).as("nearly all at once").hasSizeBetween(1_100, 1_154);
        assertThat(cpuMillis("five nodes joined the learners' zone", joinedLearners()))
                .isLessThan(LIMIT_MILLIS);
    }

    @Test
    void tenThousandUnequalPartitionsOverAHundredNodesAreWeighedWithinASecond() {
        var world = new PlanWorld();
        IntStream.range(0, 95).forEach(node -> world.node("n" + node, "z" + node % 3, 1));
        TABLES.forEach(name -> world.placed(name, 3, PARTITIONS));
        IntStream.range(95, 100).forEach(node -> world.node("n" + node, "z" + node % 3, 1));
        Topology topology = world.topology();
        var random = new Random(1);
        var partitions = new HashMap<PartitionId, Costs.Cost>();
        for (var partition : topology.partitions()) {
            double cores = 1.0 / (1 + random.nextInt(200));
            partitions.put(partition.id(), new Costs.Cost(random.nextLong(32L << 30), cores, cores / 4));
        }
        var capacities = new HashMap<NodeId, Costs.Capacity>();
        var lasted = new HashMap<Imbalance, Long>();
        for (var node : topology.nodes()) {
            capacities.put(node.id(), new Costs.Capacity(16L << 40, 8));
            for (var kind : Imbalance.Kind.values()) {
                lasted.put(new Imbalance(node.id(), kind), Long.MAX_VALUE);
            }
        }
        var costs = new Costs(capacities, partitions, lasted, Set.of(), true);
        var conditions = new Planner.Conditions(capacities.keySet(), Set.of(), DiskCapacity.UNLIMITED, costs);
        assertThat(cpuMillis("five empty nodes, skewed load", topology, conditions))
                .isLessThan(LIMIT_MILLIS);
    }

    private static PlanWorld large(int zones) {
        var world = new PlanWorld();
        for (int node = 0; node < 50; node++) {
            world.node(node < 10 ? "n0" + node : "n" + node, "z" + node % zones, 1);
        }
        TABLES.forEach(name -> world.placed(name, 3, PARTITIONS));
        return world;
    }

    private static PlanWorld balanceDue(PlanWorld world) {
        TABLES.forEach(world::balance);
        return world;
    }

    private static PlanWorld joined(int zones) {
        return balanceDue(large(zones).node("n50", "z0", 1).node("n51", "z" + 1 % zones, 1));
    }

    /** Most replicas are on nodes of other zones, and only learners must still move. */
    private static PlanWorld joinedLearners() {
        var world = new PlanWorld();
        for (int node = 0; node < 50; node++) {
            world.node("n" + node, node < 30 ? "z0" : "z" + (1 + node % 2), 1);
        }
        TABLES.forEach(name -> world.placed(name, 3, PARTITIONS).change(name, table -> table.withLearners("z0", 1)));
        world.planned().forEach(world::carryOut);
        for (int node = 50; node < 55; node++) {
            world.node("n" + node, "z0", 1);
        }
        balanceDue(world).planned().forEach(world::carryOut);
        return world;
    }

    private static long cpuMillis(String what, PlanWorld world) {
        return cpuMillis(what, world.topology(), world.conditions());
    }

    private static long cpuMillis(String what, Topology topology, Planner.Conditions conditions) {
        int moves = 0;
        long[] times = new long[RUNS];
        long[] cpu = new long[RUNS];
        for (int run = -1; run < RUNS; run++) {
            long begin = System.nanoTime();
            long cpuBegin = THREADS.getCurrentThreadCpuTime();
            moves = Planner.plan(topology, conditions).moves().size();
            times[Math.max(run, 0)] = (System.nanoTime() - begin) / 1_000_000;
            cpu[Math.max(run, 0)] = (THREADS.getCurrentThreadCpuTime() - cpuBegin) / 1_000_000;
        }
        Arrays.sort(times);
        Arrays.sort(cpu);
        System.out.printf(
                "10,000 x 3 over %d nodes: %-36s %4d ms, %4d ms of CPU, %d moves%n",
                topology.nodes().size(), what, times[RUNS / 2], cpu[RUNS / 2], moves);
        return cpu[RUNS / 2];
    }
}
