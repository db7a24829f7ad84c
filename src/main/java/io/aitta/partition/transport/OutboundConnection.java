package io.aitta.partition.transport;

import static java.util.Objects.requireNonNull;
import static java.util.concurrent.TimeUnit.NANOSECONDS;

import com.google.protobuf.ByteString;
import io.aitta.common.Exceptions;
import io.aitta.common.NodeId;
import io.aitta.common.netty.RoundEventLoop;
import io.aitta.common.round.Round;
import io.aitta.partition.transport.PeerFrames.Type;
import io.aitta.platform.health.HealthMonitor;
import io.aitta.platform.health.Heartbeat;
import io.aitta.proto.record.v1.PeerGreeting;
import io.aitta.proto.record.v1.PeerGreeting.Channel;
import java.net.ConnectException;
import java.net.InetSocketAddress;
import java.net.UnknownHostException;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.IntSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The connection on which heartbeats and Raft's messages are sent to one node. It is reopened until it is closed.
 * Thread-safe; no method blocks.
 */
final class OutboundConnection implements PeerSocket.Owner {
    private static final Logger log = LoggerFactory.getLogger(OutboundConnection.class);

    static final long HEARTBEAT_NANOS = TimeUnit.MILLISECONDS.toNanos(300);
    static final long RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(200);

    /** A peer rejects a new member's connections until it learns of the member, so do not warn right away. */
    private static final long WARN_AFTER_NANOS = TimeUnit.SECONDS.toNanos(5);

    /** What the connections to all nodes share. */
    record Dialer(
            PeerSockets sockets,
            HealthMonitor health,
            SendQueues queues,
            BiFunction<NodeId, Channel, PeerGreeting> greetings,
            IntSupplier peers) {}

    /** @param sinceNanos when the other node accepted the greeting */
    private record Open(PeerSocket socket, InetSocketAddress address, long sinceNanos) {}

    final String host;
    final int port;
    private final NodeId node;
    private final Dialer dialer;
    private final RoundEventLoop loop;
    private final Queue<MessageBatch> queue = new ConcurrentLinkedQueue<>();
    private final SendQueues.Account memory;
    private final Runnable flush = this::flush;
    /** Null while there is no connection. */
    private volatile @Nullable Open open;

    private volatile boolean isHeartbeatDue;
    private volatile boolean isClosed;
    private volatile boolean isOverflowing;

    // Confined to the event loop.
    /** Sends the heartbeats while the connection is open, and otherwise ends the reconnect backoff. */
    private Future<?> timer = CompletableFuture.completedFuture(null);

    /** The last heartbeat on the open connection. TCP keeps the order, so the receiver has it before the next one. */
    private @Nullable Heartbeat lastHeartbeat;

    private long lastWorkedNanos = System.nanoTime();
    private boolean hasWarned;

    OutboundConnection(NodeId node, String host, int port, Dialer dialer) {
        this.node = node;
        this.host = host;
        this.port = port;
        this.dialer = dialer;
        memory = dialer.queues().newAccount();
        loop = dialer.sockets().outboundLoop;
        loop.execute(this::resolve);
    }

    void send(MessageBatch batch) {
        long bytes = batch.size();
        if (memory.admits(bytes)) {
            memory.add(bytes);
            queue.add(batch);
            Round.atEnd(flush);
        } else if (!isOverflowing) {
            isOverflowing = true;
            log.warn(
                    "{} KiB of messages wait for node {}. More are dropped until it receives them; replicas resend what is"
                            + " still needed",
                    memory.bytes() >> 10,
                    node);
        }
    }

    /** Sends a heartbeat ahead of the queued messages. */
    void sendHeartbeat() {
        isHeartbeatDue = true;
        var current = open;
        if (current != null) {
            current.socket().flushSoon();
        }
    }

    /** The calling thread writes small batches itself. Encoding a large one would delay that thread's other replicas. */
    private void flush() {
        var current = open;
        if (current != null && memory.bytes() <= PeerSocket.CHUNK_BYTES) {
            current.socket().flush();
        } else if (current != null) {
            current.socket().flushSoon();
        }
    }

