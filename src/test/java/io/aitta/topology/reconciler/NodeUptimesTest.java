package io.aitta.topology.reconciler;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.topology.rules.AdminRequests;
import io.aitta.topology.rules.TopologyDriver;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

class NodeUptimesTest {
    private static final NodeId AWAY = new NodeId("n3");
    private static final long REPAIR_AFTER = 100;

    private final TopologyDriver cluster = new TopologyDriver("n1", "n2", "n3");
    private final NodeUptimes times = new NodeUptimes();

    private Set<NodeId> lostAt(long now) {
        times.update(cluster.topology(), Set.of(new NodeId("n1"), new NodeId("n2")), Set.of(), now, REPAIR_AFTER);
        return times.lost();
    }

    @Test
    void theTimeUntilARepairCountsFromTheEndOfMaintenance() {
        cluster.accept(AdminRequests.beginMaintenance(cluster.topology(), List.of(AWAY), Duration.ofHours(1), true));
        assertThat(lostAt(0)).isEmpty();
        assertThat(lostAt(500)).isEmpty();
        assertThat(times.nextLossAt(REPAIR_AFTER)).isEqualTo(Long.MAX_VALUE);

        cluster.accept(AdminRequests.endMaintenance(AWAY));
        assertThat(lostAt(600)).isEmpty();
        assertThat(lostAt(600 + REPAIR_AFTER)).containsExactly(AWAY);
    }
}
