package io.aitta.platform.health;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.platform.health.ClusterHealth.Member;
import io.aitta.platform.health.ClusterHealth.NodeState;
import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class LargeClusterHealthTest {
    private static final List<NodeId> NODES =
            IntStream.range(0, 100).mapToObj(number -> new NodeId("n" + number)).toList();

    private final HealthMonitor health = new HealthMonitor(
            NODES.get(0),
            0,
            new HealthMonitor.Disks(Optional::empty, () -> 1, () -> Duration.ofMillis(100)),
            address -> {},
            () -> 0);

    /** The monitor's lock is held meanwhile, so the threads that receive Raft's messages wait. */
    @Test
    void theLossOfAThirdOfTheNodesIsEvaluatedInLittleTime() {
        health.membersChanged(IntStream.range(0, NODES.size())
                .mapToObj(i -> new Member(NODES.get(i), i, "pekko://aitta@n" + i + ":1", 2, NodeState.UP, i, true))
                .toList());
        hearFrom(100);
        assertThat(health.up()).hasSize(100);

        long begun = ManagementFactory.getThreadMXBean().getCurrentThreadCpuTime();
        // The worst case: this node notices first, and each peer reports every loss in a heartbeat of its own.
        NODES.subList(67, 100).forEach(health::lost);
        for (int reached = 99; reached >= 67; reached--) {
            hearFrom(67, reached);
        }
        health.tick();
        var cpu = Duration.ofNanos(ManagementFactory.getThreadMXBean().getCurrentThreadCpuTime() - begun);

        System.out.printf("The loss of 33 of 100 nodes took %d ms of CPU time%n", cpu.toMillis());
        assertThat(health.up()).hasSize(67).allMatch(health::isHealthy);
        assertThat(cpu).isLessThan(Duration.ofSeconds(1));
    }

    private void hearFrom(int nodes) {
        hearFrom(nodes, nodes);
    }

    /** The first {@code senders} nodes say that they reach the first {@code reached} ones. */
    private void hearFrom(int senders, int reached) {
        var heartbeat =
                new Heartbeat(true, true, false, Set.copyOf(NODES.subList(0, reached)), Optional.empty(), 1, false);
        IntStream.range(1, senders).forEach(i -> health.heard(NODES.get(i), i, heartbeat));
    }
}
