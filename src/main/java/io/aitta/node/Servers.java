package io.aitta.node;

import io.aitta.api.AdmissionControl;
import io.aitta.api.Call;
import io.aitta.api.PekkoHttpClasses;
import io.aitta.api.RequestRecorder;
import io.aitta.api.Routing;
import io.aitta.api.grpc.GrpcServer;
import io.aitta.api.http.ApiRoute;
import io.aitta.api.http.DashboardRoutes;
import io.aitta.api.http.HealthChecks;
import io.aitta.api.http.HttpGuard;
import io.aitta.api.http.HttpServer;
import io.aitta.api.http.HttpService;
import io.aitta.api.http.HttpSystem;
import io.aitta.api.http.LoopbackGuard;
import io.aitta.api.http.TokenGuard;
import io.aitta.api.keys.RequestValidator;
import io.aitta.api.scan.KeyBrowser;
import io.aitta.api.scan.ScanService;
import io.aitta.common.HeapBudget;
import io.aitta.common.NodeId;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.host.CriticalActors;
import io.aitta.partition.replica.requests.Placements;
import io.aitta.partition.watch.ChangeTails;
import io.aitta.platform.config.ConfigException;
import io.aitta.platform.config.ExternalSettings;
import io.aitta.platform.config.LiveSettings;
import io.aitta.platform.config.RedisSettings;
import io.aitta.platform.config.Settings;
import io.aitta.platform.config.SettingsReport;
import io.aitta.platform.metrics.Metrics;
import io.aitta.platform.security.BindAddressValidator;
import io.aitta.platform.security.PortSecurity;
import io.aitta.platform.security.Security;
import io.aitta.proto.record.v1.LockCommand;
import io.aitta.proto.v1.Admin;
import io.aitta.proto.v1.AnnounceBackupRequest;
import io.aitta.proto.v1.AnnounceBackupResponse;
import io.aitta.proto.v1.Loads;
import io.aitta.redis.DataCommands;
import io.aitta.redis.codec.ElementCodec;
import io.aitta.redis.grpc.DumpedElements;
import io.aitta.redis.grpc.RedisCalls;
import io.aitta.redis.port.NodeServices;
import io.aitta.redis.port.ScanCursors;
import io.aitta.redis.port.server.RedisServer;
import io.aitta.redis.scripts.ScriptRegistry;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.stream.Stream;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.apache.pekko.cluster.Cluster;
import org.apache.pekko.management.cluster.javadsl.ClusterHttpManagementRoutes;

/**
 * The servers through which clients reach a node: gRPC, Redis and HTTP.
 *
 * @param redis absent if the node has no Redis port
 */
record Servers(GrpcServer grpc, Optional<RedisServer> redis, HttpServer http) {
    /** The running parts of the node that serve the clients' requests. */
    record Backend(
            NodeId self,
            ActorSystem<Void> system,
            DataPlane data,
            Placements placements,
            HeapBudget heap,
            Routing tables,
            Function<Call, Admin> admin,
            Function<Call, Loads> loads,
            BiFunction<LockCommand, Call, CompletionStage<?>> lockCommands,
            Function<AnnounceBackupRequest, AnnounceBackupResponse> announcements,
            AdmissionControl admission,
            Metrics metrics,
            HealthChecks health) {}

    /** @param redis absent if the node has no Redis port */
    record DataPorts(GrpcServer grpc, Optional<RedisServer> redis) {}

    private static final Duration START_TIMEOUT = Duration.ofSeconds(30);

    /**
     * Opens the gRPC, Redis and HTTP ports, in this order.
     *
     * @param lifecycle gets the actor systems of the ports, to stop them when the node is closed
     * @throws ConfigException if a port cannot be opened
     */
    static Servers open(LiveSettings live, Security security, Backend node, Lifecycle lifecycle) {
        var settings = live.current();
        var clients = supervised(NodeSystem.startForClients(settings.config()), node.system(), lifecycle);
        var ports = openDataPorts(live, security.protection(), node, clients);
        return new Servers(ports.grpc(), ports.redis(), openHttp(live, security, node, ports.grpc(), lifecycle));
    }

