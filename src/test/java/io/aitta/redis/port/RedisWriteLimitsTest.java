package io.aitta.redis.port;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.aitta.api.AdmissionControl;
import io.aitta.api.FakeChanges;
import io.aitta.api.FakeTopology;
import io.aitta.api.Routing;
import io.aitta.common.NodeId;
import io.aitta.common.NumberedDatabases;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.platform.config.RedisSettings;
import io.aitta.platform.config.SentinelSettings;
import io.aitta.platform.security.PortSecurity;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.redis.port.server.RedisServer;
import io.aitta.redis.scripts.ScriptRegistry;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * The real Redis port, Evaluator and SessionTable, with writes that are rejected one by one or whose responses are
 * lost.
 */
@Timeout(60)
@Tag("slow")
class RedisWriteLimitsTest {
    private static final WriteReply LOST = new WriteReply.Unknown("its response was lost");
    private static final WriteReply AWAY = new Rejection(ErrorReason.NO_QUORUM, "no majority");

    private final OpenRedisServer open = new OpenRedisServer(FakeTopology.of(3, "default", 16), PortSecurity.NONE, 8);
    private final RespClient client = open.client();

    @AfterEach
    void close() throws Exception {
        client.close();
        open.close();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aPartlyAppliedCommandIsNotReportedAsRejected(boolean isLost) {
        open.topology.publish(FakeTopology.of(4, NumberedDatabases.TABLES.get(1), 1).toBuilder()
                .mergeFrom(FakeTopology.of(4, "default", 16))
                .build());
        client.call("SET", "b", "2");
        open.partitions.onWrite = (partition, operation) -> {
            if (partition.table().equals(NumberedDatabases.TABLES.get(1))) {
                return respond(AWAY);
            }
            return isLost ? doneButLost(partition, operation) : null;
        };
        var reply = client.call("FLUSHALL");
        assertThat(client.call("GET", "b")).isNull();
        assertThat((String) reply).startsWith("-UNKNOWN");
    }

    @Test
    void aDeletionIsOneOperation() {
        var command = new ArrayList<>(List.of("DEL"));
        String value = "v".repeat(500_000);
        while (command.size() <= 140) {
            command.add("{t}" + command.size());
            client.call("SET", command.get(command.size() - 1), value);
        }
        open.partitions.writes.clear();
        assertThat(client.call("DEL", "{t}1", "{t}2")).isEqualTo(2L);
        assertThat(open.partitions.writes).hasSize(1);
        // Together the values exceed what a request may read, but a deletion does not read them.
        assertThat(client.call(command.toArray(String[]::new))).isEqualTo(138L);
        assertThat(open.partitions.writes).hasSize(2);
        assertThat(client.call("EXISTS", "{t}3", "{t}140")).isEqualTo(0L);
    }

    /** WATCH runs alone, so the commands after it are not decoded, and not counted. */
    @Test
    void aConnectionIsNotReadWithoutLimitWhileACommandWaits() throws Exception {
        var read = new CompletableFuture<GetReply>();
        var server = RedisServer.open(
                        open.system,
                        "127.0.0.1",
                        new RedisSettings(true, 0, 8, OptionalInt.empty(), false, false),
                        SentinelSettings.OFF,
                        PortSecurity.NONE,
                        new NodeServices(
                                new NodeId("n1"),
                                access((proxy, method, arguments) ->
                                        method.getName().equals("get")
                                                ? read
                                                : method.invoke(open.partitions, arguments)),
                                new FakeChanges(),
                                open.pubSub,
                                new ScriptRegistry(open.partitions),
                                new ScanCursors(new NodeId("n1"), List::of, null),
                                null,
                                new Routing(open.topology),
                                new AdmissionControl(OpenRedisServer.LIMITS),
                                open.metrics,
                                () -> false,
                                () -> Duration.ofSeconds(5),
                                Duration.ofMinutes(2)))
                .toCompletableFuture()
                .join();
        var megabytes = new AtomicInteger();
        try (var flooding = new RespClient(server.address())) {
            flooding.send("WATCH", "k");
            String value = "x".repeat(1 << 18);
            var sent = CompletableFuture.runAsync(() -> {
                while (megabytes.get() < 64) {
                    for (int i = 0; i < 4; i++) {
                        flooding.send("SET", "k", value);
                    }
                    megabytes.incrementAndGet();
                }
            });
            var ended = catchThrowable(() -> sent.get(2, TimeUnit.SECONDS));
            assertThat(megabytes.get()).as("MiB taken from the client").isLessThan(48);
            assertThat(ended).isInstanceOf(TimeoutException.class);
        } finally {
            server.close(Duration.ofMillis(100)).toCompletableFuture().get(10, TimeUnit.SECONDS);
        }
    }

    private static PartitionAccess access(InvocationHandler handler) {
        return (PartitionAccess) Proxy.newProxyInstance(
                PartitionAccess.class.getClassLoader(), new Class<?>[] {PartitionAccess.class}, handler);
    }

    private CompletionStage<WriteReply> doneButLost(PartitionId partition, Operation operation) {
        open.partitions.apply(partition, operation);
        return respond(LOST);
    }

    private static CompletionStage<WriteReply> respond(WriteReply response) {
        return CompletableFuture.completedFuture(response);
    }
}
