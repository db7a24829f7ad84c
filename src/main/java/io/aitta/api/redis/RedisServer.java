package io.aitta.api.redis;

import io.aitta.api.AdmissionControl;
import io.aitta.api.Broadcaster;
import io.aitta.api.Call;
import io.aitta.api.PubSub;
import io.aitta.api.RequestRecorder;
import io.aitta.api.Routing;
import io.aitta.api.ScriptRegistry;
import io.aitta.api.TlsLayer;
import io.aitta.api.TopologySource;
import io.aitta.common.HostPort;
import io.aitta.common.NodeId;
import io.aitta.config.BindFailures;
import io.aitta.config.ConfigException;
import io.aitta.config.FileDescriptorLimit;
import io.aitta.config.RedisSettings;
import io.aitta.config.SentinelSettings;
import io.aitta.metrics.Metrics;
import io.aitta.partition.replica.PartitionAccess;
import io.aitta.partition.watch.ChangeAccess;
import io.aitta.proto.v1.Admin;
import io.aitta.security.PortSecurity;
import io.aitta.security.Principal;
import io.aitta.security.Tls;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import jdk.net.ExtendedSocketOptions;
import org.apache.pekko.Done;
import org.apache.pekko.NotUsed;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.javadsl.Adapter;
import org.apache.pekko.io.Inet;
import org.apache.pekko.io.Inet.SocketOption;
import org.apache.pekko.io.TcpSO;
import org.apache.pekko.stream.KillSwitches;
import org.apache.pekko.stream.Materializer;
import org.apache.pekko.stream.SharedKillSwitch;
import org.apache.pekko.stream.SystemMaterializer;
import org.apache.pekko.stream.javadsl.Flow;
import org.apache.pekko.stream.javadsl.Sink;
import org.apache.pekko.stream.javadsl.Source;
import org.apache.pekko.stream.javadsl.Tcp;
import org.apache.pekko.stream.javadsl.Tcp.IncomingConnection;
import org.apache.pekko.stream.javadsl.Tcp.ServerBinding;
import org.apache.pekko.util.ByteString;

/** The node's ports for Redis clients and for Sentinel clients, with or without TLS. */
public final class RedisServer {
    private static final int BACKLOG = 512;
    /** The idle time before the first keep-alive probe, as in Redis. After it, probes are sent every 100 s. */
    private static final int KEEP_ALIVE_SECONDS = 300;

    private static final int KEEP_ALIVE_PROBES = 3;
    /** The heap overhead of an idle connection: actors, stream stages and initial buffers. */
    private static final int CONNECTION_BYTES = 12 << 10;

    private static final ByteString FULL = ByteString.fromString("-ERR max number of clients reached\r\n");

    private enum Port {
        REDIS("--redis-port"),
        EXTERNAL_REDIS("aitta.redis.external-listener"),
        SENTINEL("--sentinel-port"),
        EXTERNAL_SENTINEL("aitta.sentinel.external-listener");

        /** How to choose another port, for error messages. */
        final String setting;

        Port(String setting) {
            this.setting = setting;
        }
    }

    /** The ports that are open. */
    private final Map<Port, ServerBinding> bindings;

    private final SharedKillSwitch connections;
    private final Clients clients;

    private RedisServer(Map<Port, ServerBinding> bindings, SharedKillSwitch connections, Clients clients) {
        this.bindings = bindings;
        this.connections = connections;
        this.clients = clients;
    }

    /**
     * The parts of the node that the port needs, and its time limits.
     *
     * @param admission limits the requests in flight across all ports, and provides the per-request limits
     * @param deadline the maximum duration of one command
     * @param authenticationTimeout the time after which a connection is closed if its client must authenticate but has
     *     not
     */
    public record NodeServices(
            NodeId self,
            PartitionAccess partitions,
            ChangeAccess changes,
            PubSub pubSub,
            ScriptRegistry scripts,
            Cursors cursors,
            Function<Call, Admin> admin,
            Routing routing,
            AdmissionControl admission,
            Metrics metrics,
            Duration deadline,
            Duration authenticationTimeout) {
        Broadcaster broadcaster() {
            return pubSub.broadcaster();
        }

        TopologySource topology() {
            return routing.topology();
        }
    }

