package io.aitta.redis.port;

import static io.aitta.redis.port.RedisNodeFixture.expect;
import static io.aitta.redis.port.RedisNodeFixture.send;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.api.FakeTopology;
import io.aitta.api.OpenServer;
import io.aitta.common.Release;
import io.aitta.platform.metrics.Metrics;
import io.aitta.platform.metrics.TrafficWindow;
import io.aitta.platform.security.PortSecurity;
import io.aitta.proto.v1.ExecuteRequest;
import io.aitta.proto.v1.KvGrpc;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** The reads and writes that {@code aitta info} and the dashboard show, for requests whose name does not tell which they are. */
class KnownLoadTest {
    private record Load(long reads, long writes) {}

    private final OpenRedisServer open = new OpenRedisServer(
            FakeTopology.of(3, "default", 1).toBuilder()
                    .setClusterVersion(Release.CURRENT.maxVersion())
                    .build(),
            PortSecurity.NONE,
            10);
    private final RespClient client = open.client();

    @AfterEach
    void close() throws Exception {
        client.close();
        open.close();
    }

    private static Load loadOf(Metrics metrics, Runnable requests) {
        metrics.requests().setKnownTables("default"::equals);
        var window = new TrafficWindow();
        window.sample(0, metrics.requests());
        requests.run();
        window.sample(1_000_000_000, metrics.requests());
        var traffic = window.traffic().get("default");
        return new Load(sum(traffic.getReadsList()), sum(traffic.getWritesList()));
    }

    private static long sum(List<Long> buckets) {
        return buckets.stream().mapToLong(Long::longValue).sum();
    }

    @Test
    void aScriptCountsAsWhatItDoes() {
        assertThat(loadOf(open.metrics, () -> client.call("EVAL", "return redis.call('INCR', KEYS[1])", "1", "k")))
                .isEqualTo(new Load(0, 1));
        assertThat(loadOf(open.metrics, () -> client.call("EVAL", "return redis.call('GET', KEYS[1])", "1", "k")))
                .isEqualTo(new Load(1, 0));
    }

    @Test
    void aTransactionIsOneRequestWithTheDurationOfItsExec() {
        Runnable writing =
                () -> expect(send(client, "MULTI", "GET k", "INCR k", "EXEC"), "OK", "QUEUED", "QUEUED", "[null, 1]");
        Runnable reading =
                () -> expect(send(client, "MULTI", "GET k", "GET k", "EXEC"), "OK", "QUEUED", "QUEUED", "[1, 1]");

        assertThat(loadOf(open.metrics, writing)).isEqualTo(new Load(0, 1));
        assertThat(loadOf(open.metrics, reading)).isEqualTo(new Load(1, 0));
        assertThat(open.metrics.scrape())
                .contains("operation=\"redis_exec\"")
                .doesNotContain("operation=\"redis_incr\"");
    }

    @Test
    void aRedisCommandOverGrpcCountsAsWhatItDoes() throws Exception {
        try (var grpc = new OpenServer()) {
            var kv = KvGrpc.newBlockingStub(grpc.channel);

            assertThat(loadOf(grpc.metrics, () -> kv.execute(execute("INCR", "k"))))
                    .isEqualTo(new Load(0, 1));
            assertThat(loadOf(grpc.metrics, () -> kv.execute(execute("GET", "k"))))
                    .isEqualTo(new Load(1, 0));
        }
    }

    private static ExecuteRequest execute(String... words) {
        return ExecuteRequest.newBuilder()
                .setTable("default")
                .addAllArguments(Stream.of(words).map(ByteString::copyFromUtf8).toList())
                .build();
    }
}
