package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.Tier;
import io.aitta.client.AittaClient;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.DescribeTableRequest;
import io.aitta.proto.v1.DropTableRequest;
import io.aitta.proto.v1.SplitTableRequest;
import io.aitta.tools.cli.Shell;
import java.time.Duration;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** A table grows from 1 to 16 partitions, at night to 64, while {@link Load} uses and watches it. */
@Timeout(600)
@Tag("timing")
class SplitIT {
    private static final String TABLE = "growing";
    private static final Duration LIMIT = Duration.ofSeconds(60);

    @RegisterExtension
    final Stage stage = new Stage();

    private Cluster cluster;
    private AittaClient client;

    @BeforeEach
    void createTable() {
        cluster = stage.shared(Cluster.Plan.of(3));
        client = cluster.client(LIMIT);
        client.admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName(TABLE)
                        .setPartitions(1)
                        .build());
    }

    @Test
    void noRequestFailsWhileATableSplits() {
        try (var load = Load.on(cluster, TABLE, stage.random(), Timing.allowed(Duration.ofSeconds(10)))
                .withTransactions(stage.random())) {
            load.takeSlowest();
            load.awaitProgress();
            stage.say(
                    "without a split, the slowest request took %d ms",
                    load.takeSlowest().toMillis());
            for (int partitions = 2; partitions <= Tier.amount(16, 64); partitions *= 2) {
                split(partitions);
                awaitPartitions(partitions, load);
                stage.say(
                        "up to %d partitions, it took %d ms",
                        partitions, load.takeSlowest().toMillis());
            }
            assertThat(load.failures()).isEmpty();
            verify(load);
        }
    }

    @Test
    void noWriteIsLostOrAppliedTwiceWhileNodesAreKilled() {
        try (var load = Load.on(cluster, TABLE, stage.random()).withTransactions(stage.random())) {
            killWhileSplitting(cluster.withMostPrimaries(), Tier.amount(4, 8), load);
            killWhileSplitting(cluster.orchestrator(), Tier.amount(16, 64), load);
            verify(load);
        }
    }

    /** The node misses several generations of splits. */
    private void killWhileSplitting(ClusterNode victim, int partitions, Load load) {
        load.awaitProgress();
        int before = cluster.partitionsOf(TABLE);
        split(partitions);
        Await.until("a split has begun", LIMIT, () -> cluster.partitionsOf(TABLE) > before);
        cluster.kill(victim);
        awaitPartitions(partitions, load);
        stage.say("%d partitions without %s", partitions, victim);
        cluster.restart(victim);
        cluster.awaitWhole();
    }

    private void split(int partitions) {
        client.admin()
                .splitTable(SplitTableRequest.newBuilder()
                        .setName(TABLE)
                        .setPartitions(partitions)
                        .build());
    }

    private void awaitPartitions(int count, Load load) {
        var describe = DescribeTableRequest.newBuilder().setName(TABLE).build();
        Await.until(count + " partitions have primaries", LIMIT, () -> {
            load.awaitProgress(10);
            return client.admin().describeTable(describe).getPartitionsList().stream()
                            .filter(partition -> partition.getTerm() > 0)
                            .count()
                    == count;
        });
    }

    private void verify(Load load) {
        load.awaitProgress();
        load.verify();
        stage.say("%s", load.summary());
        assertThat(load.repeatedChanges())
                .as("changes that the watch has reported twice")
                .isZero();
        AdminCommands.awaitEqualReplicas(new Shell(cluster.node(1).endpoint().toString()), Duration.ofMinutes(1));
        client.admin().dropTable(DropTableRequest.newBuilder().setName(TABLE).build());
    }
}
