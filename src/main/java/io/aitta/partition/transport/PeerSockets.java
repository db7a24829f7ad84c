package io.aitta.partition.transport;

import com.google.common.net.InetAddresses;
import com.google.common.util.concurrent.ThreadFactoryBuilder;
import io.aitta.common.Exceptions;
import io.aitta.common.NodeId;
import io.aitta.common.netty.RoundEventLoop;
import io.aitta.common.netty.TlsHandlers;
import io.aitta.platform.security.ConnectionGate;
import io.aitta.platform.security.NodeTls;
import io.aitta.proto.record.v1.PeerGreeting;
import io.netty.bootstrap.ServerBootstrap;
import io.netty.buffer.ByteBufAllocator;
import io.netty.buffer.PooledByteBufAllocator;
import io.netty.channel.AdaptiveRecvByteBufAllocator;
import io.netty.channel.ChannelFactory;
import io.netty.channel.ChannelInitializer;
import io.netty.channel.ChannelOption;
import io.netty.channel.ConnectTimeoutException;
import io.netty.channel.socket.SocketChannel;
import io.netty.channel.socket.nio.NioServerSocketChannel;
import io.netty.channel.socket.nio.NioSocketChannel;
import java.io.IOException;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketTimeoutException;
import java.nio.channels.ServerSocketChannel;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Stream;
import javax.net.ssl.SSLEngine;
import org.jspecify.annotations.Nullable;

/**
 * The replication port and the threads of the transport, whose number does not depend on the number of nodes. It opens
 * and accepts {@link PeerSocket}s. Each kind of traffic has its own event loops, so that it cannot delay the others.
 * Thread-safe.
 */
final class PeerSockets {
    private static final int CONNECT_TIMEOUT_MILLIS = 1_000;
    private static final int STOP_TIMEOUT_SECONDS = 2;
    private static final int MAX_QUEUED_TASKS = 512;
    private static final int READS_PER_POLL = 4;

    /** Accepts connections, and receives heartbeats and Raft's messages. */
    final RoundEventLoop inboundLoop;
    /**
     * Sends heartbeats, and those of Raft's messages that the replicas' threads cannot write at once. Unlike the inbound
     * loop, it never needs the health monitor's lock.
     */
    final RoundEventLoop outboundLoop;

    final RoundEventLoop bulkLoop;
    final List<RoundEventLoop> requestLoops;

    private final ExecutorService lookups = pool("aitta-name-lookup", 4);
    private final ExecutorService handshakes = pool("aitta-tls-handshake", 2);
    private final ServerSocketChannel server;
    private final @Nullable InetSocketAddress source;
    private final Optional<NodeTls> tls;
    private volatile Predicate<NodeId> isLinkSlow = node -> false;

    /** See {@link PeerConnections#PeerConnections}. */
    PeerSockets(String bindHost, int port, String sourceHost, Optional<NodeTls> tls) throws IOException {
        this.source = sourceHost.isEmpty() ? null : new InetSocketAddress(sourceHost, 0);
        this.tls = tls;
        server = ServerSocketChannel.open();
        try {
            server.socket().setReuseAddress(true);
            server.socket()
                    .bind(
                            new InetSocketAddress(InetAddress.getByName(bindHost), port),
                            ConnectionGate.BACKLOG_FOR_NODES);
        } catch (IOException e) {
            server.close();
            throw e;
        }
        inboundLoop = loop("aitta-peer-in");
        outboundLoop = loop("aitta-peer-out");
        bulkLoop = new RoundEventLoop(threads("aitta-data-bulk"), PeerSocket.CHUNK_BYTES, bulkBuffers());
        int count = Math.min(8, (Runtime.getRuntime().availableProcessors() + 1) / 2);
        requestLoops =
                Stream.generate(() -> loop("aitta-data-requests")).limit(count).toList();
    }

    private static RoundEventLoop loop(String name) {
        return new RoundEventLoop(threads(name), PeerSocket.CHUNK_BYTES);
    }

    /** One arena in the heap, which grows and shrinks by 256 KiB. Without it, TLS more than doubles the garbage of a snapshot transfer. */
    private static ByteBufAllocator bulkBuffers() {
        return new PooledByteBufAllocator(
                /* preferDirect= */ false,
                /* nHeapArena= */ 1,
                /* nDirectArena= */ 0,
                /* pageSize= */ 8192,
                /* maxOrder= */ 5,
                /* smallCacheSize= */ 0,
                /* normalCacheSize= */ 0,
                /* useCacheForAllThreads= */ false);
    }

    private static ExecutorService pool(String name, int size) {
        var queue = new LinkedBlockingQueue<Runnable>(MAX_QUEUED_TASKS);
        var pool = new ThreadPoolExecutor(size, size, 10, TimeUnit.SECONDS, queue, threads(name));
        pool.allowCoreThreadTimeOut(true);
        return pool;
    }

    private static ThreadFactory threads(String name) {
        return new ThreadFactoryBuilder().setNameFormat(name).setDaemon(true).build();
    }

    int port() {
        return server.socket().getLocalPort();
    }

    /** See {@link PeerSocket#waitLongerWhile}; for the sockets that are dialed from now on. */
    void waitLongerFor(Predicate<NodeId> nodes) {
        isLinkSlow = nodes;
    }

