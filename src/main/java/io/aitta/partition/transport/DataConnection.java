package io.aitta.partition.transport;

import static io.aitta.partition.transport.OutboundConnection.RETRY_NANOS;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.aitta.common.NodeId;
import io.aitta.common.netty.RoundEventLoop;
import io.aitta.common.round.Round;
import io.aitta.partition.transport.PeerFrames.Type;
import io.aitta.proto.record.v1.DataMessage;
import io.aitta.proto.record.v1.PeerGreeting.Channel;
import java.io.IOException;
import java.net.ProtocolException;
import java.util.ArrayDeque;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.IntSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One kind of data connection to one node.
 *
 * <p>Both nodes send on the same socket, so both notice when it is closed or falls silent. The queued messages are then
 * dropped, the listener is told, and the connection is opened again. Nothing from the old socket is delivered after
 * something from the new one.
 *
 * <p>Thread-safe; no method blocks.
 */
final class DataConnection {
    private static final Logger log = LoggerFactory.getLogger(DataConnection.class);

    static final long KEEP_ALIVE_NANOS = TimeUnit.SECONDS.toNanos(1);

    /**
     * The connection is closed after this long without any data. It is longer than
     * {@link PeerConnections#SILENCE_MILLIS}, which detects a lost node: this timeout only has to detect that this one
     * connection has failed.
     */
    static final int SILENCE_MILLIS = 4_000;

    /** Releasing memory wakes another thread, so delivered messages are released this many bytes at a time. */
    private static final int RELEASE_BYTES = 16 << 10;

    /** How long a message waits for a connection to be opened. */
    private static final long MAX_WAIT_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** The memory of a waiting message beyond its encoded size. */
    private static final int OVERHEAD_BYTES = 256;

    private record Queued(DataMessage message, boolean isOffered, long sinceNanos) {
        long bytes() {
            return (long) message.getSerializedSize() + OVERHEAD_BYTES;
        }
    }

    final RoundEventLoop loop;
    private final NodeId node;
    private final Channel channel;
    private final Supplier<Optional<OutboundConnection>> address;
    private final IntSupplier peers;
    private final ChannelMemory memory;
    private final DataTransport.Listener listener;
    private final Runnable flush = this::flush;

    @GuardedBy("this")
    private final ArrayDeque<Queued> queue = new ArrayDeque<>();

    @GuardedBy("this")
    private long offeredBytes;

    private final SendQueues.Account sent;

    /** Null while there is no connection. Written under the lock. */
    private volatile @Nullable Wire wire;

    private volatile boolean isClosed;

    // Confined to the event loop.
    private Future<?> timer = CompletableFuture.completedFuture(null);
    private long dialAtNanos = System.nanoTime();
    private boolean isDialing;

    /**
     * @param address supplies the replication connection to the node, whose address is dialed. Empty if the other node
     *     is the one that dials
     */
    DataConnection(
            NodeId node,
            Channel channel,
            RoundEventLoop loop,
            Supplier<Optional<OutboundConnection>> address,
            IntSupplier peers,
            ChannelMemory memory,
            DataTransport.Listener listener) {
        this.node = node;
        this.channel = channel;
        this.address = address;
        this.peers = peers;
        this.memory = memory;
        this.sent = memory.sent.newAccount();
        this.listener = listener;
        this.loop = loop;
        retryNow();
    }

    /** See {@link DataTransport#offer}. */
    boolean offer(DataMessage message) {
        var next = new Queued(message, true, System.nanoTime());
        synchronized (this) {
            // Each connection may always queue a small amount. Otherwise one node that does not read could use up the
            // shared limit, and block the messages to all other nodes.
            if (offeredBytes >= DataConnections.MAX_SMALL_BYTES && !memory.acceptsOffers()) {
                return false;
            }
            add(next);
        }
        flushSoon();
        return true;
    }

    /** See {@link DataTransport#send}. */
    void send(DataMessage message) {
        var next = new Queued(message, false, System.nanoTime());
        boolean isOverflowing;
        synchronized (this) {
            // Check only what is already queued, not the new message. A node that keeps up has an almost empty queue,
            // so it never loses its connection because slow nodes have used up the shared limit.
            isOverflowing = !sent.admits(0);
            add(next);
        }
        if (isOverflowing) {
            log.warn("Node {} does not receive its data fast enough, so the requests to and from it fail", node);
            reset();
        }
        flushSoon();
    }

    @GuardedBy("this")
    private void add(Queued next) {
        queue.add(next);
        count(next, next.bytes());
    }

    @GuardedBy("this")
    private void count(Queued queued, long deltaBytes) {
        if (queued.isOffered()) {
            offeredBytes += deltaBytes;
            memory.addOffered(deltaBytes);
        } else {
            sent.add(deltaBytes);
        }
    }

    /** Flushes at the end of the current {@link Round}, so that the round's messages are written together. */
    private void flushSoon() {
        if (isClosed) {
            reset();
        } else {
            Round.atEnd(flush);
        }
    }

    private void flush() {
        var current = wire;
        if (current != null && channel == Channel.REQUESTS) {
            current.socket.flush();
        } else if (current != null) {
            current.socket.flushSoon();
        }
    }

    // ---- opening and losing the connection ----------------------------------------------------------------------

    /** Takes a connection that the other node has opened. Call it on the socket's event loop. */
    void accept(PeerSocket socket) {
        socket.moveTo(loop, () -> {
            socket.passTo(new Wire(socket), SILENCE_MILLIS);
            socket.send(PeerFrames.MAGIC);
        });
    }

    void retryNow() {
        if (wire == null) {
            loop.execute(this::tick);
        }
    }

