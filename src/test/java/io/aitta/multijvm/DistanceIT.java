package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.client.AittaFuture;
import io.aitta.client.AittaTable;
import io.aitta.client.IncrementResult;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.Role;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Three nodes with default timeouts, 80 ms apart, with jitter and the stalls of lost packets. */
@Timeout(300)
class DistanceIT {
    private static final Duration DEADLINE = Duration.ofSeconds(20);
    private static final int INCREMENTS = 500;

    @RegisterExtension
    final Stage stage = new Stage();

    @Test
    void pipelinedWritesKeepTheirOrderAndNothingFlaps() {
        // Collecting the clusters of earlier tests would otherwise pause all nodes for a second, at any time.
        System.gc();
        var cluster = stage.cluster(Cluster.Plan.of(3).withCuttableLinks())
                .withRoundTrip(Duration.ofMillis(80))
                .start();
        cluster.awaitWhole();
        // Any replica may win the first election. It then transfers its role to the preferred one, which takes a term.
        Await.until(
                "the preferred replicas are the primaries",
                Duration.ofMinutes(1),
                () -> cluster.topology().getPartitionsList().stream()
                        .allMatch(partition -> partition.getReplicas(0).getRole() == Role.ROLE_PRIMARY));
        try (var load = Load.on(cluster, "default", stage.random(), DEADLINE)) {
            var terms = termsOf(cluster);
            long disconnections = disconnectionsOf(cluster);

            assertThat(incrementWithoutWaiting(cluster.client(DEADLINE).table("default")))
                    .isSorted()
                    .doesNotHaveDuplicates()
                    .endsWith((long) INCREMENTS);

            assertThat(termsOf(cluster)).isEqualTo(terms);
            assertThat(disconnectionsOf(cluster)).isEqualTo(disconnections);
            assertThat(load.failures()).isEmpty();
            load.verify();
            stage.say(load.summary());
        }
    }

    /** Sends an increment every 5 ms, so that many batches are in flight. Returns the results in the order of sending. */
    private static List<Long> incrementWithoutWaiting(AittaTable table) {
        // Order holds within one stream. Until a node has responded, the client gives that node only 500 ms, and then
        // changes nodes for a while. So the first calls are reads, which the primary serves without a commit.
        for (int i = 0; i < 10; i++) {
            table.get("counter").await();
        }
        // The first write opens the client's session.
        table.increment("counter", 0).await();
        var results = new ArrayList<AittaFuture<IncrementResult>>();
        for (int i = 0; i < INCREMENTS; i++) {
            results.add(table.increment("counter", 1));
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(5));
        }
        return results.stream().map(result -> result.await().value()).toList();
    }

    private static List<Long> termsOf(Cluster cluster) {
        return cluster.topology().getPartitionsList().stream()
                .map(Partition::getTerm)
                .toList();
    }

    private static long disconnectionsOf(Cluster cluster) {
        return cluster.nodes().stream()
                .flatMap(node -> node.log().lines())
                .filter(line -> line.contains("is disconnected"))
                .count();
    }
}
