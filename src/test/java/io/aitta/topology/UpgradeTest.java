package io.aitta.topology;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.Release;
import io.aitta.topology.rules.TopologyDriver;
import java.util.Set;
import org.junit.jupiter.api.Test;

class UpgradeTest {
    @Test
    void aMergeOfRelease040PreventsTheFinalizationSoThatADowngradeCanEndIt() {
        var cluster = new TopologyDriver("n1");
        var before = cluster.topology().toBuilder().setClusterVersion(Release.CURRENT.minVersion());
        var up = Set.of(cluster.node("n1").id());
        int newest = Release.CURRENT.maxVersion();
        assertThat(new Upgrade(before.preview()).obstacleTo(newest, up)).isEmpty();

        var paused = cluster.table("default").record.toBuilder();
        paused.getTableBuilder().getMergeBuilder().setId(7);
        var upgrade = new Upgrade(before.put(new TableInfo(paused.build())).preview());
        assertThat(upgrade.obstacleTo(newest, up).orElseThrow().message())
                .contains("table 'default' is paused", "Start all nodes with release 0.5.0");
    }
}
