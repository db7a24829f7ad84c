package io.aitta.partition.transport;

import static java.util.Objects.requireNonNull;

import io.aitta.common.Exceptions;
import io.aitta.common.NodeId;
import io.aitta.health.HealthMonitor;
import io.aitta.partition.transport.PeerFrames.Type;
import io.aitta.proto.record.v1.PeerGreeting;
import io.aitta.proto.record.v1.PeerGreeting.Channel;
import io.aitta.security.NodeTls;
import java.io.BufferedOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ProtocolException;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.util.Optional;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import java.util.function.IntSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The connection to one node, with the thread that opens it, reopens it and writes to it. Thread-safe; no method
 * blocks.
 */
final class OutboundConnection {
    private static final Logger log = LoggerFactory.getLogger(OutboundConnection.class);

    static final long HEARTBEAT_NANOS = TimeUnit.MILLISECONDS.toNanos(300);
    private static final int CONNECT_TIMEOUT_MILLIS = 1_000;
    private static final long RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(200);

    /** A peer rejects a new member's connections until it learns of the member, so do not warn right away. */
    private static final long WARN_AFTER_NANOS = TimeUnit.SECONDS.toNanos(5);

    /** @param batch null in {@link #HEARTBEAT}, the marker that makes the thread send a heartbeat at once */
    private record Queued(@Nullable MessageBatch batch, long bytes) {}

    private static final Queued HEARTBEAT = new Queued(null, 0);

    /**
     * What is needed to open a connection to any node.
     *
     * @param source the local address to connect from; null means any
     */
    record Dialer(
            @Nullable InetSocketAddress source,
            Optional<NodeTls> tls,
            HealthMonitor health,
            IntSupplier clusterVersion) {}

    final String host;
    final int port;
    private final NodeId node;
    private final PeerGreeting greeting;
    private final Dialer dialer;
    private final LinkedBlockingQueue<Queued> queue = new LinkedBlockingQueue<>();
    private final SendQueues.Account memory;
    private final AtomicBoolean isHeartbeatQueued = new AtomicBoolean();
    private final Thread thread;
    private volatile @Nullable Socket socket;
    private volatile boolean isClosed;
    private volatile boolean isOverflowing;
    /** When the other node accepted the greeting; null while there is no connection. */
    private volatile @Nullable Long openSinceNanos;

    // Used only by the thread.
    private long lastWorkedNanos = System.nanoTime();
    private boolean hasWarned;

    OutboundConnection(NodeId node, String host, int port, PeerGreeting greeting, Dialer dialer, SendQueues queues) {
        this.memory = queues.newAccount();
        this.node = node;
        this.host = host;
        this.port = port;
        this.greeting = greeting;
        this.dialer = dialer;
        thread = new Thread(this::run, "aitta-peer-" + node);
        thread.setDaemon(true);
        thread.start();
    }

    void send(MessageBatch batch) {
        var next = new Queued(batch, batch.size());
        if (memory.admits(next.bytes())) {
            memory.add(next.bytes());
            queue.add(next);
        } else if (!isOverflowing) {
            isOverflowing = true;
            log.warn(
                    "{} KiB of messages wait for node {}. More are dropped until it receives them; replicas resend what is"
                            + " still needed",
                    memory.bytes() >> 10,
                    node);
        }
    }

    /** Sends a heartbeat before it is due, because its content has changed. */
    void sendHeartbeat() {
        if (isHeartbeatQueued.compareAndSet(false, true)) {
            queue.add(HEARTBEAT);
        }
    }

    /**
     * Reopens the connection, unless it is younger than {@code ageMillis}. A blocked write has no timeout of its own:
     * TCP would try for about 15 minutes.
     */
    void reopenIfOlderThan(long ageMillis) {
        var current = socket;
        Long since = openSinceNanos;
        if (current != null && since != null && System.nanoTime() - since >= TimeUnit.MILLISECONDS.toNanos(ageMillis)) {
            // Close the underlying socket, because closing a TLS socket would block on the writer thread.
            PeerConnections.close(current);
            sendHeartbeat();
        }
    }

    /** Skips the rest of the reconnect backoff. */
    void retryNow() {
        LockSupport.unpark(thread);
    }

    void close() {
        isClosed = true;
        memory.close();
        if (socket != null) {
            PeerConnections.close(socket);
        }
        thread.interrupt();
    }

