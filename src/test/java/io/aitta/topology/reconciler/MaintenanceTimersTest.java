package io.aitta.topology.reconciler;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.proto.v1.Maintenance;
import io.aitta.topology.rules.AdminRequests;
import io.aitta.topology.rules.TopologyDriver;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class MaintenanceTimersTest {
    private static final NodeId N1 = new NodeId("n1");
    private static final long MINUTE = Duration.ofMinutes(1).toNanos();

    private final TopologyDriver cluster = new TopologyDriver("n1", "n2", "n3");
    private final MaintenanceTimers timers = new MaintenanceTimers();

    private void request(int minutes) {
        cluster.accept(
                AdminRequests.beginMaintenance(cluster.topology(), List.of(N1), Duration.ofMinutes(minutes), false));
    }

    /** The Unix time that the timers are told is absurd, and must not matter. */
    private long endAsOf(long minute) {
        timers.update(cluster.topology(), minute * MINUTE, Long.MAX_VALUE / 2);
        return timers.nextEndNanos() / MINUTE;
    }

    @Test
    void aRepeatedRequestExtendsAMaintenanceButNeverShortensIt() {
        request(60);
        assertThat(endAsOf(0)).isEqualTo(60);
        request(15);
        assertThat(endAsOf(10)).isEqualTo(60);
        request(15);
        assertThat(endAsOf(50)).isEqualTo(65);
        assertThat(timers.over(65 * MINUTE - 1)).isEmpty();
        assertThat(timers.over(65 * MINUTE)).containsOnlyKeys(N1);
    }

    @Test
    void whoeverHasMissedARequestAssumesTheLongestOne() {
        request(60);
        request(15);
        assertThat(endAsOf(100)).isEqualTo(160);
        request(50);
        request(15);
        assertThat(endAsOf(150)).isEqualTo(210);
    }

    @Test
    void aMaintenanceOfAnEarlierReleaseIsComparedWithTheTimeOnlyOnce() {
        var old = Maintenance.newBuilder()
                .setEndMillis(600_000)
                .setGrantedEpoch(3)
                .build();
        var topology = cluster.topology().toBuilder()
                .put(cluster.topology().node(N1).orElseThrow().withMaintenance(Optional.of(old)))
                .build();
        timers.update(topology, 0, 60_000);
        timers.update(topology, MINUTE, 9_000_000);
        assertThat(timers.nextEndNanos()).isEqualTo(9 * MINUTE);
    }
}
