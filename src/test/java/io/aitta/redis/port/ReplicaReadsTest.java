package io.aitta.redis.port;

import static io.aitta.redis.port.RedisNodeFixture.expect;
import static io.aitta.redis.port.RedisNodeFixture.send;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.api.FakeTopology;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.platform.security.PortSecurity;
import io.aitta.proto.v1.RedisMode;
import io.aitta.proto.v1.TableOptions;
import java.time.Duration;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** READONLY and WAIT, at a node whose peers never respond. */
class ReplicaReadsTest {
    private final OpenRedisServer open = new OpenRedisServer(
            FakeTopology.of(
                    3,
                    "default",
                    1,
                    TableOptions.newBuilder()
                            .setRedisMode(RedisMode.REDIS_MODE_STANDALONE)
                            .build()),
            PortSecurity.NONE,
            10);
    private final RespClient client = open.client();

    @AfterEach
    void close() throws Exception {
        client.close();
        open.close();
    }

    @Test
    void aConnectionReadsItsOwnWritesAfterReadonly() {
        expect(send(client, "READONLY", "GET a"), "OK", "null");
        assertThat(open.partitions.lastLevel).isEqualTo(ReadLevel.EVENTUAL);

        expect(send(client, "SET a 1", "GET a"), "OK", "1");
        assertThat(open.partitions.lastLevel).isEqualTo(ReadLevel.STRONG);
    }

    @Test
    void waitNeverReturnsTooFewReplicasBeforeItsTimeout() {
        long guaranteed = (Long) client.call("WAIT", "0", "0");

        long begun = System.nanoTime();
        assertThat(client.call("WAIT", "5", "100")).isEqualTo(guaranteed);
        assertThat(Duration.ofNanos(System.nanoTime() - begun)).isGreaterThanOrEqualTo(Duration.ofMillis(100));

        assertThat(client.call("WAIT", "5", "0")).asString().startsWith("-ERR only " + guaranteed + " of 5 replicas");
        expect(send(client, "MULTI", "WAIT 5 0", "EXEC"), "OK", "QUEUED", "[" + guaranteed + "]");
    }
}
