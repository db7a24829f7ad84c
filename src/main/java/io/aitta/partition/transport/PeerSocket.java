package io.aitta.partition.transport;

import static java.util.Objects.requireNonNull;

import com.google.common.base.Throwables;
import com.google.protobuf.ByteString;
import io.aitta.common.netty.RoundEventLoop;
import io.aitta.common.round.Round;
import io.aitta.partition.transport.PeerFrames.Type;
import io.aitta.topology.membership.Starvation;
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
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * One TCP connection between two nodes, as a stream of {@link PeerFrames} in each direction.
 *
 * <p>Both directions have backpressure, so that frames do not pile up in Netty's buffers. The socket asks its
 * {@link Owner} for outgoing frames only when it can send them, and passes Netty one chunk at a time. It allocates the
 * body of an incoming frame only after the owner has admitted the frame, and stops reading until then.
 *
 * <p>Confined to its event loop, except for {@link #flush} and {@link #flushSoon}.
 */
final class PeerSocket extends ChannelDuplexHandler {
    /**
     * The maximum size of one write to the socket. This also bounds the direct buffer that the JDK keeps for each
     * thread.
     */
    static final int CHUNK_BYTES = 64 << 10;

    /**
     * The protocol that runs on a socket. Its methods are called in the event loop. If one of them throws, the socket
     * is closed.
     */
    interface Owner {
        /** The other side has sent {@link PeerFrames#MAGIC}. */
        default void opened() {}

        /**
         * Decides whether the body of an incoming frame may be allocated and read now.
         *
         * @return false to stop reading. The owner must then call {@link PeerSocket#decode} later, which asks again
         */
        default boolean admit(Type type, int length) throws ProtocolException {
            throw new ProtocolException("it has sent an unexpected frame of type " + type);
        }

        /**
         * Called when the body of an admitted frame has arrived completely. {@link PeerSocket#takeBody} returns the
         * body.
         */
        default void receive(Type type) throws IOException {}

        /**
         * Returns the next frame to send; empty if there is none. Called only while less than one chunk is waiting to
         * be sent.
         */
        default ByteString nextFrame() throws IOException {
            return ByteString.EMPTY;
        }

        /**
         * Called once, when the socket has closed. If the peer was silent for too long, {@code why} is a
         * {@link SocketTimeoutException}.
         */
        void closed(Throwable why);
    }

    final Channel channel;
    /** The peer's address if this node has accepted the connection; null if this node has opened it. */
    final @Nullable SocketAddress acceptedFrom;

    private Owner owner = why -> {};
    private boolean isClosed;

    private final ArrayDeque<ByteBuf> unread = new ArrayDeque<>();
    /**
     * Collects the header of the next frame. A connection begins with the magic number instead of a header, so the
     * buffer's first limit is the size of that number.
     */
    private final ByteBuffer header =
            ByteBuffer.allocate(PeerFrames.HEADER_BYTES).limit(PeerFrames.MAGIC.size());
    /** Collects the body of the current frame; null until the owner has admitted the frame. */
    private @Nullable ByteBuffer body;

    private ByteString unsent = ByteString.EMPTY;
    private boolean isWriting;
    private final AtomicBoolean isFlushQueued = new AtomicBoolean();
    private final Runnable queuedFlush = this::runQueuedFlush;

    private long timeoutNanos;
    private BooleanSupplier isLinkSlow = () -> false;
    private long waitingSinceNanos;
    private Future<?> timer = CompletableFuture.completedFuture(null);

    PeerSocket(Channel channel) {
        this.channel = channel;
        acceptedFrom = channel.remoteAddress();
    }

    /**
     * Gives the socket a new owner, and restarts the read timeout.
     *
     * @param silenceMillis the socket is closed when it has waited this long for input; 0 for no timeout
     */
    void passTo(Owner next, int silenceMillis) {
        owner = next;
        timeoutNanos = TimeUnit.MILLISECONDS.toNanos(silenceMillis);
        waitingSinceNanos = System.nanoTime();
        checkSilence(waitingSinceNanos);
    }

    /** Makes all read timeouts {@link Starvation#SLOWDOWN} times as long while the condition holds. */
    void waitLongerWhile(BooleanSupplier condition) {
        isLinkSlow = condition;
    }

    /**
     * Moves the socket to another event loop. The socket has no owner during the move, so the peer must not send
     * anything meanwhile.
     *
     * @param then runs on the new loop, and must give the socket an owner with {@link #passTo}
     */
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
                // Bypass the TLS handler. It would try to send its closing message first, and so wait for a peer that
                // does not read.
                channel.pipeline().firstContext().close();
            }
            // Replace Netty's exception, whose message would put all bytes that the peer has sent into the log.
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

    /**
     * Closes the socket if the read timeout has passed, and otherwise schedules the next check. The timeout does not
     * run while the owner has stopped the reading.
     *
     * @param nowNanos a time before the event loop last polled its sockets. After a pause of this process, such as a
     *     garbage collection, the loop thus reads what has arrived meanwhile before the peer can count as silent
     */
    private void checkSilence(long nowNanos) {
        timer.cancel(false);
        if (isClosed || timeoutNanos == 0) {
            return;
        }
        long limitNanos = isLinkSlow.getAsBoolean() ? Starvation.SLOWDOWN * timeoutNanos : timeoutNanos;
        long leftNanos = limitNanos - (channel.config().isAutoRead() ? Math.max(0, nowNanos - waitingSinceNanos) : 0);
        if (leftNanos <= 0) {
            close(new SocketTimeoutException("Read timed out"));
        } else {
            timer = channel.eventLoop()
                    .schedule(this::checkAfterPoll, Math.min(leftNanos, timeoutNanos), TimeUnit.NANOSECONDS);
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

    /**
     * Reads what has arrived of the current frame's body. If the body is complete, passes the frame to the owner and
     * returns true.
     */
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

    /**
     * Hands the body of the current frame over to the owner, during {@link Owner#receive}. If the body were an argument
     * of that method, a large array would stay reachable until the method returns, and not only until it is parsed.
     */
    byte[] takeBody() {
        byte[] taken = requireNonNull(body).array();
        body = null;
        return taken;
    }

    /** Moves received bytes into a buffer, and returns whether the buffer is full. */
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

    /** Sends these bytes before any further frame of the owner. */
    void send(ByteString bytes) {
        unsent = unsent.concat(bytes);
        writeChunk();
    }

    /** Makes the socket ask its owner for frames, on the polling thread of its event loop. Thread-safe. */
    void flushSoon() {
        if (isFlushQueued.compareAndSet(false, true)) {
            channel.eventLoop().execute(queuedFlush);
        }
    }

    /**
     * Like {@link #flushSoon}, but the calling thread writes the first chunk itself if the event loop is free. That is
     * for small frames only, because the caller also encodes them. Thread-safe; never blocks.
     */
    void flush() {
        if (isFlushQueued.compareAndSet(false, true)) {
            ((RoundEventLoop) channel.eventLoop()).executeHereIfFree(queuedFlush);
        }
    }

    private void runQueuedFlush() {
        isFlushQueued.set(false);
        writeChunk();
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
            // The event loop reuses this buffer, unless a write or a read still has it.
            var chunk = channel.alloc().ioBuffer(length);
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

    /**
     * Called when a chunk was written. The next chunk is sent by a new task, so that a long queue does not delay the
     * loop's other sockets.
     */
    private void written(@Nullable Throwable failure) {
        isWriting = false;
        if (failure == null) {
            flushSoon();
        } else {
            close(failure);
        }
    }
}