    /** @param acceptor gets each new socket on the {@link #inboundLoop}, and must give it an owner */
    void accept(Consumer<PeerSocket> acceptor) {
        ChannelFactory<NioServerSocketChannel> bound = () -> new NioServerSocketChannel(server);
        var initializer = new ChannelInitializer<SocketChannel>() {
            @Override
            protected void initChannel(SocketChannel channel) {
                acceptor.accept(socketOf(channel, inboundLoop, own -> own.createServerSSLEngine("", 0)));
            }
        };
        // The port is bound, so connections may be waiting. Netty drops those that it accepts before it has added its
        // acceptor, which it does in a task after the registration. So accepting begins in the task after that one.
        var registered = new ServerBootstrap()
                .group(inboundLoop)
                .channelFactory(bound)
                .option(ChannelOption.AUTO_READ, false)
                .childHandler(initializer)
                .register();
        registered.addListener(
                done -> inboundLoop.execute(() -> registered.channel().config().setAutoRead(true)));
    }

    /** Looks a name up on another thread. If the name is unknown, the result is an unresolved address. */
    CompletableFuture<InetSocketAddress> resolve(String host, int port) {
        Executor thread = InetAddresses.isInetAddress(host) ? Runnable::run : lookups;
        return CompletableFuture.completedFuture(host)
                .thenApplyAsync(name -> new InetSocketAddress(name, port), thread);
    }

    /**
     * Connects to a node and greets it. Call it on {@code loop}, where exactly one of the callbacks will run.
     *
     * @param opened gets the socket when the node has accepted the greeting, and must give it an owner
     * @param failed gets a {@link ConnectException} if the attempt has reached the node's machine, but not the node
     */
    void dial(
            RoundEventLoop loop,
            InetSocketAddress address,
            PeerGreeting greeting,
            Consumer<PeerSocket> opened,
            Consumer<Throwable> failed) {
        PeerSocket socket;
        try {
            socket = socketOf(
                    new NioSocketChannel(),
                    loop,
                    own -> own.createClientSSLEngine(address.getHostString(), address.getPort()));
        } catch (RuntimeException | Error e) {
            // For example, the process has no file descriptor left.
            failed.accept(e);
            return;
        }
        var channel = socket.channel;
        loop.register(channel);
        channel.connect(address, source).addListener(connect -> {
            // A TCP socket can connect to itself if nothing is listening on the port.
            var why = connect.isSuccess() && address.equals(channel.localAddress())
                    ? new ConnectException("the node connected to itself")
                    : connect.cause();
            if (why != null) {
                socket.close();
                failed.accept(
                        why instanceof ConnectTimeoutException ? new SocketTimeoutException("Connect timed out") : why);
            } else {
                var node = new NodeId(greeting.getToNode());
                socket.waitLongerWhile(() -> isLinkSlow.test(node));
                socket.passTo(new Greeter(socket, opened, failed), PeerConnections.SILENCE_MILLIS);
                socket.send(PeerFrames.MAGIC
                        .concat(PeerFrames.frame(PeerFrames.Type.GREETING, greeting.toByteArray()))
                        .concat(PeerFrames.padding(PeerFrames.GREETING_PADDING)));
            }
        });
    }

    /** The other side has accepted a connection, and has closed it instead of responding to the greeting. */
    static final class GreetingRejected extends ConnectException {
        private static final long serialVersionUID = 1;

        GreetingRejected(String message) {
            super(message);
        }
    }

    /** Waits for the response to a greeting. */
    private record Greeter(PeerSocket socket, Consumer<PeerSocket> accepted, Consumer<Throwable> failed)
            implements PeerSocket.Owner {
        @Override
        public void opened() {
            accepted.accept(socket);
        }

        @Override
        public void closed(Throwable why) {
            failed.accept(
                    why instanceof SocketTimeoutException ? why : new GreetingRejected(Exceptions.messageOf(why)));
        }
    }

    private PeerSocket socketOf(SocketChannel channel, RoundEventLoop loop, Function<NodeTls, SSLEngine> engine) {
        channel.config()
                .setTcpNoDelay(true)
                .setConnectTimeoutMillis(CONNECT_TIMEOUT_MILLIS)
                .setAllocator(loop.allocator())
                .setRecvByteBufAllocator(new AdaptiveRecvByteBufAllocator().maxMessagesPerRead(READS_PER_POLL));
        // The handshake needs no timeout besides those of the gate and for silence.
        tls.ifPresent(own -> TlsHandlers.addTo(channel, engine.apply(own), handshakes, Duration.ZERO));
        var socket = new PeerSocket(channel);
        channel.pipeline().addLast(socket);
        return socket;
    }

    /** Closes the port and all sockets. Idempotent. */
    void close() throws IOException {
        // The inbound loop stops first, because it passes sockets to the others.
        Stream.concat(Stream.of(inboundLoop, outboundLoop, bulkLoop), requestLoops.stream())
                .forEach(
                        loop -> loop.shutdownGracefully().awaitUninterruptibly(STOP_TIMEOUT_SECONDS, TimeUnit.SECONDS));
        lookups.shutdownNow();
        handshakes.shutdownNow();
        server.close();
    }
}
