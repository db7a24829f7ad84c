package io.aitta.redis.port.socket;

import io.aitta.common.netty.RoundEventLoop;
import io.aitta.common.round.RoundExecutor;
import io.netty.buffer.ByteBufAllocator;
import io.netty.channel.AdaptiveRecvByteBufAllocator;
import io.netty.channel.Channel;
import io.netty.channel.ChannelException;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.channel.ChannelOption;
import io.netty.channel.RecvByteBufAllocator;
import io.netty.channel.socket.SocketChannel;
import io.netty.channel.socket.nio.NioChannelOption;
import io.netty.channel.socket.nio.NioServerSocketChannel;
import io.netty.util.concurrent.Future;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import java.util.stream.Stream;
import jdk.net.ExtendedSocketOptions;
import org.apache.pekko.actor.ExtendedActorSystem;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.dispatch.MonitorableThreadFactory;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The listening sockets of the Redis and Sentinel ports, and the event loops of their connections. The first loop also
 * accepts all connections, and assigns them to the loops round-robin. Thread-safe.
 */
public final class Sockets {
    private static final Logger LOG = LoggerFactory.getLogger(Sockets.class);
    private static final int BACKLOG = 512;
    /** The idle time before the first keep-alive probe, as in Redis. After it, probes are sent every 100 s. */
    private static final int KEEP_ALIVE_SECONDS = 300;

    private static final int KEEP_ALIVE_PROBES = 3;
    /** The pause after accepting has failed, usually for lack of file descriptors. */
    private static final int ACCEPT_PAUSE_SECONDS = 1;
    /** The longest wait for the event loops to stop. A loop takes long only if all its threads run slow commands. */
    private static final int STOP_TIMEOUT_SECONDS = 2;

    private static final int SMALL_READ_BYTES = 2048;
    /** Sizes each read by the previous ones, from 512 bytes to 64 KiB. */
    private static final RecvByteBufAllocator READ_SIZES =
            new AdaptiveRecvByteBufAllocator(512, SMALL_READ_BYTES, 64 << 10);

    private final List<RoundEventLoop> loops;

    private final List<Channel> listeners = new CopyOnWriteArrayList<>();
    /** The index of the loop that got the last connection, for round-robin assignment. Confined to the first loop. */
    private int nextLoop;

    /**
     * Starts as many event loops as the actor system's default dispatcher has threads. The loops stop at
     * {@link #close}, or else when the actor system terminates.
     */
    public Sockets(ActorSystem<?> system) {
        var classic = (ExtendedActorSystem) system.classicSystem();
        // Use the actor system's thread factory, whose threads report fatal errors to the actor system.
        var threads = ((MonitorableThreadFactory) classic.threadFactory()).withName(system.name() + "-redis");
        var dispatcher = system.settings().config().getConfig("pekko.actor.default-dispatcher");
        loops = Stream.generate(() -> new RoundEventLoop(threads, SMALL_READ_BYTES))
                .limit(RoundExecutor.Configurator.threads(dispatcher))
                .toList();

        classic.registerOnTermination((Runnable) () -> close().join());
    }

    /**
     * Opens a port.
     *
     * @param acceptor gets each new connection and its loop, with which it must register the channel. Calls do not
     *     overlap, even for different ports, and must not block
     * @return the bound address
     */
    public CompletableFuture<InetSocketAddress> listen(
            String host, int port, BiConsumer<SocketChannel, RoundEventLoop> acceptor) {
        var address = new InetSocketAddress(host, port);
        var listener = new NioServerSocketChannel();
        listener.config().setBacklog(BACKLOG);
        listener.pipeline().addLast(new AcceptHandler(acceptor));
        listeners.add(listener);
        return toCompletable(loops.get(0).register(listener))
                .thenCompose(registered -> toCompletable(listener.bind(address)))
                .thenApply(bound -> listener.localAddress());
    }

    /** Closes all ports. No connection is accepted after the result has completed. */
    public CompletableFuture<Void> stopListening() {
        return allOf(listeners.stream().filter(Channel::isOpen).map(Channel::close));
    }

    /** Closes all ports and connections, and stops the loops. Idempotent. */
    public CompletableFuture<Void> close() {
        return allOf(loops.stream().map(RoundEventLoop::shutdownGracefully))
                .completeOnTimeout(null, STOP_TIMEOUT_SECONDS, TimeUnit.SECONDS);
    }

    private static CompletableFuture<Void> allOf(Stream<Future<?>> futures) {
        return CompletableFuture.allOf(futures.map(Sockets::toCompletable).toArray(CompletableFuture<?>[]::new));
    }

    private static CompletableFuture<Void> toCompletable(Future<?> future) {
        var result = new CompletableFuture<Void>();
        future.addListener(done -> {
            if (future.isSuccess()) {
                result.complete(null);
            } else {
                result.completeExceptionally(future.cause());
            }
        });
        return result;
    }

    private final class AcceptHandler extends ChannelInboundHandlerAdapter {
        private final BiConsumer<SocketChannel, RoundEventLoop> acceptor;

        AcceptHandler(BiConsumer<SocketChannel, RoundEventLoop> acceptor) {
            this.acceptor = acceptor;
        }

        @Override
        public void channelRead(ChannelHandlerContext context, Object accepted) {
            var channel = (SocketChannel) accepted;
            nextLoop = (nextLoop + 1) % loops.size();
            try {
                configure(channel, loops.get(nextLoop).allocator());
                acceptor.accept(channel, loops.get(nextLoop));
            } catch (ChannelException gone) {
                // Some systems reject the options of a socket that the client has reset already.
                channel.unsafe().closeForcibly();
            } catch (RuntimeException failure) {
                channel.unsafe().closeForcibly();
                throw failure;
            }
        }

        @Override
        public void exceptionCaught(ChannelHandlerContext context, Throwable failure) {
            var listener = context.channel();
            LOG.warn("Cannot accept a Redis connection on {}: {}", listener.localAddress(), failure.toString());
            listener.config().setAutoRead(false);
            context.executor()
                    .schedule(() -> listener.config().setAutoRead(true), ACCEPT_PAUSE_SECONDS, TimeUnit.SECONDS);
        }
    }

    private static void configure(SocketChannel channel, ByteBufAllocator allocator) {
        var config = channel.config();
        config.setAllocator(allocator);
        config.setRecvByteBufAllocator(READ_SIZES);
        config.setAllowHalfClosure(true);
        config.setTcpNoDelay(true);
        // Keep-alive finds clients that vanished without closing their connection, because a machine was lost or a
        // firewall cut them off. Otherwise they would count as connected, and eventually the node would accept no new
        // clients. By default the OS detects them only after two hours. Netty ignores options that the OS lacks.
        config.setOption(ChannelOption.SO_KEEPALIVE, true);
        config.setOption(NioChannelOption.of(ExtendedSocketOptions.TCP_KEEPIDLE), KEEP_ALIVE_SECONDS);
        config.setOption(
                NioChannelOption.of(ExtendedSocketOptions.TCP_KEEPINTERVAL), KEEP_ALIVE_SECONDS / KEEP_ALIVE_PROBES);
        config.setOption(NioChannelOption.of(ExtendedSocketOptions.TCP_KEEPCOUNT), KEEP_ALIVE_PROBES);
    }
}