    /**
     * Opens the gRPC and Redis ports.
     *
     * @param clients the actor system that serves their connections
     */
    static DataPorts openDataPorts(
            LiveSettings live, PortSecurity protection, Backend node, ActorSystem<Void> clients) {
        var settings = live.current();
        var system = node.system();
        var data = node.data();
        var router = data.router();
        var scripts = new ScriptRegistry(router);
        var commands = new RedisCalls(
                router,
                node.tables(),
                new RequestValidator(node.admission().limits()),
                data.pubSub().committed(),
                scripts);
        var keyBrowser = new KeyBrowser(
                new ScanService(router, node.tables(), settings.limits(), ElementCodec.ALL_TYPES),
                new DumpedElements(commands));
        var settingsReport = new SettingsReport(live);
        var bulk = system.dispatchers().lookup(DispatcherSelector.fromConfig(Replica.BULK_DISPATCHER));
        var changes = new ChangeTails(router, node.placements(), bulk, node.heap());
        PekkoHttpClasses.initialize();
        var grpc = await(GrpcServer.open(
                clients,
                settings.node().bind(),
                () -> live.current().grpc(),
                node.admission(),
                protection,
                new GrpcServer.Services(
                        router,
                        changes,
                        DataCommands.TABLE,
                        commands,
                        ElementCodec.ALL_TYPES,
                        node.tables(),
                        node.admin(),
                        node.loads(),
                        node.lockCommands(),
                        node.announcements(),
                        call -> new HttpService(keyBrowser, settingsReport, call),
                        node.health()::isReady,
                        node.metrics())));
        var cursors = new ScanCursors(node.self(), data.calls());
        NodeSystem.spawn(system, cursors.lookups(), ScanCursors.ACTOR);
        var forRedis = new NodeServices(
                node.self(),
                router,
                changes,
                data.pubSub(),
                scripts,
                cursors,
                node.admin(),
                node.tables(),
                node.admission(),
                node.metrics(),
                node.health()::isStarting,
                live::defaultDeadline,
                settings.grpc().idleTimeout());
        return new DataPorts(grpc, openRedis(settings, protection, clients, forRedis));
    }

    /** All ports of the node: the ports of these servers, and the two given ports for other nodes. */
    Ports ports(int clusterPort, int replicationPort) {
        return new Ports(
                grpc.address().getPort(),
                clusterPort,
                replicationPort,
                http.address().getPort(),
                redis.map(server -> server.address().getPort()).orElse(0),
                redis.flatMap(RedisServer::sentinelAddress).stream()
                        .mapToInt(InetSocketAddress::getPort)
                        .findAny());
    }

    int redisConnections() {
        return redis.map(RedisServer::connections).orElse(0);
    }

    void closeOnShutdown(Lifecycle lifecycle) {
        lifecycle.closeOnShutdown("gRPC", grpc::close);
        redis.ifPresent(server -> lifecycle.closeOnShutdown("Redis", server::close));
        lifecycle.closeOnShutdown("HTTP", http::close);
    }

    private static Optional<RedisServer> openRedis(
            Settings settings, PortSecurity protection, ActorSystem<Void> clients, NodeServices node) {
        return Optional.of(settings.redis())
                .filter(RedisSettings::enabled)
                .map(redis -> await(RedisServer.open(
                        clients, settings.node().bind(), redis, settings.sentinel(), protection, node)));
    }

    private static HttpServer openHttp(
            LiveSettings live, Security security, Backend node, GrpcServer grpc, Lifecycle lifecycle) {
        var settings = live.current();
        var members = ClusterHttpManagementRoutes.readOnly(Cluster.get(node.system()));
        var services = new HttpServer.Services(
                node.health(),
                httpGuard(settings, security),
                security.protection().audit(),
                node.admission(),
                new RequestRecorder(node.metrics(), DataCommands.TABLE),
                ApiRoute.all(grpc::call),
                live::defaultDeadline,
                List.of(node.metrics().route(), DashboardRoutes.create(), members));
        var system = supervised(HttpSystem.start(settings.config(), services), node.system(), lifecycle);
        return await(HttpServer.open(
                system,
                settings.node().bind(),
                settings.http(),
                security.protection().tls()));
    }

    /** Stops the actor system of a port with the node, and restarts the node if that system terminates by itself. */
    private static ActorSystem<Void> supervised(
            ActorSystem<Void> ofPort, ActorSystem<Void> ofNode, Lifecycle lifecycle) {
        lifecycle.opened(() -> NodeSystem.stop(ofPort));
        lifecycle.onAbort(ofPort::terminate);
        CriticalActors.watchSystem(ofNode, ofPort);
        return ofPort;
    }

    private static HttpGuard httpGuard(Settings settings, Security security) {
        String host = settings.node().host();
        var protection = security.protection();
        var names = Stream.concat(
                Stream.of(host, settings.node().bind()), settings.external().map(ExternalSettings::host).stream());
        var whileOpen = new LoopbackGuard(
                names.filter(name -> !name.equals("0.0.0.0") && !name.equals("::"))
                        .distinct()
                        .toList(),
                security.isInsecure());
        var withTokens = BindAddressValidator.isLoopback(settings.node().bind())
                ? new TokenGuard(protection.access(), host)
                : new TokenGuard(protection.access());
        return (request, wanted) -> {
            if (!protection.isOpen()) {
                return withTokens.judge(request, wanted);
            }
            var verdict = whileOpen.judge(request, wanted);
            return new HttpGuard.Verdict(
                    verdict.who(),
                    verdict.rejection(),
                    () -> protection.isOpen()
                            ? verdict.rejection()
                            : withTokens.judge(request, wanted).rejection(),
                    verdict.caller());
        };
    }

    private static <T> T await(CompletionStage<T> stage) {
        try {
            return stage.toCompletableFuture()
                    .orTimeout(START_TIMEOUT.toSeconds(), TimeUnit.SECONDS)
                    .join();
        } catch (CompletionException failure) {
            if (failure.getCause() instanceof RuntimeException cause) {
                throw cause;
            }
            throw failure;
        }
    }
}