    @Override
    public ByteString nextFrame() {
        if (isHeartbeatDue) {
            isHeartbeatDue = false;
            var previous = lastHeartbeat;
            lastHeartbeat = dialer.health().heartbeatFor(node);
            return PeerFrames.heartbeat(lastHeartbeat, previous, dialer.peers().getAsInt());
        }
        var batch = queue.poll();
        if (batch == null) {
            isOverflowing = false;
            return ByteString.EMPTY;
        }
        memory.add(-batch.size());
        return PeerFrames.frame(Type.BATCH, PeerCodec.encode(batch));
    }

    /**
     * Reopens the connection, unless it is younger than {@code ageMillis}. A write has no timeout of its own: TCP would
     * try for about 15 minutes.
     */
    void reopenIfOlderThan(long ageMillis) {
        var current = open;
        if (current != null && System.nanoTime() - current.sinceNanos() >= TimeUnit.MILLISECONDS.toNanos(ageMillis)) {
            loop.execute(current.socket()::close);
        }
    }

    /** Skips the rest of the reconnect backoff. */
    void retryNow() {
        loop.execute(() -> {
            if (open == null && timer.cancel(false)) {
                resolve();
            }
        });
    }

    void close() {
        isClosed = true;
        memory.close();
        loop.execute(() -> reopenIfOlderThan(0));
    }

    /** Like {@link PeerSockets#dial}, to the address of this connection. Returns false instead, unless this one is open. */
    boolean dialData(Channel channel, RoundEventLoop on, Consumer<PeerSocket> opened, Consumer<Throwable> failed) {
        var current = open;
        if (current != null) {
            dialer.sockets().dial(on, current.address(), dialer.greetings().apply(node, channel), opened, failed);
        }
        return current != null;
    }

    private void resolve() {
        dialer.sockets()
                .resolve(host, port)
                .whenComplete((address, why) -> loop.execute(why == null ? () -> dial(address) : () -> failed(why)));
    }

    private void dial(InetSocketAddress address) {
        if (address.isUnresolved()) {
            failed(new UnknownHostException("the host name is unknown"));
        } else if (!isClosed) {
            var greeting = dialer.greetings().apply(node, Channel.REPLICATION);
            dialer.sockets().dial(loop, address, greeting, socket -> attach(socket, address), this::failed);
        }
    }

    private void attach(PeerSocket socket, InetSocketAddress address) {
        if (isClosed) {
            socket.close();
            return;
        }
        lastHeartbeat = null;
        socket.passTo(this, 0);
        open = new Open(socket, address, System.nanoTime());
        sendHeartbeat();
        timer = loop.scheduleWithFixedDelay(this::sendHeartbeat, HEARTBEAT_NANOS, HEARTBEAT_NANOS, NANOSECONDS);
        dialer.health().dialed(node, false);
        if (hasWarned) {
            hasWarned = false;
            log.info("The replicas on node {} can be reached again", node);
        }
    }

    /** Reconnects at once and without a name lookup, so that a reset causes no election. But never in a tight loop. */
    @Override
    public void closed(Throwable why) {
        var lost = requireNonNull(open);
        open = null;
        lastWorkedNanos = System.nanoTime();
        timer.cancel(false);
        timer = loop.schedule(
                () -> dial(lost.address()), lost.sinceNanos() + RETRY_NANOS - lastWorkedNanos, NANOSECONDS);
    }

    private void failed(Throwable why) {
        if (isClosed) {
            return;
        }
        // A proxy in front of a dead node accepts the connection and then closes it. But so does a slow process that is
        // joining, and does not know this node yet.
        boolean isRefused = why instanceof PeerSockets.GreetingRejected
                ? dialer.health().hasEverHeard(node)
                : why instanceof ConnectException;
        dialer.health().dialed(node, isRefused);
        if (!hasWarned && System.nanoTime() - lastWorkedNanos >= WARN_AFTER_NANOS) {
            hasWarned = true;
            log.warn(
                    "The replicas on node {} cannot be reached at {}:{}: {}. Trying again until it works",
                    node,
                    host,
                    port,
                    Exceptions.messageOf(why));
        }
        for (int i = queue.size(); i > 0; i--) {
            memory.add(-queue.remove().size());
        }
        timer = loop.schedule(this::resolve, RETRY_NANOS, NANOSECONDS);
    }
}
