package io.aitta.partition.transport;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.CodedOutputStream;
import io.aitta.common.NodeId;
import io.aitta.common.round.Round;
import io.aitta.partition.transport.PeerFrames.Type;
import io.aitta.proto.record.v1.DataMessage;
import io.aitta.proto.record.v1.PeerGreeting.Channel;
import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.net.ProtocolException;
import java.net.Socket;
import java.util.ArrayDeque;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One kind of data connection to one node, with a thread that writes and one that reads. A message of any size is
 * streamed in chunks of the socket's buffer, after its length.
 *
 * <p>Both nodes send on the same socket, so both notice when it is closed or falls silent. The queued messages are then
 * dropped, the listener is told, and the connection is opened again. Nothing from the old socket is delivered after
 * something from the new one.
 *
 * <p>Thread-safe; only {@link #serve} blocks.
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

    private static final long RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(200);

    /** How long a message waits for a connection to be opened. */
    private static final long MAX_WAIT_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** The memory of a waiting message beyond its encoded size. */
    private static final int OVERHEAD_BYTES = 256;

    private record Queued(DataMessage message, boolean isOffered, long sinceNanos) {
        long bytes() {
            return (long) message.getSerializedSize() + OVERHEAD_BYTES;
        }
    }

    /**
     * An open socket with its streams.
     *
     * @param plain the TCP socket beneath TLS. The connection is closed through it, because closing the TLS socket
     *     would block while the writer thread is in a write
     */
    private record Wire(Socket plain, DataInputStream in, DataOutputStream out) {
        static Wire of(Socket plain, Socket secured) throws IOException {
            plain.setSoTimeout(SILENCE_MILLIS);
            return new Wire(
                    plain,
                    new DataInputStream(
                            new BufferedInputStream(secured.getInputStream(), PeerConnections.BUFFER_BYTES)),
                    new DataOutputStream(
                            new BufferedOutputStream(secured.getOutputStream(), PeerConnections.BUFFER_BYTES)));
        }
    }

    private final NodeId node;
    private final Channel channel;
    private final Supplier<Optional<OutboundConnection>> address;
    private final ChannelMemory memory;
    private final DataTransport.Listener listener;
    private final Thread writer;
    private final Runnable wake = this::wake;
    /** Held while a message is delivered, so that the readers of an old and a new socket never deliver at once. */
    private final Object delivery = new Object();

    @GuardedBy("this")
    private final ArrayDeque<Queued> queue = new ArrayDeque<>();

    @GuardedBy("this")
    private long offeredBytes;

    private final SendQueues.Account sent;

    /** Null while there is no connection. Written under the lock. */
    private volatile @Nullable Wire wire;

    private volatile boolean isClosed;

    /**
     * @param address supplies the replication connection to the node, whose address is dialed. Empty if the other node
     *     is the one that dials, or cannot be reached now
     */
    DataConnection(
            NodeId node,
            Channel channel,
            Supplier<Optional<OutboundConnection>> address,
            ChannelMemory memory,
            DataTransport.Listener listener) {
        this.node = node;
        this.channel = channel;
        this.address = address;
        this.memory = memory;
        this.sent = memory.sent.newAccount();
        this.listener = listener;
        writer = new Thread(this::run, "aitta-data-out-" + node);
        writer.setDaemon(true);
        writer.start();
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

    /** Wakes the writer at the end of the current {@link Round}, so that the round's messages are written together. */
    private void flushSoon() {
        if (isClosed) {
            reset();
        } else {
            Round.atEnd(wake);
        }
    }

    void wake() {
        LockSupport.unpark(writer);
    }

    // ---- opening and losing the connection ----------------------------------------------------------------------

    /** Reads from a connection that the other node has opened, until it ends. */
    void serve(Socket plain, Socket secured) throws IOException {
        var opened = Wire.of(plain, secured);
        // After this process was paused, the accept backlog has connections that the other node has since abandoned.
        // They must not replace the current connection, so wait for a first frame.
        PeerFrames.read(opened.in(), Type.PADDING);
        attach(opened);
        read(opened);
    }

    private void dial(OutboundConnection replication) {
        var plain = new Socket();
        Wire opened = null;
        try {
            opened = Wire.of(plain, replication.open(plain, channel));
            attach(opened);
            var reading = opened;
            PeerConnections.start("aitta-data-in-" + node, () -> read(reading));
        } catch (IOException | RuntimeException | Error e) {
            if (e instanceof IOException) {
                log.debug("The {} connection to node {} cannot be opened: {}", channel, node, e.toString());
            } else {
                log.warn("The {} connection to node {} cannot be opened", channel, node, e);
            }
            PeerConnections.close(plain);
            lose(opened);
        }
    }

    private void attach(Wire opened) {
        while (!tryAttach(opened)) {
            lose(wire);
        }
        if (isClosed) {
            lose(opened);
        }
        wake();
    }

    private synchronized boolean tryAttach(Wire opened) {
        if (wire != null) {
            return false;
        }
        wire = opened;
        return true;
    }

    /** Closes the given connection, unless it is null or is no longer the current one. */
    private void lose(@Nullable Wire lost) {
        if (lost != null) {
            drop(lost);
        }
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
            PeerConnections.close(expected.plain());
        }
        wake();
        listener.connectionLost(node);
        return true;
    }

    void close() {
        isClosed = true;
        reset();
        wake();
    }

    // ---- writing ------------------------------------------------------------------------------------------------

    private void run() {
        long dialAtNanos = System.nanoTime();
        while (!isClosed) {
            var current = wire;
            if (current != null) {
                write(current);
                continue;
            }
            var replication =
                    System.nanoTime() - dialAtNanos >= 0 ? address.get() : Optional.<OutboundConnection>empty();
            if (replication.isPresent()) {
                dialAtNanos = System.nanoTime() + RETRY_NANOS;
                dial(replication.get());
            } else {
                LockSupport.parkNanos(RETRY_NANOS / 2);
            }
            if (wire == null && hasWaitedTooLong()) {
                drop(null);
            }
        }
    }

    private synchronized boolean hasWaitedTooLong() {
        return !queue.isEmpty() && System.nanoTime() - queue.peek().sinceNanos() > MAX_WAIT_NANOS;
    }

    private void write(Wire to) {
        try {
            var out = to.out();
            var encoder = CodedOutputStream.newInstance(out, PeerConnections.BUFFER_BYTES);
            PeerFrames.pad(out, PeerFrames.HEARTBEAT_PADDING);
            long keepAliveAtNanos = System.nanoTime() + KEEP_ALIVE_NANOS;
            while (wire == to) {
                var next = peek(to);
                if (next != null) {
                    PeerFrames.begin(out, Type.DATA, next.message().getSerializedSize());
                    next.message().writeTo(encoder);
                    encoder.flush();
                    written(to);
                } else if (System.nanoTime() - keepAliveAtNanos >= 0) {
                    PeerFrames.pad(out, PeerFrames.HEARTBEAT_PADDING);
                    keepAliveAtNanos = System.nanoTime() + KEEP_ALIVE_NANOS;
                } else {
                    out.flush();
                    // With TLS, flushing may have consumed the permit of a wake-up.
                    if (peek(to) == null) {
                        LockSupport.parkNanos(keepAliveAtNanos - System.nanoTime());
                    }
                }
            }
        } catch (IOException | RuntimeException | Error e) {
            // Catch everything, because this thread is never restarted.
            failed(to, e);
        }
    }

    /**
     * The next message to write; null if there is none, or if {@code to} is no longer the current connection. A message
     * stays in the queue, and counts against the memory limits, until it has been written.
     */
    private synchronized @Nullable Queued peek(Wire to) {
        return wire == to ? queue.peek() : null;
    }

    private synchronized void written(Wire to) {
        if (wire == to) {
            var done = queue.remove();
            count(done, -done.bytes());
        }
    }

    // ---- reading ------------------------------------------------------------------------------------------------

    private void read(Wire from) {
        try {
            while (wire == from) {
                var type = PeerFrames.readType(from.in());
                if (type == Type.DATA) {
                    receive(from, PeerFrames.readLength(from.in(), type, memory.maxMessageBytes()));
                } else if (type == Type.PADDING) {
                    PeerFrames.readBody(from.in(), type);
                } else {
                    throw new ProtocolException("it has sent a frame of type " + type);
                }
            }
        } catch (IOException | InterruptedException | RuntimeException | Error e) {
            failed(from, e);
        }
    }

    private void receive(Wire from, int length) throws IOException, InterruptedException {
        while (!memory.tryAcquire(length, SILENCE_MILLIS)) {
            if (wire != from) {
                return;
            }
        }
        DataMessage message;
        try {
            message = decode(from.in(), length);
        } catch (IOException | RuntimeException | Error e) {
            memory.release(length);
            throw e;
        }
        Round.run(() -> {
            try {
                deliver(from, message);
            } finally {
                memory.release(length);
            }
        });
    }

    private static DataMessage decode(DataInputStream in, int length) throws IOException {
        byte[] body = new byte[length];
        in.readFully(body);
        return DataMessage.parseFrom(body);
    }

    private void deliver(Wire from, DataMessage message) {
        synchronized (delivery) {
            if (wire == from) {
                listener.receive(node, message);
            }
        }
    }

    private void failed(Wire lost, Throwable why) {
        if (why instanceof IOException && !(why instanceof ProtocolException) || wire != lost) {
            log.debug("The {} connection to node {} has ended: {}", channel, node, why.toString());
        } else {
            log.warn("The {} connection to node {} is closed, and its requests fail", channel, node, why);
        }
        lose(lost);
    }
}
