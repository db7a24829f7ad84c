package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.client.AittaClient;
import io.aitta.kv.SizedRequests;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.RedisMode;
import io.aitta.proto.v1.TableOptions;
import io.aitta.redis.port.RespClient;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/**
 * Sends the same large requests to a table of one partition and to one of eight, through the Redis port. Each partition has
 * one replica, so the coordinator reads most rows from other nodes. {@code SizeDifferentialTest} has larger sizes.
 */
@Timeout(600)
class SplitSizesIT {
    private static final int SIZE = Integer.getInteger("aitta.sizes.keys", 500);

    @RegisterExtension
    final Stage stage = new Stage();

    @Test
    void aCoordinatorWithoutLocalReplicasGivesTheRepliesOfOnePartition() throws IOException {
        // A chain of keys takes hundreds of round trips, which must not reach the time limit on an overloaded machine.
        var cluster = stage.cluster(Cluster.Plan.of(3).with("aitta.limits.execution-time=60s"))
                .start();
        var client = cluster.client(Duration.ofSeconds(90));
        try (var whole = create(cluster, client, "sizes-whole", 1);
                var split = create(cluster, client, "sizes-split", 8)) {
            for (var request : new SizedRequests(SIZE, stage.random()).repeatable()) {
                assertThat(send(split, request)).as(request.name()).isEqualTo(send(whole, request));
            }
            // This reply is large enough to be packed.
            var mget = Stream.concat(
                            Stream.of("MGET"), IntStream.range(0, 20_000).mapToObj(i -> "price:" + i % SIZE))
                    .toArray(String[]::new);
            assertThat((List<?>) split.call(mget)).hasSize(20_000).isEqualTo(whole.call(mget));
            assertThat(split.call("DBSIZE")).isEqualTo(whole.call("DBSIZE"));
        }
    }

    private static RespClient create(Cluster cluster, AittaClient client, String name, int partitions) {
        client.admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName(name)
                        .setPartitions(partitions)
                        .setReplicas(1)
                        .setOptions(TableOptions.newBuilder().setRedisMode(RedisMode.REDIS_MODE_STANDALONE))
                        .build());
        var redis = new RespClient(cluster.node(1).redisAddress());
        Await.until(
                name + " takes transactions",
                Duration.ofSeconds(90),
                () -> "OK".equals(redis.call("SELECT", name)) && "OK".equals(redis.call("MSET", "a", "1", "b", "1")));
        return redis;
    }

    private static List<Object> send(RespClient redis, SizedRequests.Request request) {
        var commands = new ArrayList<>(request.commands());
        if (request.form() == SizedRequests.Form.TRANSACTION) {
            commands.add(0, List.of("MULTI"));
            commands.add(List.of("EXEC"));
        }
        commands.forEach(
                words -> redis.send(words.stream().map(Object::toString).toArray(String[]::new)));
        return commands.stream().map(words -> redis.reply()).toList();
    }
}