    private void run() {
        while (!isClosed) {
            try (var plain = new Socket()) {
                socket = plain;
                var out = open(plain, Channel.REPLICATION).getOutputStream();
                opened();
                sendAll(new DataOutputStream(new BufferedOutputStream(out, PeerConnections.BUFFER_BYTES)));
            } catch (InterruptedException closed) {
                return;
            } catch (Throwable e) {
                // Catch everything, because this thread is never restarted.
                failed(e);
            }
        }
    }

    /** Connects a socket to the node and greets it. Returns the socket to use. Unlike the other methods, this one blocks. */
    Socket open(Socket plain, Channel channel) throws IOException {
        plain.setTcpNoDelay(true);
        plain.setSoTimeout(PeerConnections.SILENCE_MILLIS);
        plain.bind(dialer.source());
        plain.connect(new InetSocketAddress(InetAddress.getByName(host), port), CONNECT_TIMEOUT_MILLIS);
        if (plain.getLocalSocketAddress().equals(plain.getRemoteSocketAddress())) {
            // A TCP socket can connect to itself if nothing is listening on the port.
            throw new ConnectException("the node connected to itself");
        }
        var secured = dialer.tls().isPresent() ? dialer.tls().get().opened(plain, host) : plain;
        var out =
                new DataOutputStream(new BufferedOutputStream(secured.getOutputStream(), PeerConnections.BUFFER_BYTES));
        out.writeInt(PeerFrames.MAGIC);
        PeerFrames.write(
                out,
                Type.GREETING,
                greeting.toBuilder()
                        .setChannel(channel)
                        .setClusterVersion(dialer.clusterVersion().getAsInt())
                        .build()
                        .toByteArray());
        PeerFrames.pad(out, PeerFrames.GREETING_PADDING);
        out.flush();
        if (new DataInputStream(secured.getInputStream()).readInt() != PeerFrames.MAGIC) {
            throw new ProtocolException("the server at this address is not an Aitta node");
        }
        return secured;
    }

    boolean isOpen() {
        return openSinceNanos != null;
    }

    private void sendAll(DataOutputStream out) throws IOException, InterruptedException {
        long heartbeatAt = System.nanoTime();
        while (true) {
            if (System.nanoTime() - heartbeatAt >= 0) {
                PeerFrames.writeHeartbeat(out, PeerCodec.encode(dialer.health().heartbeatFor(node)));
                out.flush();
                heartbeatAt = System.nanoTime() + HEARTBEAT_NANOS;
            } else if (queue.isEmpty()) {
                out.flush();
                isOverflowing = false;
            }
            var next = dequeued(queue.poll(heartbeatAt - System.nanoTime(), TimeUnit.NANOSECONDS));
            if (next == HEARTBEAT) {
                heartbeatAt = System.nanoTime();
            } else if (next != null) {
                PeerFrames.write(out, Type.BATCH, PeerCodec.encode(requireNonNull(next.batch())));
            }
        }
    }

    private @Nullable Queued dequeued(@Nullable Queued next) {
        if (next == HEARTBEAT) {
            isHeartbeatQueued.set(false);
        } else if (next != null) {
            memory.add(-next.bytes());
        }
        return next;
    }

    private void opened() {
        openSinceNanos = System.nanoTime();
        dialer.health().dialed(node, false);
        if (hasWarned) {
            hasWarned = false;
            log.info("The replicas on node {} can be reached again", node);
        }
    }

    private void failed(Throwable why) {
        Long since = openSinceNanos;
        openSinceNanos = null;
        if (isClosed) {
            return;
        }
        long now = System.nanoTime();
        if (since != null) {
            lastWorkedNanos = now;
            // Reconnect at once, so that a reset connection causes no election. But never in a tight loop.
            LockSupport.parkNanos(since + RETRY_NANOS - now);
            return;
        }
        // A proxy in front of a dead node accepts the connection and then closes it, so that counts as refused too.
        boolean isRefused =
                why instanceof ConnectException || socket != null && socket.isConnected() && !isTimeout(why);
        dialer.health().dialed(node, isRefused);
        if (!hasWarned && now - lastWorkedNanos >= WARN_AFTER_NANOS) {
            hasWarned = true;
            log.warn(
                    "The replicas on node {} cannot be reached at {}:{}: {}. Trying again until it works",
                    node,
                    host,
                    port,
                    Exceptions.messageOf(why));
        }
        for (int i = queue.size(); i > 0; i--) {
            dequeued(queue.poll());
        }
        LockSupport.parkNanos(RETRY_NANOS);
    }

    /** Also checks the cause, because TLS wraps a timeout during its handshake in another exception. */
    private static boolean isTimeout(Throwable why) {
        return why instanceof SocketTimeoutException || why.getCause() instanceof SocketTimeoutException;
    }
}