    /** Keeps the connection alive, or tries to open one. */
    private void tick() {
        timer.cancel(false);
        if (isClosed) {
            reset();
            return;
        }
        var current = wire;
        timer = loop.schedule(this::tick, current != null ? KEEP_ALIVE_NANOS : RETRY_NANOS / 2, TimeUnit.NANOSECONDS);
        if (current != null) {
            current.keepAlive();
        } else if (!isDialing && hasWaitedTooLong()) {
            drop(null);
        } else if (!isDialing && System.nanoTime() - dialAtNanos >= 0) {
            address.get().ifPresent(this::dial);
        }
    }

    private synchronized boolean hasWaitedTooLong() {
        return !queue.isEmpty() && System.nanoTime() - queue.peek().sinceNanos() > MAX_WAIT_NANOS;
    }

    private void dial(OutboundConnection replication) {
        isDialing = true;
        if (replication.dialData(channel, loop, this::dialed, this::dialFailed)) {
            dialAtNanos = System.nanoTime() + RETRY_NANOS;
        } else {
            isDialing = false;
        }
    }

    private void dialed(PeerSocket socket) {
        isDialing = false;
        var opened = new Wire(socket);
        socket.passTo(opened, SILENCE_MILLIS);
        opened.attach();
    }

    private void dialFailed(Throwable why) {
        isDialing = false;
        log.debug("The {} connection to node {} cannot be opened: {}", channel, node, why.toString());
    }

    /** Ends the current connection, and drops the messages that wait. */
    void reset() {
        while (!drop(wire)) {
            Thread.onSpinWait();
        }
    }

    /**
     * Closes the connection, drops the queued messages, and tells the listener.
     *
     * @param expected the connection to close, or null to drop the messages that wait while there is no connection
     * @return false if {@code expected} is not the current connection; nothing is done then
     */
    private boolean drop(@Nullable Wire expected) {
        synchronized (this) {
            if (wire != expected) {
                return false;
            } else if (wire == null && queue.isEmpty()) {
                return true;
            }
            wire = null;
            queue.forEach(queued -> count(queued, -queued.bytes()));
            queue.clear();
        }
        if (expected != null) {
            loop.execute(expected.socket::close);
        }
        retryNow();
        listener.connectionLost(node);
        return true;
    }

    void close() {
        isClosed = true;
        reset();
    }

    /**
     * The next message to write; null if there is none, or if {@code to} is not the current connection. A message stays
     * in the queue, and counts against the memory limits, until the socket asks for the next one.
     */
    private synchronized @Nullable Queued advance(Wire to) {
        if (wire != to) {
            return null;
        }
        if (to.isWriting) {
            var done = queue.remove();
            count(done, -done.bytes());
        }
        to.isWriting = !queue.isEmpty();
        return queue.peek();
    }

    /** One socket of this connection. Confined to the event loop. */
    private final class Wire implements PeerSocket.Owner {
        private final PeerSocket socket;
        private final Runnable resume;
        private boolean wasAttached;
        private boolean isKeepAliveDue;
        /** Whether the socket has taken the first message of the queue. */
        private boolean isWriting;
        /** The memory that is charged for the message that is being read. */
        private long readingBytes;
        /** The memory that is still charged for delivered messages. */
        private long deliveredBytes;

        Wire(PeerSocket socket) {
            this.socket = socket;
            resume = () -> loop.execute(socket::decode);
        }

        /** Makes this socket the current one. */
        void attach() {
            Optional.ofNullable(wire).ifPresent(DataConnection.this::drop);
            synchronized (DataConnection.this) {
                wire = this;
            }
            wasAttached = true;
            tick();
        }

        void keepAlive() {
            isKeepAliveDue = true;
            socket.flushSoon();
            release();
        }

        @Override
        public ByteString nextFrame() throws IOException {
            if (isKeepAliveDue) {
                isKeepAliveDue = false;
                return PeerFrames.keepAlive(peers.getAsInt());
            }
            var next = advance(this);
            return next == null ? ByteString.EMPTY : PeerFrames.data(next.message());
        }

        @Override
        public boolean admit(Type type, int length) throws ProtocolException {
            if (type != Type.DATA || !wasAttached) {
                PeerFrames.checkType(type, Type.PADDING);
                PeerFrames.checkLength(type, length, type.maxBytes);
                return true;
            }
            PeerFrames.checkLength(type, length, memory.maxMessageBytes());
            long charge = memory.chargeFor(length);
            if (!memory.tryAcquire(charge, resume)) {
                release();
                return false;
            }
            readingBytes = charge;
            return true;
        }

        @Override
        public void receive(Type type) throws IOException {
            if (!wasAttached) {
                // After this process was paused, the accept backlog has connections that the other node has since
                // abandoned. They close before their first frame, and must not replace the current connection.
                attach();
            } else if (type == Type.DATA && wire == this) {
                listener.receive(node, DataMessage.parseFrom(socket.takeBody()));
            }
            deliveredBytes += readingBytes;
            readingBytes = 0;
            if (deliveredBytes >= RELEASE_BYTES) {
                release();
            }
        }

        /** Releases the delivered messages, after the tasks that their listeners have given to this loop. */
        private void release() {
            long bytes = deliveredBytes;
            deliveredBytes = 0;
            if (bytes > 0) {
                loop.executeInRound(() -> memory.release(bytes));
            }
        }

        @Override
        public void closed(Throwable why) {
            memory.stopWaiting(resume);
            deliveredBytes += readingBytes;
            readingBytes = 0;
            release();
            if (why instanceof IOException && !(why instanceof ProtocolException) || wire != this) {
                log.debug("The {} connection to node {} has ended: {}", channel, node, why.toString());
            } else {
                log.warn("The {} connection to node {} is closed, and its requests fail", channel, node, why);
            }
            drop(this);
        }
    }
}
