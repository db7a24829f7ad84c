package io.aitta.client.transport;

import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.netty.channel.EventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.epoll.Epoll;
import io.grpc.netty.shaded.io.netty.channel.epoll.EpollEventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.epoll.EpollSocketChannel;
import io.grpc.netty.shaded.io.netty.channel.nio.NioEventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.socket.nio.NioSocketChannel;
import io.grpc.netty.shaded.io.netty.util.concurrent.DefaultThreadFactory;
import java.util.concurrent.TimeUnit;

/**
 * The I/O threads of one client. gRPC's shared I/O threads are not used, because they stay in epoll_wait for a second
 * after the last channel is closed, and an exiting JVM waits 300 ms for threads in native code. That would be half the
 * run time of a command such as {@code aitta get}. Thread-safe.
 */
final class EventLoops {
    private static final int MAX_THREADS = 4;
    /** How long the event loops keep running after a shutdown, because channels close asynchronously on them. */
    private static final long QUIET_PERIOD_MILLIS = 500;

    private static final long SHUTDOWN_TIMEOUT_MILLIS = 5_000;

    private final boolean epoll = Epoll.isAvailable();
    private final EventLoopGroup group;

    EventLoops() {
        int threads = Math.min(MAX_THREADS, Runtime.getRuntime().availableProcessors());
        var daemons = new DefaultThreadFactory("aitta-client-io", true);
        group = epoll ? new EpollEventLoopGroup(threads, daemons) : new NioEventLoopGroup(threads, daemons);
    }

    void applyTo(NettyChannelBuilder channel) {
        channel.eventLoopGroup(group).channelType(epoll ? EpollSocketChannel.class : NioSocketChannel.class);
    }

    /** Stops the I/O threads. Idempotent, does not block. */
    void shutdown() {
        group.shutdownGracefully(QUIET_PERIOD_MILLIS, SHUTDOWN_TIMEOUT_MILLIS, TimeUnit.MILLISECONDS);
    }
}
