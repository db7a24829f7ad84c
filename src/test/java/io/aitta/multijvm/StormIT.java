package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.tools.cli.Shell;
import java.time.Duration;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/**
 * Random faults follow each other before the cluster has recovered from the last one, while replicas keep moving. Each fault
 * meets requests at and beyond the limits. These are more than a binlog keeps, so replicas that miss them need
 * snapshots.
 */
class StormIT {
    /** Longer: {@code mvn verify -Pslow -Dit.test=StormIT -Daitta.storm.seconds=600}. */
    private static final long SECONDS = Long.getLong("aitta.storm.seconds", 15);

    @RegisterExtension
    final Stage stage = new Stage();

    @Test
    void randomFaultsCauseNoLostWriteNoDuplicateWriteAndNoStaleRead() {
        var cluster = stage.cluster(Cluster.Plan.of(4)
                        .withCuttableLinks()
                        .with(
                                "aitta.table.default-partitions=4",
                                "aitta.limits.value-bytes=512 KiB",
                                "aitta.limits.request-bytes=8 MiB",
                                "aitta.store.checkpoint-interval=2 s",
                                "aitta.replication.retention-size=8 MiB"))
                .start();
        var heavy = new HeavyClient(cluster, new Random(stage.random().nextLong()));
        var faults = new RandomFaults(cluster, stage.random(), fault -> stage.say("%s", fault));
        try (var servers = LossyServers.before(cluster, stage.random());
                var load = Load.withRedis(cluster, "default", stage.random(), 2).withTransactions(stage.random())) {
            servers.beginToLose();
            long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(SECONDS);
            try (var restless =
                    Restless.on(cluster, "default", new Random(stage.random().nextLong()))) {
                while (System.nanoTime() - end < 0) {
                    heavy.begin();
                    Await.pass(Duration.ofMillis(stage.random().nextInt(500)));
                    faults.inject();
                    load.awaitProgress();
                    heavy.verify();
                }
                cluster.awaitWhole();
                restless.awaitOneMore();
                stage.say("%s", restless.summary());
            }
            new AdminCommands(cluster).awaitSettled();
            load.awaitProgress();
            load.verify();
            stage.say("%s; %d responses lost on purpose", load.summary(), servers.responsesLost());
            assertThat(servers.responsesLost()).isPositive();
        }
        heavy.verifyWithoutFaults();
        stage.say("%d of %d heavy writes were acknowledged", heavy.acknowledged(), heavy.sent());
        AdminCommands.awaitEqualReplicas(new Shell(cluster.node(1).endpoint().toString()), Duration.ofMinutes(1));
    }
}
