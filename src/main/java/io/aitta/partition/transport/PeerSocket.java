package io.aitta.partition.transport;

import static java.util.Objects.requireNonNull;

import com.google.common.base.Throwables;
import com.google.protobuf.ByteString;
import io.aitta.common.netty.RoundEventLoop;
import io.aitta.common.round.Round;
import io.aitta.partition.transport.PeerFrames.Type;
import io.netty.buffer.ByteBuf;
import io.netty.channel.Channel;
import io.netty.channel.ChannelDuplexHandler;
import io.netty.channel.ChannelHandlerContext;
import io.netty.handler.ssl.NotSslRecordException;
import java.io.EOFException;
import java.io.IOException;
import java.net.ProtocolException;
import java.net.SocketAddress;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.util.ArrayDeque;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/**
 * One TCP connection between two nodes, as a stream of {@link PeerFrames} in each direction. Netty buffers at most one
 * chunk: a frame is taken from the {@link Owner} when the socket can send it, and is read when the owner has admitted it.
 *
 * <p>Confined to its event loop, except for {@link #flushSoon}.
 */
final class PeerSocket extends ChannelDuplexHandler {
    /** The most bytes in one system call, which also bounds the direct memory that the JDK keeps for each thread. */
    static final int CHUNK_BYTES = 64 << 10;

    /** The protocol on a socket. Called on the event loop. An exception closes the socket. */
    interface Owner {
        /** The other side has sent {@link PeerFrames#MAGIC}. */
        default void opened() {}

        /** Checks a frame before its body is allocated. If it returns false, reading stops until {@link PeerSocket#decode}. */
        default boolean admit(Type type, int length) throws ProtocolException {
            throw new ProtocolException("it has sent an unexpected frame of type " + type);
        }

        /** The admitted frame is complete: see {@link PeerSocket#takeBody}. */
        default void receive(Type type) throws IOException {}

        /** The next frame to send, or no bytes. Less than a chunk of the earlier frames is still unsent. */
        default ByteString nextFrame() throws IOException {
            return ByteString.EMPTY;
        }

        /** Called once. After too long a silence, {@code why} is a {@link SocketTimeoutException}. */
        void closed(Throwable why);
    }

    final Channel channel;
    /** Null if this node has opened the connection. */
    final @Nullable SocketAddress acceptedFrom;

    private Owner owner = why -> {};
    private boolean isClosed;

    private final ArrayDeque<ByteBuf> unread = new ArrayDeque<>();
    /** The header of the current frame. At first it is limited to the magic number. */
    private final ByteBuffer header =
            ByteBuffer.allocate(PeerFrames.HEADER_BYTES).limit(PeerFrames.MAGIC.size());
    /** Null until the current frame is admitted. */
    private @Nullable ByteBuffer body;

    private ByteString unsent = ByteString.EMPTY;
    private boolean isWriting;
    private final AtomicBoolean isFlushQueued = new AtomicBoolean();

    private long timeoutNanos;
    private long waitingSinceNanos;
    private Future<?> timer = CompletableFuture.completedFuture(null);

    PeerSocket(Channel channel) {
        this.channel = channel;
        acceptedFrom = channel.remoteAddress();
    }

    /** @param silenceMillis the socket is closed when it has waited this long for input; 0 means never */
    void passTo(Owner next, int silenceMillis) {
        owner = next;
        timeoutNanos = TimeUnit.MILLISECONDS.toNanos(silenceMillis);
        waitingSinceNanos = System.nanoTime();
        checkSilence(waitingSinceNanos);
    }

    /** Moves the socket to another loop, where {@code then} must give it an owner. The other side must be waiting. */
    void moveTo(RoundEventLoop loop, Runnable then) {
        passTo(why -> {}, 0);
        channel.deregister().addListener(left -> {
            channel.config().setAllocator(loop.allocator());
            loop.register(channel).addListener(arrived -> {
                if (arrived.isSuccess()) {
                    then.run();
                }
            });
        });
    }

    void close() {
        close(new ClosedChannelException());
    }

    void close(Throwable why) {
        if (!isClosed) {
            isClosed = true;
            timer.cancel(false);
            unread.forEach(ByteBuf::release);
            unread.clear();
            body = null;
            unsent = ByteString.EMPTY;
            if (channel.isOpen()) {
                // Bypass the TLS handler, which would wait for a peer that does not read.
                channel.pipeline().firstContext().close();
            }
            // Netty's message would put all that the other side has sent into the log.
            boolean isPlain = Throwables.getRootCause(why) instanceof NotSslRecordException;
            owner.closed(isPlain ? new ProtocolException("the other side does not use TLS") : why);
        }
    }

    @Override
    public void channelInactive(ChannelHandlerContext context) {
        close(new EOFException("the other side has closed the connection"));
    }

    @Override
    public void exceptionCaught(ChannelHandlerContext context, Throwable why) {
        close(why);
    }

