package io.aitta.multijvm;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/**
 * All nodes lose power at once, with the default journal on real file systems. Unlike {@code kill -9} alone, this discards the
 * page cache, so it fails if a write is acknowledged before its fsync.
 */
@Timeout(360)
@Tag("forked")
class PowerCutIT {
    @RegisterExtension
    final Stage stage = new Stage();

    @Test
    void everyAcknowledgedWriteSurvivesAPowerCutOfAllNodes() {
        var cluster = stage.cluster(Cluster.Plan.forked(3).withLoopDisks().with("aitta.table.default-partitions=4"))
                .start();
        try (var load = Load.on(cluster, "default", stage.random()).withTransactions(stage.random())) {
            cluster.killAll();
            cluster.nodes().forEach(node -> cluster.diskOf(node).cutPower());
            stage.say("all nodes have lost power, and their control files are lost");
            cluster.start();
            load.awaitProgress();
            load.verify();
            stage.say("%s", load.summary());
        }
    }
}
