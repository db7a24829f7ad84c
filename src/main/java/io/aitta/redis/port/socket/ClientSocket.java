package io.aitta.redis.port.socket;

import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.common.netty.RoundEventLoop;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufUtil;
import io.netty.buffer.Unpooled;
import io.netty.channel.Channel;
import io.netty.channel.ChannelFuture;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.channel.ChannelOption;
import io.netty.channel.socket.ChannelInputShutdownEvent;
import io.netty.handler.codec.DecoderException;
import io.netty.handler.ssl.NotSslRecordException;
import io.netty.handler.ssl.SslCloseCompletionEvent;
import java.io.IOException;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The unencrypted byte streams to and from one client. This is the boundary between the Netty channel, which belongs to
 * the event loop, and the {@code Connection}, which runs in rounds and may be on another thread. The connection calls
 * the methods of this class, none of which blocks, and is woken when their results change. Bytes in either direction
 * are charged to the memory budget while they are buffered here.
 */
public final class ClientSocket {
    private static final Logger LOG = LoggerFactory.getLogger(ClientSocket.class);
    /** Reading pauses when this much input waits, until the connection has run and asks for more. */
    private static final int MAX_UNREAD_BYTES = 64 << 10;

    private static final int CHUNK_OVERHEAD_BYTES = 48;

    private final Channel channel;
    private final RoundEventLoop loop;
    private final Reservation memory;
    private final Runnable wake;

    /**
     * The input that the connection has yet to read. It is kept in chunks, because growing a single array would briefly
     * take three times the size of the data.
     */
    private final Queue<byte[]> chunks = new ConcurrentLinkedQueue<>();

    private final AtomicInteger unreadChunkBytes = new AtomicInteger();
    private final AtomicBoolean isPaused = new AtomicBoolean();
    private volatile boolean wantsInput = true;
    private volatile boolean hasInputEnded;

    /** The number of {@link #write} calls whose bytes the operating system has not accepted completely. */
    private final AtomicInteger unsentMessages = new AtomicInteger();

    private final AtomicBoolean wakesWhenSent = new AtomicBoolean();
    private volatile boolean isStalled;
    private volatile boolean isClosed;

    /**
     * @param channel must be registered with {@code loop} before any method is called
     * @param wake makes the connection run; it is called on any thread
     */
    public ClientSocket(Channel channel, RoundEventLoop loop, Reservation memory, Runnable wake) {
        this.channel = channel;
        this.loop = loop;
        this.memory = memory;
        this.wake = wake;
        memory.onRelease(chunks::clear);
        channel.pipeline().addLast(new Handler());
        channel.closeFuture().addListener(closed -> {
            isClosed = true;
            wake.run();
        });
    }

    /** Removes the next chunk of input; null if there is none. */
    public byte @Nullable [] read() {
        byte[] chunk = chunks.poll();
        if (chunk != null) {
            unreadChunkBytes.addAndGet(-chunk.length);
            memory.add(-chunk.length - CHUNK_OVERHEAD_BYTES);
        }
        return chunk;
    }

    /**
     * Sets whether the connection wants more input. Reading from the socket is paused only when unwanted input actually
     * arrives, which saves two system calls for most requests.
     */
    public void setWantsInput(boolean wants) {
        wantsInput = wants;
        if (wants && isPaused.get() && isPaused.getAndSet(false)) {
            loop.execute(() -> channel.config().setAutoRead(true));
        }
    }

    /** Whether no further chunks will arrive. Earlier ones may still be unread. */
    public boolean hasInputEnded() {
        return hasInputEnded;
    }

    /**
     * Ends the input. Anything that the client still sends is read and discarded, so that a client that is in the
     * middle of sending a pipeline can finish and then read its replies.
     */
    public void endInput() {
        if (!hasInputEnded) {
            hasInputEnded = true;
            loop.execute(() -> channel.config().setAutoRead(true));
        }
    }