    // ---- reading ------------------------------------------------------------------------------------------------

    /** Netty calls this whenever the socket begins to wait for input. */
    @Override
    public void read(ChannelHandlerContext context) {
        waitingSinceNanos = System.nanoTime();
        context.read();
    }

    /** @param nowNanos a time before the last poll, so that a pause of this process does not count as the peer's silence */
    private void checkSilence(long nowNanos) {
        timer.cancel(false);
        if (isClosed || timeoutNanos == 0) {
            return;
        }
        long leftNanos = timeoutNanos - (channel.config().isAutoRead() ? Math.max(0, nowNanos - waitingSinceNanos) : 0);
        if (leftNanos <= 0) {
            close(new SocketTimeoutException("Read timed out"));
        } else {
            timer = channel.eventLoop().schedule(this::checkAfterPoll, leftNanos, TimeUnit.NANOSECONDS);
        }
    }

    private void checkAfterPoll() {
        long now = System.nanoTime();
        channel.eventLoop().execute(() -> checkSilence(now));
    }

    @Override
    public void channelRead(ChannelHandlerContext context, Object bytes) {
        if (isClosed) {
            ((ByteBuf) bytes).release();
        } else {
            unread.add((ByteBuf) bytes);
            decode();
        }
    }

    /** Passes the frames that have arrived to the owner, in one {@link Round}. */
    void decode() {
        Round.run(() -> {
            try {
                while (!isClosed && fill(header)) {
                    if (header.limit() < PeerFrames.HEADER_BYTES) {
                        readMagic();
                    } else if (!readBody(PeerFrames.typeOf(header.get(0)), header.getInt(1))) {
                        return;
                    }
                    header.clear();
                }
            } catch (IOException | RuntimeException | Error e) {
                close(e);
            }
        });
    }

    private void readMagic() throws ProtocolException {
        if (!ByteString.copyFrom(header.flip()).equals(PeerFrames.MAGIC)) {
            throw new ProtocolException("the other side is not an Aitta node");
        }
        owner.opened();
    }

    /** Returns whether the frame was complete. */
    private boolean readBody(Type type, int length) throws IOException {
        if (body == null) {
            boolean isAdmitted = owner.admit(type, length);
            channel.config().setAutoRead(isAdmitted);
            body = isAdmitted ? ByteBuffer.allocate(length) : null;
        }
        if (body == null || !fill(body)) {
            return false;
        }
        owner.receive(type);
        body = null;
        return true;
    }

    /** The body of the frame that is being received. It is no argument, so that it is garbage as soon as it is parsed. */
    byte[] takeBody() {
        byte[] taken = requireNonNull(body).array();
        body = null;
        return taken;
    }

    /** Moves input to a buffer, and returns whether the buffer is full. */
    private boolean fill(ByteBuffer target) {
        while (target.hasRemaining() && !unread.isEmpty()) {
            var input = unread.getFirst();
            int count = Math.min(target.remaining(), input.readableBytes());
            input.readBytes(target.array(), target.arrayOffset() + target.position(), count);
            target.position(target.position() + count);
            if (!input.isReadable()) {
                unread.removeFirst().release();
            }
        }
        return !target.hasRemaining();
    }

    // ---- writing ------------------------------------------------------------------------------------------------

    /** Sends bytes before the owner's next frame. */
    void send(ByteString bytes) {
        unsent = unsent.concat(bytes);
        writeChunk();
    }

    /** Makes the socket ask its owner for frames. Thread-safe. */
    void flushSoon() {
        if (isFlushQueued.compareAndSet(false, true)) {
            channel.eventLoop().execute(() -> {
                isFlushQueued.set(false);
                writeChunk();
            });
        }
    }

    private void writeChunk() {
        if (isWriting || isClosed) {
            return;
        }
        try {
            while (unsent.size() < CHUNK_BYTES) {
                var next = owner.nextFrame();
                if (next.isEmpty()) {
                    break;
                }
                unsent = unsent.concat(next);
            }
            if (unsent.isEmpty()) {
                return;
            }
            int length = Math.min(unsent.size(), CHUNK_BYTES);
            var chunk = channel.alloc().heapBuffer(length, length);
            unsent.substring(0, length).copyTo(chunk.array(), chunk.arrayOffset());
            unsent = unsent.substring(length);
            var write = channel.writeAndFlush(chunk.writerIndex(length));
            if (!write.isSuccess() || length == CHUNK_BYTES) {
                isWriting = true;
                write.addListener(done -> written(done.cause()));
            }
        } catch (IOException | RuntimeException | Error e) {
            close(e);
        }
    }

    /** The next chunk is a new task, so that a long queue does not delay the loop's other sockets. */
    private void written(@Nullable Throwable failure) {
        isWriting = false;
        if (failure == null) {
            flushSoon();
        } else {
            close(failure);
        }
    }
}
