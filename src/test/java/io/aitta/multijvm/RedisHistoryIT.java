package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.common.PartitionId;
import io.aitta.history.RedisHistory.Clocks;
import io.aitta.history.RedisWorkload;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.redis.port.RespClient;
import io.aitta.redis.port.SplitRedis;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** {@link RedisWorkload} through three nodes, while the primary moves from node to node. */
@Timeout(360)
class RedisHistoryIT {
    private static final int CALLS_PER_PRIMARY = 400;

    @RegisterExtension
    final Stage stage = new Stage();

    @Test
    void aSingleRedisCouldHaveProducedTheHistory() {
        check("history", false);
    }

    @Test
    void aSingleRedisCouldHaveProducedTheHistoryOfATableThatIsSplit() {
        check("split-history", true);
    }

    private void check(String table, boolean splits) {
        var cluster = stage.shared(Cluster.Plan.of(3));
        cluster.client(Duration.ofSeconds(30))
                .admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName(table)
                        .setSinglePartition(true)
                        .build());
        var admin = new AdminCommands(cluster);
        var continues = new AtomicBoolean(true);
        long seed = stage.random().nextLong();

        try (var workload = new RedisWorkload(number -> connect(cluster.node(1 + number % 3), table))) {
            var running = CompletableFuture.runAsync(() -> workload.runWhile(seed, continues::get));
            try {
                if (splits) {
                    SplitRedis.split(cluster.client(Duration.ofSeconds(30)), table);
                }
                for (var node : cluster.nodes()) {
                    admin.transferPrimary(table, splits ? PartitionId.COORDINATOR : 0, node.id());
                    int target = workload.size() + CALLS_PER_PRIMARY;
                    Await.until("the clients make progress", () -> running.isDone() || workload.size() >= target);
                }
            } finally {
                continues.set(false);
                running.join();
            }

            int needless = workload.check(splits ? Clocks.PER_KEY : Clocks.ONE);
            // Each new primary may abort the transaction that each connection has begun. The balancer may move it too.
            int newPrimaries = cluster.nodes().size() + (splits ? SplitRedis.PARTITIONS : 0);
            int limit = 2 * newPrimaries * RedisWorkload.CONNECTIONS;
            stage.say(
                    "%d calls, %d commits, %d aborts, %d of them needless",
                    workload.size(), workload.transactions(true), workload.transactions(false), needless);
            assertThat(needless).isLessThanOrEqualTo(limit);
            assertThat(workload.transactions(true)).isPositive();
        }
    }

    private static RespClient connect(ClusterNode node, String table) {
        var client =
                new RespClient(new InetSocketAddress(node.host(), node.ports().redis()));
        Await.until(
                node.id + " knows the table", () -> client.call("SELECT", table).equals("OK"));
        return client;
    }
}
