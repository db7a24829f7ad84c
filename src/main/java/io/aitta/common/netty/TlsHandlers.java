package io.aitta.common.netty;

import io.netty.channel.Channel;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelOutboundHandlerAdapter;
import io.netty.channel.ChannelPromise;
import io.netty.handler.ssl.SslHandler;
import java.time.Duration;
import java.util.concurrent.Executor;
import javax.net.ssl.SSLEngine;

/**
 * Adds TLS to a channel, and bounds what Netty's TLS handler buffers. On its own, that handler can buffer without limit
 * in two ways: it keeps reading while a handshake step runs on another thread, and it responds to any number of key
 * updates from a client that reads none of the responses. Confined to the event loop.
 */
public final class TlsHandlers extends ChannelOutboundHandlerAdapter {
    /**
     * The number of unsent TLS records at which the connection is closed. It is far more than a handshake or one write
     * of a connection produces.
     */
    private static final int MAX_UNSENT_RECORDS = 32;

    private final Channel channel;
    private final Executor handshakeThreads;
    private int runningSteps;
    private int unsentRecords;

    private TlsHandlers(Channel channel, Executor handshakeThreads) {
        this.channel = channel;
        this.handshakeThreads = handshakeThreads;
    }

    /**
     * Adds the handlers.
     *
     * @param handshakeThreads for the cryptography of handshakes, which is too slow for the event loop
     */
    public static void addTo(Channel channel, SSLEngine engine, Executor handshakeThreads, Duration handshakeTimeout) {
        var limits = new TlsHandlers(channel, handshakeThreads);
        var encryption = new SslHandler(engine, limits::runHandshakeStep);
        encryption.setHandshakeTimeoutMillis(handshakeTimeout.toMillis());
        channel.pipeline().addLast(limits, encryption);
    }

    private void runHandshakeStep(Runnable step) {
        runningSteps++;
        channel.config().setAutoRead(false);
        handshakeThreads.execute(() -> {
            try {
                // In a flood, most queued steps belong to evicted connections, and would delay all other handshakes.
                if (channel.isOpen()) {
                    step.run();
                }
            } finally {
                channel.eventLoop().execute(this::stepDone);
            }
        });
    }

    private void stepDone() {
        if (--runningSteps == 0) {
            channel.config().setAutoRead(true);
            channel.read();
        }
    }

    @Override
    public void read(ChannelHandlerContext context) {
        if (runningSteps == 0) {
            context.read();
        }
    }

    @Override
    public void write(ChannelHandlerContext context, Object record, ChannelPromise promise) {
        unsentRecords++;
        context.write(record, promise.unvoid()).addListener(sent -> unsentRecords--);
        if (unsentRecords > MAX_UNSENT_RECORDS) {
            context.close();
        }
    }
}
