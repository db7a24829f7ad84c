package io.aitta.redis.port.server;

import static java.util.Objects.requireNonNull;

import io.aitta.api.ClientConnection;
import io.aitta.api.RequestRecorder;
import io.aitta.api.Tasks;
import io.aitta.common.HostPort;
import io.aitta.common.PartitionId;
import io.aitta.common.netty.RoundEventLoop;
import io.aitta.common.netty.TlsHandlers;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.platform.config.BindFailures;
import io.aitta.platform.config.ConfigException;
import io.aitta.platform.config.FileDescriptorLimit;
import io.aitta.platform.config.RedisSettings;
import io.aitta.platform.config.SentinelSettings;
import io.aitta.platform.security.ConnectionGate;
import io.aitta.platform.security.PortSecurity;
import io.aitta.platform.security.Principal;
import io.aitta.platform.security.Tls;
import io.aitta.platform.security.TlsConnection;
import io.aitta.redis.DataCommands;
import io.aitta.redis.port.Client;
import io.aitta.redis.port.Clients;
import io.aitta.redis.port.CommandDispatcher;
import io.aitta.redis.port.Connection;
import io.aitta.redis.port.FragmentSender;
import io.aitta.redis.port.Monitors;
import io.aitta.redis.port.NodeServices;
import io.aitta.redis.port.Permissions;
import io.aitta.redis.port.Services;
import io.aitta.redis.port.Statistics;
import io.aitta.redis.port.Waiter;
import io.aitta.redis.port.WritingScripts;
import io.aitta.redis.port.commands.PortCommands;
import io.aitta.redis.port.push.FeedAccess;
import io.aitta.redis.port.push.KeyspaceNotifications;
import io.aitta.redis.port.push.Subscriptions;
import io.aitta.redis.port.push.Tracking;
import io.aitta.redis.port.socket.Sockets;
import io.netty.buffer.Unpooled;
import io.netty.channel.ChannelFutureListener;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.channel.socket.SocketChannel;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import org.apache.pekko.Done;
import org.apache.pekko.actor.typed.ActorSystem;
import org.jspecify.annotations.Nullable;

/** The node's ports for Redis clients and for Sentinel clients, with or without TLS. */
public final class RedisServer {
    /** The heap overhead of an idle connection: its channel, its state and its initial buffers. */
    private static final int CONNECTION_BYTES = 12 << 10;

    private static final String FULL = "-ERR max number of clients reached\r\n";
    /** How many clients above the limit may be in their TLS handshakes, after which they get {@link #FULL}. */
    private static final int MAX_REJECTED = 64;
    /** The longest wait for disconnected clients at shutdown. A connection takes long only if it runs a slow command. */
    private static final Duration DISCONNECT_TIMEOUT = Duration.ofSeconds(2);

    private enum Port {
        REDIS("--redis-port"),
        EXTERNAL_REDIS("aitta.redis.external-listener"),
        SENTINEL("--sentinel-port"),
        EXTERNAL_SENTINEL("aitta.sentinel.external-listener");

        /** The option or setting that configures this port, for error messages. */
        final String setting;

        Port(String setting) {
            this.setting = setting;
        }
    }

    /** The ports that are open. */
    private final Map<Port, InetSocketAddress> bindings;

    private final Sockets sockets;
    private final Clients clients;

    private RedisServer(Map<Port, InetSocketAddress> bindings, Sockets sockets, Clients clients) {
        this.bindings = bindings;
        this.sockets = sockets;
        this.clients = clients;
    }

