package io.aitta.redis.port;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.api.Eventually;
import io.aitta.client.AittaClient;
import io.aitta.proto.v1.AlterTableRequest;
import io.aitta.proto.v1.DescribeTableRequest;
import io.aitta.proto.v1.RedisMode;
import io.aitta.proto.v1.SplitTableRequest;
import io.aitta.proto.v1.TableOptions;
import io.aitta.testkit.AittaExtension;
import java.time.Duration;

/** Makes tables of eight partitions that present themselves as a single Redis. */
public final class SplitRedis {
    public static final int PARTITIONS = 8;

    private SplitRedis() {}

    /** Creates an empty table, and returns its name. */
    public static String create(AittaExtension aitta) {
        String table = aitta.createTable(PARTITIONS).name();
        aitta.client()
                .admin()
                .alterTable(AlterTableRequest.newBuilder()
                        .setName(table)
                        .setOptions(TableOptions.newBuilder().setRedisMode(RedisMode.REDIS_MODE_STANDALONE))
                        .build());
        try (var redis = connect(aitta, table)) {
            Eventually.holds(
                    () -> assertThat(redis.call("INFO", "cluster")).asString().contains("cluster_enabled:0"));
        }
        return table;
    }

    public static RespClient connect(AittaExtension aitta, String table) {
        var redis = new RespClient(aitta.redisAddress());
        assertThat(redis.call("SELECT", table)).isEqualTo("OK");
        return redis;
    }

    /** Splits a table as {@code aitta table split} does, and waits until it has all its partitions. */
    public static void split(AittaClient client, String table) {
        client.admin()
                .splitTable(SplitTableRequest.newBuilder()
                        .setName(table)
                        .setPartitions(PARTITIONS)
                        .build());
        var describe = DescribeTableRequest.newBuilder().setName(table).build();
        Await.until(
                table + " is split",
                Duration.ofMinutes(2),
                () -> client.admin().describeTable(describe).getTable().getPartitions() == PARTITIONS);
    }
}