    /** Sends a message, which the caller must not change afterwards. If that fails, the socket is closed. */
    public void write(byte[] message) {
        unsentMessages.incrementAndGet();
        memory.add(message.length);
        loop.execute(() -> send(message));
    }

    /** Whether the operating system has taken all messages. */
    public boolean hasSentAll() {
        return unsentMessages.get() == 0;
    }

    /** Wakes the connection once {@link #hasSentAll} is true, which may be now. */
    public void wakeWhenSent() {
        wakesWhenSent.set(true);
        if (hasSentAll()) {
            wakeIfRequested();
        }
    }

    /** Whether a write is pending because the socket's send buffer is full: the client is not reading fast enough. */
    public boolean isStalled() {
        return isStalled;
    }

    /** Whether the connection was lost, reset or closed. */
    public boolean isClosed() {
        return isClosed;
    }

    /**
     * Closes the socket after the pending writes. If some are still unsent because the client is not reading, the
     * socket is reset instead.
     */
    public void close() {
        loop.execute(() -> {
            if (hasSentAll()) {
                channel.close();
            } else {
                resetChannel();
            }
        });
    }

    /** Closes the socket with a TCP reset, which drops all that is unsent. */
    public void reset() {
        loop.execute(this::resetChannel);
    }

    private void wakeIfRequested() {
        if (wakesWhenSent.get() && wakesWhenSent.getAndSet(false)) {
            wake.run();
        }
    }

    // ---- in the event loop --------------------------------------------------------------------------------------

    private void send(byte[] message) {
        int bytes = message.length;
        ChannelFuture sending = channel.writeAndFlush(Unpooled.wrappedBuffer(message));
        if (sending.isDone()) {
            sent(sending, bytes);
        } else {
            isStalled = true;
            sending.addListener(done -> sent(sending, bytes));
            wake.run();
        }
    }

    private void sent(ChannelFuture sending, int bytes) {
        if (!sending.isSuccess()) {
            resetChannel();
        }
        isStalled = false;
        memory.add(-bytes);
        unsentMessages.decrementAndGet();
        wakeIfRequested();
    }

    private void resetChannel() {
        if (channel.isOpen()) {
            channel.config().setOption(ChannelOption.SO_LINGER, 0);
            // This bypasses the TLS handler, which would wait until it has sent its close_notify.
            channel.pipeline().firstContext().close();
        }
    }

    private void received(byte[] chunk) {
        memory.add(chunk.length + CHUNK_OVERHEAD_BYTES);
        chunks.add(chunk);
        if (unreadChunkBytes.addAndGet(chunk.length) >= MAX_UNREAD_BYTES || !wantsInput) {
            channel.config().setAutoRead(false);
            isPaused.set(true);
        }
        wake.run();
    }

    private final class Handler extends ChannelInboundHandlerAdapter {
        @Override
        public void channelRead(ChannelHandlerContext context, Object message) {
            var bytes = (ByteBuf) message;
            if (!hasInputEnded) {
                received(ByteBufUtil.getBytes(bytes));
            }
            bytes.release();
        }

        @Override
        public void userEventTriggered(ChannelHandlerContext context, Object event) {
            if (event instanceof ChannelInputShutdownEvent || event instanceof SslCloseCompletionEvent) {
                hasInputEnded = true;
                wake.run();
            }
        }

        @Override
        public void exceptionCaught(ChannelHandlerContext context, Throwable failure) {
            if (failure.getCause() instanceof NotSslRecordException) {
                // Netty's message has a dump of the bytes, which usually begin with the client's token.
                LOG.debug("The Redis client at {} does not use TLS", channel.remoteAddress());
            } else if (failure instanceof IOException || failure instanceof DecoderException) {
                // Any client can cause these exceptions, by a TCP reset or a failed TLS handshake, so they are not
                // logged as errors.
                LOG.debug("The Redis connection from {} has failed: {}", channel.remoteAddress(), failure.toString());
            } else {
                LOG.error("The Redis connection from {} has failed", channel.remoteAddress(), failure);
            }
            context.close();
        }
    }
}