    /**
     * Opens the port.
     *
     * @return the open port; fails with a {@link ConfigException} that says why the port cannot be opened
     * @throws ConfigException if the class path has a Netty that is too old
     */
    public static CompletionStage<RedisServer> open(
            ActorSystem<?> system,
            String host,
            RedisSettings settings,
            SentinelSettings sentinel,
            PortSecurity protection,
            NodeServices node) {
        var clients = new Clients(FileDescriptorLimit.forClients(settings.connections()));
        var gate = new ConnectionGate("Redis", clients.limit(), clients.limit(), node.authenticationTimeout());
        gate.sweepOn(system.classicSystem());
        var tasks = new Tasks(system);
        var subscriptions = new Subscriptions(node.pubSub().subscribers());
        var feeds = new FeedAccess(
                node.routing(),
                node.partitions(),
                node.changes(),
                node.deadline().get());
        var services = new Services(
                node,
                new Permissions(protection),
                clients,
                node.cursors(),
                node.scripts(),
                new FragmentSender(node.partitions(), node.routing(), tasks, new WritingScripts()),
                subscriptions,
                new KeyspaceNotifications(feeds, tasks, subscriptions),
                new Tracking(feeds, tasks, node.admission().memory().limit()),
                new Monitors(),
                new Statistics(node.metrics().replicas()),
                sentinel);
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
        system.scheduler()
                .scheduleWithFixedDelay(
                        Principal.RECHECK_INTERVAL,
                        Principal.RECHECK_INTERVAL,
                        () -> {
                            if (protection.isOpen()) {
                                return;
                            }
                            for (var client : clients.all()) {
                                services.permissions()
                                        .disconnectIfRevoked(
                                                client, services.monitors().contains(client));
                            }
                            Waiter.recheckPermissions(services);
                        },
                        system.executionContext());
        var commands = new PortCommands(settings.estimateDbsize());
        var dispatch = new CommandDispatcher(
                commands.all(), services, new RequestRecorder(node.metrics(), DataCommands.TABLE));
        var sockets = new Sockets(system);
        // Netty's timeout of the TLS handshake ends these connections, so this gate needs no sweep.
        var rejected = new ConnectionGate("Redis", MAX_REJECTED, 0, ConnectionGate.HANDSHAKE_TIMEOUT);
        var forData = new Listener(
                sockets, gate, rejected, host, protection, dispatch, services, false, settings.learnerReads());
        var sentinelDispatch = new CommandDispatcher(PortCommands.ofSentinel().all(), sentinelServices, dispatch);
        var forSentinel = new Listener(
                sockets, gate, rejected, host, protection, sentinelDispatch, sentinelServices, true, false);
        boolean hasOneSide = settings.externalListener().isEmpty();
        var bindings = new ConcurrentHashMap<Port, InetSocketAddress>();
        return forData.bind(Port.REDIS, OptionalInt.of(settings.port()), hasOneSide, bindings)
                .thenCompose(bound -> forData.bind(Port.EXTERNAL_REDIS, settings.externalListener(), true, bindings))
                .thenCompose(bound -> forSentinel.bind(Port.SENTINEL, sentinel.port(), hasOneSide, bindings))
                .thenCompose(
                        bound -> forSentinel.bind(Port.EXTERNAL_SENTINEL, sentinel.externalListener(), true, bindings))
                .thenApply(bound -> new RedisServer(bindings, sockets, clients));
    }

