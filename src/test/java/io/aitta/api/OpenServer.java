package io.aitta.api;

import static com.google.common.util.concurrent.Uninterruptibles.getUninterruptibly;

import com.google.common.base.Suppliers;
import com.google.protobuf.Any;
import com.google.protobuf.Message;
import com.typesafe.config.ConfigFactory;
import io.aitta.api.admin.FakeAdmin;
import io.aitta.api.grpc.GrpcServer;
import io.aitta.api.http.HttpService;
import io.aitta.api.keys.RequestValidator;
import io.aitta.api.scan.KeyBrowser;
import io.aitta.api.scan.ScanService;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.platform.config.GrpcSettings;
import io.aitta.platform.config.LimitSettings;
import io.aitta.platform.config.SettingsReport;
import io.aitta.platform.config.TestSettings;
import io.aitta.platform.metrics.Metrics;
import io.aitta.platform.metrics.Tracing;
import io.aitta.platform.security.PortSecurity;
import io.aitta.proto.v1.AnnounceBackupResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Http;
import io.aitta.proto.v1.Loads;
import io.aitta.redis.DataCommands;
import io.aitta.redis.codec.ElementCodec;
import io.aitta.redis.grpc.DumpedElements;
import io.aitta.redis.grpc.RedisCalls;
import io.aitta.redis.scripts.ScriptRegistry;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.protobuf.StatusProto;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/** A real server on a free port with fakes behind it, and a channel to it. */
public final class OpenServer implements AutoCloseable {
    public static final GrpcSettings GRPC =
            new GrpcSettings(0, 4096, Duration.ofSeconds(5), Duration.ofSeconds(30), Duration.ofMinutes(2), 2 << 20);
    public static final LimitSettings LIMITS = new LimitSettings(1024, 524_288, 100, 1 << 20, 8, 32 << 20, 2, 2, 6);

    /** Starting an actor system takes longer than most tests, so all servers share one. */
    static final Supplier<ActorSystem<?>> SHARED_SYSTEM = Suppliers.memoize(OpenServer::newSystem);

    public final FakePartitions partitions = new FakePartitions();
    public final FakeTopology topology = new FakeTopology();
    public final FakeChanges changes = new FakeChanges(topology);
    public final FakeAdmin admin = new FakeAdmin(topology, partitions, LIMITS);
    public final Metrics metrics = new Metrics(TestCalls.SETTINGS, Tracing.off(), "test");
    public final AtomicBoolean ready = new AtomicBoolean(true);
    public final ActorSystem<?> system;
    public final AdmissionControl admission;
    public final GrpcServer server;
    public final ManagedChannel channel;

    public OpenServer() {
        this(GRPC, LIMITS);
    }

    public OpenServer(GrpcSettings grpc, LimitSettings limits) {
        this(grpc, limits, PortSecurity.NONE);
    }

    public OpenServer(GrpcSettings grpc, LimitSettings limits, PortSecurity protection) {
        system = SHARED_SYSTEM.get();
        admission = new AdmissionControl(limits);
        partitions.logs = changes;
        topology.publish(FakeTopology.of(3, "default", 16));
        var services = new GrpcServer.Services(
                partitions,
                changes,
                DataCommands.TABLE,
                commands(partitions, new Routing(topology), limits),
                ElementCodec.ALL_TYPES,
                new Routing(topology),
                admin.service,
                OpenServer::noLoads,
                (command, call) -> CompletableFuture.completedFuture(null),
                announcement -> AnnounceBackupResponse.getDefaultInstance(),
                OpenServer::httpService,
                ready::get,
                metrics);
        server = GrpcServer.open(system, "127.0.0.1", () -> grpc, admission, protection, services)
                .toCompletableFuture()
                .join();
        channel = newChannel();
    }

    /** Serves commands, but delivers no published messages. */
    public static CommandService commands(PartitionAccess partitions, Routing routing, LimitSettings limits) {
        return new RedisCalls(
                partitions,
                routing,
                new RequestValidator(limits),
                (partition, publishedIn) -> CompletableFuture.completedFuture(null),
                new ScriptRegistry(partitions));
    }

    public static CommandService fakeCommands() {
        return commands(new FakePartitions(), new Routing(new FakeTopology()), LIMITS);
    }

    public static KeyBrowser keyBrowser(PartitionAccess partitions, Routing routing) {
        return new KeyBrowser(
                new ScanService(partitions, routing, LIMITS, ElementCodec.ALL_TYPES),
                new DumpedElements(commands(partitions, routing, LIMITS)));
    }

    /** The service Http, with fakes behind it. */
    public static Http httpService(Call call) {
        var partitions = new FakePartitions();
        var keyBrowser = keyBrowser(partitions, new Routing(new FakeTopology()));
        return new HttpService(keyBrowser, new SettingsReport(TestSettings.DEFAULTS), call);
    }

    /** A system with the threads that a node has for its clients. */
    public static ActorSystem<?> newSystem() {
        var config = ConfigFactory.load(ConfigFactory.parseString(
                        "pekko.daemonic = on, pekko.loggers = [\"org.apache.pekko.event.slf4j.Slf4jLogger\"]")
                .withFallback(ConfigFactory.load().getConfig("aitta.client-system")));
        return ActorSystem.create(Behaviors.empty(), "server", config);
    }

    public ManagedChannel newChannel() {
        return NettyChannelBuilder.forAddress(server.address()).usePlaintext().build();
    }

    /**
     * Publishes a topology with one partition of the table "default", in which every node is this server. Returns its
     * endpoint.
     */
    public String standForAllNodes() {
        String endpoint = "127.0.0.1:" + server.address().getPort();
        var alone = FakeTopology.of(4, "default", 1).toBuilder();
        alone.getNodesBuilderList().forEach(node -> node.setGrpcEndpoint(endpoint));
        topology.publish(alone.build());
        return endpoint;
    }

    @Override
    public void close() throws ExecutionException, TimeoutException {
        channel.shutdownNow();
        getUninterruptibly(server.close(Duration.ofMillis(200)).toCompletableFuture(), 10, TimeUnit.SECONDS);
        metrics.close();
    }

    /** A detail of an error, as the client sees it. */
    public static <T extends Message> T detail(StatusRuntimeException failure, Class<T> type) {
        try {
            for (Any any : StatusProto.fromThrowable(failure).getDetailsList()) {
                if (any.is(type)) {
                    return any.unpack(type);
                }
            }
        } catch (com.google.protobuf.InvalidProtocolBufferException corrupt) {
            throw new AssertionError(corrupt);
        }
        throw new AssertionError("no " + type.getSimpleName() + " in " + StatusProto.fromThrowable(failure));
    }

    /** Loads need real replicas, so their tests use a node. */
    public static Loads noLoads(Call call) {
        throw ApiException.of(ErrorReason.NO_ORCHESTRATOR, "this server has no cluster");
    }
}
