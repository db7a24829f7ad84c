package io.aitta.redis.port.push;

import static io.aitta.redis.port.RedisNodeFixture.expect;
import static io.aitta.redis.port.RedisNodeFixture.send;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.api.FakeTopology;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.platform.security.PortSecurity;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.redis.port.OpenRedisServer;
import io.aitta.redis.port.RespClient;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Whatever happens to the feed of changes, no cache keeps a stale value. */
@Tag("slow")
class TrackingFaultsTest {
    private static final String EVERYTHING = "[invalidate, null]";
    private static final PartitionId PARENT = new PartitionId("default", 1, 0);
    private static final PartitionId CHILD = PARENT.sibling(1);

    private final OpenRedisServer open = new OpenRedisServer(FakeTopology.of(3, "default", 1), PortSecurity.NONE, 10);
    private final List<RespClient> opened = new ArrayList<>();

    @AfterEach
    void close() throws Exception {
        opened.forEach(RespClient::close);
        open.close();
    }

    private RespClient tracking(String options) {
        var client = open.client();
        opened.add(client);
        client.call("HELLO", "3");
        expect(send(client, "CLIENT TRACKING ON " + options), "OK");
        return client;
    }

    private RespClient caching(String key) {
        var client = tracking("");
        assertThat(client.call("GET", key)).isNull();
        return client;
    }

    private long set(PartitionId partition, String key) {
        return open.changes.set(partition, key, ByteString.EMPTY);
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "BCAST PREFIX a"})
    void anInvalidationThatOvertakesAReplyIsRepeatedAfterIt(String options) {
        var client = tracking(options);
        var witness = caching("later");
        open.partitions.afterGet = () -> {
            set(PARENT, "a");
            set(PARENT, "later");
            witness.reply();
        };
        expect(send(client, "GET a"), "[invalidate, [a]]", "null", "[invalidate, [a]]");
    }

    @Test
    void aNodeThatGetsNoChangesInvalidatesEverythingAndLetsNothingBeCached() {
        var client = caching("a");
        var broadcast = tracking("BCAST");
        open.partitions.areLogsUnreachable = true;
        expect(client, EVERYTHING);
        expect(broadcast, EVERYTHING);
        expect(send(client, "GET a"), "null", "[invalidate, [a]]");

        open.partitions.areLogsUnreachable = false;
        expect(broadcast, EVERYTHING);
        Await.until("changes are followed", () -> open.changes.waiting() == 1);
        set(PARENT, "a");
        Await.until("they are reported", () -> broadcast.reply().toString().equals("[invalidate, [a]]"));
    }

    @Test
    void aGapInvalidatesEverything() {
        var client = caching("a");
        synchronized (open.changes) {
            open.changes.rejectAll(ErrorReason.NO_QUORUM);
            open.changes.forgetUpTo(PARENT, set(PARENT, "lost"));
        }
        expect(client, EVERYTHING);
    }

    @Test
    void aForcedRecoveryOrADroppedTableInvalidatesEverything() {
        var client = caching("a");
        open.topology.recover();
        expect(client, EVERYTHING);

        var other = caching("a");
        var next = open.topology.current().toBuilder().setEpoch(9);
        next.getTablesBuilder(0).setCreatedEpoch(9);
        open.topology.publish(next.build());
        expect(other, EVERYTHING);
    }

    @Test
    void keysStayTrackedThroughASplit() {
        var client = caching("a");
        open.changes.split(PARENT, CHILD, 8192);
        set(CHILD, "a");
        expect(client, "[invalidate, [a]]");
    }

    @Test
    void trackedReadsAreStrong() {
        expect(send(tracking(""), "READONLY", "GET a"), "OK", "null");
        assertThat(open.partitions.lastLevel).isEqualTo(ReadLevel.STRONG);
    }

    @Test
    void atTheMemoryLimitTheOldestKeyIsInvalidated() {
        var idle = caching("oldest");
        var busy = tracking("");
        // 10 MB, with a limit of 8 MiB.
        for (int batch = 0; batch < 8; batch++) {
            var command = new ArrayList<>(List.of("EXISTS"));
            IntStream.range(1_000 * batch, 1_000 * batch + 1_000).forEach(i -> command.add(longKey(i)));
            busy.send(command.toArray(String[]::new));
            Await.until(
                    "the reply follows the invalidations", () -> busy.reply().equals(0L));
        }
        expect(idle, "[invalidate, [oldest]]");
        busy.close();
        Await.until(
                "its keys are forgotten",
                () -> idle.call("INFO", "stats").toString().contains("tracking_total_keys:0\r\n"));
    }

    @Test
    void invalidationsThatAClientDoesNotReadCollapse() {
        var broadcast = tracking("BCAST");
        var witness = caching("last");
        open.changes.apply(
                PARENT,
                IntStream.range(0, 40_000)
                        .mapToObj(i -> Change.newBuilder()
                                .setKind(Change.Kind.DELETE)
                                .setKey(ByteString.copyFromUtf8(longKey(i)))
                                .build())
                        .toArray(Change[]::new));
        set(PARENT, "last");
        witness.reply();
        assertThat(Stream.generate(broadcast::reply).anyMatch(Arrays.asList("invalidate", null)::equals))
                .as("everything is invalidated")
                .isTrue();
    }

    private static String longKey(int number) {
        return number + "k".repeat(1_000);
    }
}