    /**
     * Opens the port.
     *
     * @return the open port; fails with a {@link ConfigException} that says why the port cannot be opened
     */
    public static CompletionStage<RedisServer> open(
            ActorSystem<?> system,
            String host,
            RedisSettings settings,
            SentinelSettings sentinel,
            PortSecurity protection,
            NodeServices node) {
        var clients = new Clients(FileDescriptorLimit.forClients(settings.connections()));
        var tasks = new Tasks(system);
        var subscriptions = new Subscriptions(node.pubSub().subscribers());
        var services = new Services(
                node,
                new Permissions(protection),
                clients,
                node.cursors(),
                node.scripts(),
                new Steps(node.partitions(), node.routing(), tasks),
                subscriptions,
                new KeyspaceNotifications(node, tasks, subscriptions),
                new Tracking(node, tasks),
                new Monitors(),
                new SizeCommand(settings.estimateDbsize()),
                new Statistics(node.metrics().replicas()));
        var sentinelServices = services.forSentinelPort();
        ClusterListener.start(services, sentinelServices.subscriptions(), tasks);
        system.scheduler()
                .scheduleWithFixedDelay(
                        IsolationCheck.INTERVAL,
                        IsolationCheck.INTERVAL,
                        new IsolationCheck(services),
                        system.executionContext());
        system.scheduler()
                .scheduleWithFixedDelay(
                        Tracking.REFRESH_INTERVAL,
                        Tracking.REFRESH_INTERVAL,
                        services.tracking()::refresh,
                        system.executionContext());
        if (!protection.isOpen()) {
            system.scheduler()
                    .scheduleWithFixedDelay(
                            Principal.RECHECK_INTERVAL,
                            Principal.RECHECK_INTERVAL,
                            () -> {
                                clients.all().forEach(services.permissions()::disconnectIfRevoked);
                                Waiter.recheckPermissions(services);
                            },
                            system.executionContext());
        }
        var dispatch = new CommandDispatcher(new CommandTable(), services, new RequestRecorder(node.metrics()));
        var connections = KillSwitches.shared("redis-connections");
        var forData = new Listener(system, host, protection, dispatch, services, connections, false);
        var sentinelDispatch = new CommandDispatcher(CommandTable.ofSentinel(), sentinelServices, dispatch);
        var forSentinel = new Listener(system, host, protection, sentinelDispatch, sentinelServices, connections, true);
        boolean hasOneSide = settings.externalListener().isEmpty();
        var bindings = new ConcurrentHashMap<Port, ServerBinding>();
        return forData.bind(Port.REDIS, OptionalInt.of(settings.port()), hasOneSide, bindings)
                .thenCompose(bound -> forData.bind(Port.EXTERNAL_REDIS, settings.externalListener(), true, bindings))
                .thenCompose(bound -> forSentinel.bind(Port.SENTINEL, sentinel.port(), hasOneSide, bindings))
                .thenCompose(
                        bound -> forSentinel.bind(Port.EXTERNAL_SENTINEL, sentinel.externalListener(), true, bindings))
                .thenApply(bound -> new RedisServer(bindings, connections, clients));
    }