    /**
     * What the internal and external port of one kind, Redis or Sentinel, share when they accept connections.
     *
     * @param rejected limits the connections that {@code gate} has not admitted
     * @param learnerReads whether connections start as if after READONLY when this node is outside the cluster's voter
     *     zones
     */
    private record Listener(
            Sockets sockets,
            ConnectionGate gate,
            ConnectionGate rejected,
            String host,
            PortSecurity protection,
            CommandDispatcher dispatch,
            Services services,
            boolean isSentinel,
            boolean learnerReads) {
        /**
         * Opens a port, and adds it to {@code bindings}.
         *
         * @param number the port number; if it is empty, no port is opened
         * @param isExternal see {@link Client#isExternal}
         */
        CompletionStage<Void> bind(
                Port port, OptionalInt number, boolean isExternal, Map<Port, InetSocketAddress> bindings) {
            return number.isEmpty()
                    ? CompletableFuture.completedFuture(null)
                    : bind(number.getAsInt(), port.setting, isExternal).thenAccept(bound -> bindings.put(port, bound));
        }

        private CompletionStage<InetSocketAddress> bind(int port, String setting, boolean isExternal) {
            return sockets.listen(host, port, (channel, loop) -> accept(channel, loop, isExternal))
                    .exceptionally(failure -> {
                        throw BindFailures.explained(host, port, setting, failure);
                    });
        }

        private void accept(SocketChannel channel, RoundEventLoop loop, boolean isExternal) {
            TlsConnection tls = protection.tls().map(Tls::accept).orElse(null);
            if (tls != null) {
                TlsHandlers.addTo(
                        channel, tls.engine(), services.fragments().tasks(), ConnectionGate.HANDSHAKE_TIMEOUT);
            }
            int bytes = CONNECTION_BYTES + (protection.tls().isPresent() ? Tls.CONNECTION_BYTES : 0);
            var budget = services.node().admission().memory();
            var aborted = new CompletableFuture<Void>();
            ClientConnection.open(gate, budget, channel.remoteAddress(), bytes, () -> aborted.complete(null))
                    .ifPresentOrElse(
                            admitted -> {
                                var client = serve(channel, loop, isExternal, admitted, tls);
                                aborted.thenRun(client.outbox::disconnect);
                            },
                            () -> reject(channel, loop));
        }

        private void reject(SocketChannel channel, RoundEventLoop loop) {
            services.statistics().add(Statistics.Total.REJECTED_CONNECTIONS, 1);
            var from = channel.remoteAddress().getAddress();
            channel.pipeline().addLast(new RejectionHandler());
            loop.register(channel);
            if (protection.tls().isPresent()) {
                var pass = rejected.enter(from, channel::close).orElseThrow();
                channel.closeFuture().addListener(closed -> pass.close());
            }
        }

        private Client serve(
                SocketChannel channel,
                RoundEventLoop loop,
                boolean isExternal,
                ClientConnection admitted,
                @Nullable TlsConnection tls) {
            services.statistics().add(Statistics.Total.TOTAL_CONNECTIONS_RECEIVED, 1);
            var client = services.clients()
                    .connect(text(channel.remoteAddress()), text(channel.localAddress()), isExternal, isSentinel);
            if (tls != null) {
                client.setTls(tls);
                admitted.watch(tls);
            }
            services.permissions().authenticateImplicitly(client);
            if (protection.isOpen()) {
                // There is no AUTH to wait for, and the connections of a pool may be silent for long.
                admitted.handshakeDone();
            }
            String self = services.node().self().value();
            if (learnerReads && !services.routing().now().isInVoterZones(self, PartitionId.META.table())) {
                client.setReadLevel(ReadLevel.EVENTUAL);
            }
            Connection.serve(channel, loop, dispatch, services, client, admitted);
            return client;
        }
    }

    /** Tells a client that the node has reached its connection limit, and closes the connection. */
    private static final class RejectionHandler extends ChannelInboundHandlerAdapter {
        @Override
        public void channelActive(ChannelHandlerContext context) {
            context.writeAndFlush(Unpooled.wrappedBuffer(FULL.getBytes(StandardCharsets.US_ASCII)))
                    .addListener(ChannelFutureListener.CLOSE);
        }

        @Override
        public void exceptionCaught(ChannelHandlerContext context, Throwable failure) {
            context.close();
        }
    }

    private static String text(InetSocketAddress address) {
        return HostPort.of(address.getAddress().getHostAddress(), address.getPort());
    }

    /** The bound address, with the actual port number if port 0 was configured. */
    public InetSocketAddress address() {
        return requireNonNull(bindings.get(Port.REDIS));
    }

    /** The bound address of the Sentinel port; empty if there is none. */
    public Optional<InetSocketAddress> sentinelAddress() {
        return Optional.ofNullable(bindings.get(Port.SENTINEL));
    }

    /** The number of connected clients. */
    public int connections() {
        return clients.count();
    }

    public int maxConnections() {
        return clients.limit();
    }

    /**
     * Closes the port. Commands that have arrived get their replies before their connections are closed.
     *
     * @param limit the maximum time to wait for these replies
     */
    public CompletionStage<Done> close(Duration limit) {
        return sockets.stopListening()
                .thenCompose(unbound -> {
                    var allGone = clients.allGone();
                    clients.all().forEach(client -> client.outbox.announceShutdown());
                    return awaitAtMost(allGone, limit).thenCompose(waited -> {
                        // A connection needs its event loop to release what it holds, so it ends before the loops stop.
                        clients.all().forEach(client -> client.outbox.disconnect());
                        return awaitAtMost(allGone, DISCONNECT_TIMEOUT);
                    });
                })
                .thenCompose(gone -> sockets.close())
                .thenApply(closed -> Done.getInstance());
    }

    private static CompletableFuture<Void> awaitAtMost(CompletableFuture<Void> event, Duration limit) {
        return event.copy().completeOnTimeout(null, limit.toMillis(), TimeUnit.MILLISECONDS);
    }
}
