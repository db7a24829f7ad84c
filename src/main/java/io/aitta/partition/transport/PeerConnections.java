package io.aitta.partition.transport;

import com.google.common.primitives.Ints;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.HeapShare;
import io.aitta.common.NodeId;
import io.aitta.common.Release;
import io.aitta.health.HealthMonitor;
import io.aitta.health.Heartbeat;
import io.aitta.partition.transport.PeerFrames.Type;
import io.aitta.proto.record.v1.DataMessage;
import io.aitta.proto.record.v1.PeerGreeting;
import io.aitta.security.NodeTls;
import io.aitta.topology.Topology;
import java.io.BufferedInputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ProtocolException;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.function.Supplier;
import javax.net.ssl.SSLException;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Carries the replicas' messages between nodes: each node keeps one TCP connection to every other node and sends on it
 * ({@link PeerFrames}). A message crosses two threads on its way, one that writes and one that reads. With Pekko's
 * remoting it would cross about ten, which cost more than all the rest of a small write. A message may be lost if its
 * connection fails. Requests, responses, snapshots and broadcasts use the same port, but other connections ({@link #data}).
 *
 * <p>The connections do not depend on Pekko Cluster. A node's address is learned from its membership or from its
 * greeting, and is kept for as long as the topology has the node. Heartbeats and silence are reported to the
 * {@link HealthMonitor}.
 *
 * <p>Raft knows a peer only by its node id. So the Raft messages of a data directory that the topology has fenced
 * ({@link Topology#isFenced}) are dropped, and its node does not count as connected. A fenced node can still send
 * requests.
 *
 * <p>Memory is bounded by three connections for each known node, and {@value #MAX_UNAUTHENTICATED} that have not been
 * accepted yet.
 *
 * <p>Thread-safe. {@link #send} never blocks.
 */
public final class PeerConnections implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(PeerConnections.class);

    /**
     * A node is considered lost after this much silence. It is a socket timeout, so receiver pauses do not trigger it,
     * and it must be long enough to tolerate a one-second sender pause.
     */
    static final int SILENCE_MILLIS = 1_800;

    static final int BUFFER_BYTES = 64 << 10;

    /** A node is lost when its connection closes, and no new one is opened within this time. */
    private static final long RECONNECT_NANOS = TimeUnit.MILLISECONDS.toNanos(500);

    private static final long WARN_INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(10);
    private static final int MAX_UNAUTHENTICATED = 100;

    /**
     * @param host the host name by which other nodes reach this one
     * @param incarnation the id of this node's data directory
     * @param topology the newest topology that this node knows; must not block
     */
    public record Identity(String host, String incarnation, Supplier<Topology> topology) {}

    private record Inbound(long process, String incarnation, Socket socket) {}

    /**
     * Decodes the heartbeats of one connection. A heartbeat lists all nodes and nearly always equals the previous one,
     * so the last result is cached.
     */
    private static final class HeartbeatDecoder {
        private byte @Nullable [] lastBytes;
        private @Nullable Heartbeat last;

        Heartbeat decode(byte[] bytes) throws IOException {
            if (last == null || !Arrays.equals(bytes, lastBytes)) {
                last = PeerCodec.decodeHeartbeat(bytes);
                lastBytes = bytes;
            }
            return last;
        }
    }

    private final ServerSocket server;
    private final @Nullable InetSocketAddress source;
    private final Optional<NodeTls> tls;
    private final Map<NodeId, OutboundConnection> outbound = new ConcurrentHashMap<>();
    private final SendQueues sendQueues = new SendQueues(HeapShare.SEND_QUEUES.bytes());
    private final Map<NodeId, Inbound> inbound = new ConcurrentHashMap<>();
    private final Queue<Socket> unauthenticated = new ConcurrentLinkedQueue<>();
    /** For each node id, the process id of the cluster member whose address was dialed last. */
    @GuardedBy("this")
    private final Map<NodeId, Long> dialedMembers = new HashMap<>();

    // These three are set once, before any thread starts.
    @SuppressWarnings("NullAway.Init")
    private Identity identity;

    @SuppressWarnings("NullAway.Init")
    private HealthMonitor health;

    @SuppressWarnings("NullAway.Init")
    private Consumer<MessageBatch> receiver;

    private volatile @Nullable DataConnections data;
    private volatile Consumer<PeerGreeting> rejectionListener = greeting -> {};

    private volatile @Nullable Thread acceptor;
    private volatile boolean isClosed;
    private volatile long warnedAtNanos = System.nanoTime() - WARN_INTERVAL_NANOS;

    /**
     * Opens the port. Nothing is sent or received before {@link #start}.
     *
     * @param port 0: any free port
     * @param sourceHost the address from which connections to other nodes are opened; empty means any
     * @param tls empty: connections are not encrypted
     */
    public PeerConnections(String bindHost, int port, String sourceHost, Optional<NodeTls> tls) throws IOException {
        this.source = sourceHost.isEmpty() ? null : new InetSocketAddress(sourceHost, 0);
        this.tls = tls;
        server = new ServerSocket();
        try {
            server.setReuseAddress(true);
            // accept() returns at least once a second, so that nodes that have left the topology are forgotten.
            server.setSoTimeout(1_000);
            server.bind(new InetSocketAddress(InetAddress.getByName(bindHost), port));
        } catch (IOException e) {
            server.close();
            throw e;
        }
    }

    /** The port on which other nodes reach this one. */
    public int port() {
        return server.getLocalPort();
    }

    /**
     * These connections as the network of a node's replicas. Call it once, instead of {@link #data} and {@link #start}.
     *
     * @param consumers see {@link #data}
     */
    public PeerNetwork network(Identity identity, HealthMonitor health, Executor consumers) {
        var transport = data(health, consumers);
        return new PeerNetwork() {
            @Override
            public DataTransport data() {
                return transport;
            }

            @Override
            public void start(Consumer<MessageBatch> receiver) {
                PeerConnections.this.start(identity, health, receiver);
            }

            @Override
            public void send(NodeId to, MessageBatch batch) {
                PeerConnections.this.send(to, batch);
            }

            @Override
            public void holdBulkUntil(CompletableFuture<?> done) {
                PeerConnections.this.holdBulkUntil(done);
            }
        };
    }

    /**
     * Returns the transport for data. Call it once, before {@link #start}; without it, the node has no data connections.
     *
     * @param consumers runs the actors to which the listeners pass most messages
     */
    public DataTransport data(HealthMonitor health, Executor consumers) {
        return data(health, consumers, HeapShare.heapBytes());
    }

    DataTransport data(HealthMonitor health, Executor consumers, long heapBytes) {
        data = new DataConnections(
                health.self(), health.process(), node -> Optional.ofNullable(outbound.get(node)), consumers, heapBytes);
        return data;
    }

    /**
     * Sets the listener for greetings that this node rejects. If TLS is configured, their senders have passed its
     * handshake.
     *
     * @param listener called on several threads; must not block
     */
    public void onRejected(Consumer<PeerGreeting> listener) {
        rejectionListener = listener;
    }

    /** The heap used by the messages that are being received on the data connections, in bytes. */
    public long incomingBytes() {
        return Optional.ofNullable(data).map(DataConnections::incomingBytes).orElse(0L);
    }

    /** The heap that Raft's messages take while they wait to be sent, in bytes. */
    public long outgoingBytes() {
        return sendQueues.usedBytes();
    }

    private void withData(Consumer<DataConnections> action) {
        Optional.ofNullable(data).ifPresent(action);
    }

    /**
     * Starts opening and accepting connections. Call it once.
     *
     * @param receiver called with each message, on several threads; must not block
     */
    public void start(Identity identity, HealthMonitor health, Consumer<MessageBatch> receiver) {
        this.identity = identity;
        this.health = health;
        this.receiver = receiver;
        withData(all -> all.listen(new DataTransport.Listener() {
            @Override
            public void receive(NodeId from, DataMessage message) {
                if (message.hasRaft()) {
                    PeerConnections.this.receive(from, PeerCodec.decode(message.getRaft()));
                }
            }

            @Override
            public void connectionLost(NodeId node) {
                // Raft sends again what is not acknowledged.
            }
        }));
        health.subscribe(() -> {
            review();
            outbound.values().forEach(OutboundConnection::sendHeartbeat);
            withData(DataConnections::retryNow);
        });
        review();
        acceptor = start("aitta-peer-accept", this::accept);
    }

    /** Sends a message to a node, if its address is known. */
    public void send(NodeId node, MessageBatch batch) {
        var connection = outbound.get(node);
        if (connection != null && data != null && batch.isBulk()) {
            // On the replication connection, a large entry would delay the heartbeats and other partitions' entries.
            data.send(
                    node,
                    DataMessage.newBuilder().setRaft(PeerCodec.record(batch)).build());
        } else if (connection != null) {
            connection.send(batch);
        }
    }

    /** See {@link PeerNetwork#holdBulkUntil}. */
    void holdBulkUntil(CompletableFuture<?> done) {
        withData(all -> all.holdBulkUntil(done));
    }

    /** When this returns, the port is free. */
    @Override
    public void close() {
        synchronized (this) {
            isClosed = true;
            outbound.values().forEach(OutboundConnection::close);
            withData(all -> outbound.keySet().forEach(all::remove));
        }
        close(server);
        if (acceptor != null) {
            try {
                acceptor.join();
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }
        unauthenticated.forEach(PeerConnections::close);
        inbound.values().forEach(connection -> close(connection.socket()));
    }

    // ---- addresses ----------------------------------------------------------------------------------------------

    /**
     * Dials a member of the cluster that this node is waiting to join. The member may need this node to form the
     * majority that removes unreachable members, but cannot dial it if this node's port has changed.
     */
    public void introduceTo(NodeId member, String host, int port) {
        if (!member.equals(health.self()) && !inbound.containsKey(member)) {
            dial(member, host, port);
        }
    }

    /** Dials new members, and forgets nodes that are neither members nor in the topology. */
    @SuppressWarnings("ModifyCollectionInEnhancedForLoop") // outbound is a concurrent map.
    private synchronized void review() {
        for (var node : health.nodes()) {
            var member = health.memberOf(node).orElse(null);
            // Skip nodes with an inbound connection: the address in their greeting is newer than the one in the
            // membership.
            if (member != null && !node.equals(health.self()) && !inbound.containsKey(node)) {
                Long dialed = dialedMembers.put(node, member.process());
                if (dialed == null || dialed != member.process()) {
                    dial(node, member.host(), member.replicationPort());
                }
            }
        }
        var topology = identity.topology().get();
        for (var node : outbound.keySet()) {
            if (health.memberOf(node).isEmpty() && topology.node(node).isEmpty() && !inbound.containsKey(node)) {
                outbound.remove(node).close();
                withData(all -> all.remove(node));
                dialedMembers.remove(node);
                health.dialed(node, false);
            }
        }
    }

    private synchronized void dial(NodeId node, String host, int port) {
        var old = outbound.get(node);
        if (old != null && old.host.equals(host) && old.port == port) {
            old.retryNow();
        } else if (!isClosed) {
            if (old != null) {
                old.close();
            }
            var greeting = PeerGreeting.newBuilder()
                    .setFromNode(health.self().value())
                    .setToNode(node.value())
                    .setIncarnation(identity.incarnation())
                    .setProcess(health.process())
                    .setHost(identity.host())
                    .setPort(port())
                    .setRelease(Release.CURRENT.name())
                    .setMinClusterVersion(Release.CURRENT.minVersion())
                    .setMaxClusterVersion(Release.CURRENT.maxVersion())
                    .build();
            var dialer = new OutboundConnection.Dialer(source, tls, health, this::clusterVersion);
            outbound.put(node, new OutboundConnection(node, host, port, greeting, dialer, sendQueues));
            withData(all -> all.add(node));
        }
    }

    // ---- receiving ----------------------------------------------------------------------------------------------

    private void accept() {
        while (!isClosed) {
            try {
                admit(server.accept());
            } catch (SocketTimeoutException idle) {
                review();
            } catch (IOException | Error e) {
                // For example, the OS thread limit was reached.
                if (!isClosed) {
                    warn("A connection of another node cannot be accepted: " + e.getMessage());
                    LockSupport.parkNanos(RECONNECT_NANOS);
                }
            }
        }
    }

    private void admit(Socket socket) {
        unauthenticated.add(socket);
        if (unauthenticated.size() > MAX_UNAUTHENTICATED) {
            // Evict the oldest unauthenticated connection. A real node sends its greeting immediately.
            Optional.ofNullable(unauthenticated.poll()).ifPresent(PeerConnections::close);
        }
        start("aitta-peer-in", () -> serve(socket));
    }

    private void serve(Socket socket) {
        try (socket) {
            socket.setTcpNoDelay(true);
            socket.setSoTimeout(SILENCE_MILLIS);
            var secured = tls.isPresent() ? tls.get().accepted(socket) : socket;
            var greeting = readGreeting(new DataInputStream(secured.getInputStream()));
            if (!isAcceptable(greeting)) {
                rejectionListener.accept(greeting);
                return;
            }
            requireCommonVersion(greeting);
            if (greeting.getChannel() == PeerGreeting.Channel.REPLICATION) {
                secured.getOutputStream().write(Ints.toByteArray(PeerFrames.MAGIC));
                var in = new DataInputStream(new BufferedInputStream(secured.getInputStream(), BUFFER_BYTES));
                receive(greeting, socket, in);
            } else if (data != null) {
                unauthenticated.remove(socket);
                data.serve(greeting, socket, secured);
            }
        } catch (RuntimeException | ProtocolException | SSLException e) {
            warn("A connection from " + socket.getRemoteSocketAddress() + " to the replication port is closed: "
                    + e.getMessage());
        } catch (IOException e) {
            log.debug("A connection from {} was closed: {}", socket.getRemoteSocketAddress(), e.getMessage());
        } finally {
            unauthenticated.remove(socket);
        }
    }

    private static PeerGreeting readGreeting(DataInputStream in) throws IOException {
        if (in.readInt() != PeerFrames.MAGIC) {
            throw new ProtocolException("the other side is not an Aitta node");
        }
        var greeting = PeerGreeting.parseFrom(PeerFrames.read(in, Type.GREETING));
        PeerFrames.read(in, Type.PADDING);
        return greeting;
    }

    /**
     * A node is accepted if it is a member, or if the topology knows its data directory. Any other node may belong to
     * another cluster that has taken over an old address. While one process of a node is connected, no other process
     * with that node id is accepted.
     */
    private boolean isAcceptable(PeerGreeting greeting) {
        var node = new NodeId(greeting.getFromNode());
        var topology = identity.topology().get();
        boolean isRegistered = topology.node(node)
                .filter(known -> known.incarnation().equals(greeting.getIncarnation()))
                .filter(known -> !topology.isRemoved(known.incarnation()))
                .isPresent();
        var connected = inbound.get(node);
        return (isMember(node, greeting.getProcess()) || isRegistered)
                && greeting.getToNode().equals(health.self().value())
                && !node.equals(health.self())
                && (connected == null || connected.process() == greeting.getProcess());
    }

    private int clusterVersion() {
        return identity.topology().get().knownClusterVersion();
    }

    /** Nodes of different releases may be connected, if both support the highest cluster version that either knows. */
    private void requireCommonVersion(PeerGreeting greeting) throws ProtocolException {
        int version = Math.max(greeting.getClusterVersion(), clusterVersion());
        var theirs =
                new Release(greeting.getRelease(), greeting.getMinClusterVersion(), greeting.getMaxClusterVersion());
        if (version > 0 && !(theirs.supports(version) && Release.CURRENT.supports(version))) {
            throw new ProtocolException("the cluster version is " + version + ". Node " + greeting.getFromNode()
                    + " runs release " + theirs.name() + ", which supports " + theirs.versions()
                    + ", and this node runs "
                    + Release.CURRENT.name() + ", which supports " + Release.CURRENT.versions());
        }
    }

    private boolean isMember(NodeId node, long process) {
        return health.members().stream().anyMatch(member -> member.node().equals(node) && member.process() == process);
    }

    private boolean isFenced(NodeId node, Inbound connection) {
        return identity.topology().get().isFenced(node, connection.incarnation());
    }

    private void receive(PeerGreeting greeting, Socket socket, DataInputStream in) throws IOException {
        var node = new NodeId(greeting.getFromNode());
        // After this process was paused, the accept backlog has connections that their sender abandoned long ago. They
        // close before the first heartbeat, and must not replace the current connection.
        var heartbeats = new HeartbeatDecoder();
        var first = heartbeats.decode(PeerFrames.read(in, Type.HEARTBEAT));
        var connection = new Inbound(greeting.getProcess(), greeting.getIncarnation(), socket);
        var replaced = inbound.put(node, connection);
        boolean isSilent = false;
        try {
            unauthenticated.remove(socket);
            if (replaced != null) {
                close(replaced.socket());
            }
            dial(node, greeting.getHost(), greeting.getPort());
            heard(node, connection, first);
            while (!isClosed) {
                // The upgrade may have been finalized just after a downgraded node has connected.
                requireCommonVersion(greeting);
                receiveFrame(node, connection, in, heartbeats);
            }
        } catch (SocketTimeoutException silence) {
            isSilent = true;
        } finally {
            if (!isSilent && inbound.get(node) == connection) {
                health.connectionClosed(node);
            }
            close(socket);
            ended(node, connection, isSilent);
        }
    }

    private void receiveFrame(NodeId node, Inbound connection, DataInputStream in, HeartbeatDecoder heartbeats)
            throws IOException {
        var type = PeerFrames.readType(in);
        byte[] body = PeerFrames.readBody(in, type);
        if (type == Type.HEARTBEAT) {
            heard(node, connection, heartbeats.decode(body));
        } else if (type == Type.BATCH) {
            receive(node, PeerCodec.decode(body));
        }
    }

    private void receive(NodeId node, MessageBatch batch) {
        if (!batch.from().equals(node)) {
            throw new IllegalArgumentException("node " + node + " has sent a message of node " + batch.from());
        }
        var connection = inbound.get(node);
        if (connection != null && !isFenced(node, connection)) {
            receiver.accept(batch);
        }
    }

    @SuppressWarnings("SynchronizeOnNonFinalField") // health is set once, before any thread starts.
    private void heard(NodeId node, Inbound connection, Heartbeat heartbeat) {
        boolean isFenced = isFenced(node, connection);
        if (isFenced && !isMember(node, connection.process())) {
            // Close the connection of the fenced process, or it would keep the node's new process from connecting.
            close(connection.socket());
        }
        // Hold the monitor's lock, so that this heartbeat cannot be recorded after ended() has reported the node as
        // lost.
        synchronized (health) {
            if (inbound.get(node) == connection) {
                health.heard(node, connection.process(), isFenced ? heartbeat.withoutReplicas() : heartbeat);
            }
        }
        if (!heartbeat.hearsYou()) {
            reopen(node, SILENCE_MILLIS);
        }
    }

    /**
     * Reports a node as lost after its inbound connection has ended, unless the node reconnects within
     * {@link #RECONNECT_NANOS}. After a timeout ({@code isSilent}), there is no such grace period.
     */
    @SuppressWarnings("SynchronizeOnNonFinalField") // health is set once, before any thread starts.
    private void ended(NodeId node, Inbound connection, boolean isSilent) {
        long until = System.nanoTime() + (isSilent ? 0 : RECONNECT_NANOS);
        while (until - System.nanoTime() > 0) {
            LockSupport.parkNanos(until - System.nanoTime());
        }
        synchronized (health) {
            if (inbound.remove(node, connection)) {
                health.lost(node);
                reopen(node, 0);
                withData(all -> all.reset(node));
            }
        }
    }

    private void reopen(NodeId node, long ifOlderThanMillis) {
        var connection = outbound.get(node);
        if (connection != null) {
            connection.reopenIfOlderThan(ifOlderThanMillis);
        }
    }

    // ---- helpers ------------------------------------------------------------------------------------------------

    /** Rate-limited, because anyone who can connect can trigger these warnings. */
    private void warn(String message) {
        long now = System.nanoTime();
        if (now - warnedAtNanos >= WARN_INTERVAL_NANOS) {
            warnedAtNanos = now;
            log.warn(message);
        } else {
            log.debug(message);
        }
    }

    static Thread start(String name, Runnable work) {
        var thread = new Thread(work, name);
        thread.setDaemon(true);
        thread.start();
        return thread;
    }

    static void close(AutoCloseable socket) {
        try {
            socket.close();
        } catch (Exception e) {
            log.warn("A connection between nodes cannot be closed", e);
        }
    }
}