    /** What the connections of the Redis ports share, or those of the Sentinel ports. */
    private record Listener(
            ActorSystem<?> system,
            String host,
            PortSecurity protection,
            CommandDispatcher dispatch,
            Services services,
            SharedKillSwitch connections,
            boolean isSentinel) {
        /**
         * Opens a port, and adds it to {@code bindings}.
         *
         * @param number absent: the port stays closed
         * @param isExternal see {@link Client#isExternal}
         */
        CompletionStage<Void> bind(
                Port port, OptionalInt number, boolean isExternal, Map<Port, ServerBinding> bindings) {
            return number.isEmpty()
                    ? CompletableFuture.completedFuture(null)
                    : bind(number.getAsInt(), port.setting, isExternal).thenAccept(bound -> bindings.put(port, bound));
        }

        private CompletionStage<ServerBinding> bind(int port, String setting, boolean isExternal) {
            var materializer = SystemMaterializer.get(system).materializer();
            List<SocketOption> options = List.of(TcpSO.tcpNoDelay(true), new KeepAlive());
            return Tcp.get(Adapter.toClassic(system))
                    .bind(host, port, BACKLOG, options, true, Optional.empty())
                    .to(Sink.foreach(connection -> {
                        if (services.clients().hasCapacity()) {
                            services.statistics().add(Statistics.Total.TOTAL_CONNECTIONS_RECEIVED, 1);
                            serve(connection, isExternal, materializer);
                        } else {
                            services.statistics().add(Statistics.Total.REJECTED_CONNECTIONS, 1);
                            socket(connection)
                                    .join(Flow.fromSinkAndSource(Sink.cancelled(), Source.single(FULL)))
                                    .run(materializer);
                        }
                    }))
                    .run(materializer)
                    .exceptionally(failure -> {
                        throw BindFailures.explained(host, port, setting, failure);
                    });
        }

        private void serve(IncomingConnection connection, boolean isExternal, Materializer materializer) {
            int connectionBytes = CONNECTION_BYTES + (protection.tls().isPresent() ? Tls.CONNECTION_BYTES : 0);
            var client = services.clients()
                    .connect(text(connection.remoteAddress()), text(connection.localAddress()), isExternal, isSentinel);
            services.permissions().greet(client);
            var account = services.node()
                    .admission()
                    .memory()
                    .open("the Redis connection from " + client.address, connectionBytes);
            socket(connection)
                    .join(Flow.of(ByteString.class)
                            .via(connections.flow())
                            .via(new ConnectionStage(dispatch, services, client, account)))
                    .run(materializer);
        }

        /** The plain bytes to and from the client. */
        private Flow<ByteString, ByteString, NotUsed> socket(IncomingConnection connection) {
            return protection
                    .tls()
                    .map(tls -> TlsLayer.over(connection.flow(), tls::serverEngine))
                    .orElseGet(connection::flow);
        }
    }

    /**
     * Finds clients that vanished without closing their connection, because a machine was lost or a firewall cut them
     * off. Otherwise they would count as connected, and eventually the node would accept no new clients. By default the
     * OS detects them only after two hours.
     */
    private static final class KeepAlive extends Inet.AbstractSocketOption {
        @Override
        public void afterConnect(Socket socket) {
            try {
                socket.setKeepAlive(true);
                if (socket.supportedOptions().contains(ExtendedSocketOptions.TCP_KEEPIDLE)) {
                    socket.setOption(ExtendedSocketOptions.TCP_KEEPIDLE, KEEP_ALIVE_SECONDS);
                    socket.setOption(ExtendedSocketOptions.TCP_KEEPINTERVAL, KEEP_ALIVE_SECONDS / KEEP_ALIVE_PROBES);
                    socket.setOption(ExtendedSocketOptions.TCP_KEEPCOUNT, KEEP_ALIVE_PROBES);
                }
            } catch (IOException gone) {
                // The connection is already closed.
            }
        }
    }

    private static String text(InetSocketAddress address) {
        return HostPort.of(address.getAddress().getHostAddress(), address.getPort());
    }

    /** The bound address, with the actual port number if port 0 was configured. */
    public InetSocketAddress address() {
        return bindings.get(Port.REDIS).localAddress();
    }

    /** The bound address of the Sentinel port; empty if there is none. */
    public Optional<InetSocketAddress> sentinelAddress() {
        return Optional.ofNullable(bindings.get(Port.SENTINEL)).map(ServerBinding::localAddress);
    }

    /** The number of connected clients. */
    public int connections() {
        return clients.count();
    }

    /**
     * Closes the port. Commands that have arrived get their replies before their connections are closed.
     *
     * @param limit the maximum time to wait for these replies
     */
    public CompletionStage<Done> close(Duration limit) {
        return CompletableFuture.allOf(bindings.values().stream()
                        .map(binding -> binding.unbind().toCompletableFuture())
                        .toArray(CompletableFuture<?>[]::new))
                .thenCompose(unbound -> {
                    var allGone = clients.allGone();
                    connections.shutdown();
                    return allGone.completeOnTimeout(null, limit.toMillis(), TimeUnit.MILLISECONDS);
                })
                .thenApply(gone -> Done.getInstance());
    }
}
