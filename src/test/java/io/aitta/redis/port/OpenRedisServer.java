package io.aitta.redis.port;

import static com.google.common.util.concurrent.Uninterruptibles.getUninterruptibly;

import io.aitta.api.AdmissionControl;
import io.aitta.api.FakeChanges;
import io.aitta.api.FakePartitions;
import io.aitta.api.FakeTopology;
import io.aitta.api.OpenServer;
import io.aitta.api.Routing;
import io.aitta.common.NodeId;
import io.aitta.partition.transport.FakeTransport;
import io.aitta.platform.config.LimitSettings;
import io.aitta.platform.config.RedisSettings;
import io.aitta.platform.config.SentinelSettings;
import io.aitta.platform.health.FakeHealth;
import io.aitta.platform.metrics.Metrics;
import io.aitta.platform.metrics.MetricsSettings;
import io.aitta.platform.metrics.Tracing;
import io.aitta.platform.security.PortSecurity;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.v1.Topology;
import io.aitta.redis.port.server.RedisServer;
import io.aitta.redis.pubsub.PubSub;
import io.aitta.redis.scripts.ScriptRegistry;
import java.time.Duration;
import java.util.List;
import java.util.OptionalInt;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.apache.pekko.actor.typed.ActorSystem;

/** A real port with partitions in memory behind it. */
public final class OpenRedisServer implements AutoCloseable {
    static final LimitSettings LIMITS = new LimitSettings(1024, 524_288, 10_000, 8 << 20, 256, 64 << 20, 16, 16, 64);

    public final FakePartitions partitions = new FakePartitions();
    public final FakeTopology topology = new FakeTopology();
    public final FakeChanges changes = new FakeChanges(topology);
    final Metrics metrics = new Metrics(
            new MetricsSettings(3, 3, Duration.ofSeconds(1), Duration.ofSeconds(1), Duration.ofMillis(100), 10, 1_000),
            Tracing.off(),
            "test");
    final ActorSystem<?> system = OpenServer.newSystem();
    public final PubSub pubSub = PubSub.start(
            system,
            new FakeTransport(new NodeId("n1"), 1),
            FakeHealth.where(node -> true),
            "pekko.actor.default-dispatcher",
            new NodeClock(),
            partition -> false);
    final RedisServer server;
    volatile boolean isStarting;

    public OpenRedisServer(Topology first, PortSecurity protection, int connections) {
        this(first, protection, connections, Duration.ofMinutes(2));
    }

    OpenRedisServer(Topology first, PortSecurity protection, int connections, Duration authenticationTimeout) {
        this(
                first,
                protection,
                new RedisSettings(true, 0, connections, OptionalInt.empty(), false, false),
                authenticationTimeout);
    }

    OpenRedisServer(Topology first, PortSecurity protection, RedisSettings settings, Duration authenticationTimeout) {
        this(
                first,
                protection,
                settings,
                new SentinelSettings(OptionalInt.of(0), OptionalInt.empty(), false),
                authenticationTimeout);
    }

    public OpenRedisServer(
            Topology first,
            PortSecurity protection,
            RedisSettings settings,
            SentinelSettings sentinel,
            Duration authenticationTimeout) {
        partitions.sharesKeys = true;
        topology.publish(first);
        partitions.logs = changes;
        server = RedisServer.open(
                        system,
                        "127.0.0.1",
                        settings,
                        sentinel,
                        protection,
                        new NodeServices(
                                new NodeId("n1"),
                                partitions,
                                changes,
                                pubSub,
                                new ScriptRegistry(partitions),
                                new ScanCursors(new NodeId("n1"), List::of, null),
                                null,
                                new Routing(topology),
                                new AdmissionControl(LIMITS),
                                metrics,
                                () -> isStarting,
                                () -> Duration.ofSeconds(2),
                                authenticationTimeout))
                .toCompletableFuture()
                .join();
    }

    public RespClient client() {
        return new RespClient(server.address());
    }

    public RespClient sentinelClient() {
        return new RespClient(server.sentinelAddress().orElseThrow());
    }

    @Override
    public void close() throws ExecutionException, TimeoutException {
        getUninterruptibly(server.close(Duration.ofSeconds(5)).toCompletableFuture(), 10, TimeUnit.SECONDS);
        // A feed for tracking outlives its last client, and would poll the fake logs for as long as the JVM runs.
        partitions.areLogsUnreachable = true;
        system.terminate();
        getUninterruptibly(system.getWhenTerminated().toCompletableFuture(), 10, TimeUnit.SECONDS);
        metrics.close();
    }
}
