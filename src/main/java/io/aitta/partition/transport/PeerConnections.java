package io.aitta.partition.transport;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.HeapShare;
import io.aitta.common.NodeId;
import io.aitta.common.Release;
import io.aitta.partition.transport.PeerFrames.Type;
import io.aitta.platform.health.HealthMonitor;
import io.aitta.platform.health.Heartbeat;
import io.aitta.platform.security.ConnectionGate;
import io.aitta.platform.security.NodeTls;
import io.aitta.proto.record.v1.DataMessage;
import io.aitta.proto.record.v1.PeerGreeting;
import io.aitta.topology.Topology;
import io.aitta.topology.membership.Starvation;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.ProtocolException;
import java.net.SocketTimeoutException;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;
import javax.net.ssl.SSLException;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * Carries the replicas' messages between nodes: each node keeps one TCP connection to every other node and sends on it
 * ({@link PeerFrames}). The sender's thread usually writes a message, and one event loop reads it. With Pekko's
 * remoting it would cross about ten threads, which cost more than all the rest of a small write. A message may be lost if its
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
 * <p>Memory is bounded by three connections for each known node, and by the {@link ConnectionGate} for those
 * that have not been accepted yet.
 *
 * <p>Thread-safe. {@link #send} never blocks.
 */
public final class PeerConnections implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(PeerConnections.class);

    /**
     * A node is considered lost after this much silence. Receiver pauses do not count as silence,
     * and it must be long enough to tolerate a one-second sender pause.
     */
    static final int SILENCE_MILLIS = 1_800;

    /** A node is lost when its connection closes, and no new one is opened within this time. */
    private static final long RECONNECT_NANOS = TimeUnit.MILLISECONDS.toNanos(500);

    private static final long WARN_INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(10);
    private static final int CONNECTIONS_PER_NODE = 3;

    /**
     * @param host the host name by which other nodes reach this one
     * @param incarnation the id of this node's data directory
     * @param topology the newest topology that this node knows; must not block
     */
    public record Identity(String host, String incarnation, Supplier<Topology> topology) {}

    private final PeerSockets sockets;
    private final Map<NodeId, OutboundConnection> outbound = new ConcurrentHashMap<>();
    private final SendQueues sendQueues = new SendQueues(HeapShare.SEND_QUEUES.bytes());
    private final Map<NodeId, Inbound> inbound = new ConcurrentHashMap<>();
    /** Used only on the inbound event loop, where the gate may close sockets. */
    private final ConnectionGate gate = ConnectionGate.forNodes("replication", CONNECTIONS_PER_NODE, this::knownNodes);
    /** For each node id, the process id of the cluster member whose address was dialed last. */
    @GuardedBy("this")
    private final Map<NodeId, Long> dialedMembers = new HashMap<>();

    // These three are set once, before any connection is opened.
    @SuppressWarnings("NullAway.Init")
    private Identity identity;

    @SuppressWarnings("NullAway.Init")
    private HealthMonitor health;

    @SuppressWarnings("NullAway.Init")
    private Consumer<MessageBatch> receiver;

    private volatile @Nullable DataConnections data;
    private volatile Consumer<PeerGreeting> rejectionListener = greeting -> {};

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
        sockets = new PeerSockets(bindHost, port, sourceHost, tls);
    }

    /** The port on which other nodes reach this one. */
    public int port() {
        return sockets.port();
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
                health.self(),
                health.process(),
                sockets,
                node -> Optional.ofNullable(outbound.get(node)),
                consumers,
                heapBytes);
        return data;
    }

    /**
     * Sets the listener for greetings that this node rejects. If TLS is configured, their senders have passed its
     * handshake.
     *
     * @param listener called on an event loop; must not block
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
        sockets.waitLongerFor(health::isLinkSlow);
        sockets.accept(this::accept);
        health.subscribe(() -> {
            review();
            outbound.values().forEach(OutboundConnection::sendHeartbeat);
            withData(DataConnections::retryNow);
        });
        review();
        // Forgets the nodes that have left the topology.
        sockets.inboundLoop.scheduleWithFixedDelay(this::review, 1, 1, TimeUnit.SECONDS);
        sockets.inboundLoop.scheduleWithFixedDelay(gate::sweep, 1, 1, TimeUnit.SECONDS);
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
        try {
            sockets.close();
        } catch (IOException e) {
            log.warn("The replication port cannot be closed", e);
        }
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
            var dialer = new OutboundConnection.Dialer(sockets, health, sendQueues, this::greeting, outbound::size);
            outbound.put(node, new OutboundConnection(node, host, port, dialer));
            withData(all -> all.add(node));
        }
    }

    private PeerGreeting greeting(NodeId node, PeerGreeting.Channel channel) {
        return PeerGreeting.newBuilder()
                .setFromNode(health.self().value())
                .setToNode(node.value())
                .setIncarnation(identity.incarnation())
                .setProcess(health.process())
                .setHost(identity.host())
                .setPort(port())
                .setRelease(Release.CURRENT.name())
                .setMinClusterVersion(Release.CURRENT.minVersion())
                .setMaxClusterVersion(Release.CURRENT.maxVersion())
                .setChannel(channel)
                .setClusterVersion(clusterVersion())
                .build();
    }

    // ---- receiving ----------------------------------------------------------------------------------------------

    /** A new node has no topology yet, but dials all members. */
    private int knownNodes() {
        return Math.max(identity.topology().get().nodes().size(), outbound.size());
    }

    private void accept(PeerSocket socket) {
        var from = (InetSocketAddress) requireNonNull(socket.acceptedFrom);
        var pass = gate.enter(from.getAddress(), socket::close).orElseThrow();
        socket.waitLongerWhile(() -> health.isStarved(health.self()));
        socket.passTo(new Accepted(socket, pass), SILENCE_MILLIS);
    }

    /** Reads the greeting and its padding, and then passes the socket on or closes it. */
    private final class Accepted implements PeerSocket.Owner {
        private final PeerSocket socket;
        private final ConnectionGate.Pass pass;
        private @Nullable PeerGreeting greeting;

        Accepted(PeerSocket socket, ConnectionGate.Pass pass) {
            this.pass = pass;
            this.socket = socket;
        }

        @Override
        public boolean admit(Type type, int length) throws ProtocolException {
            PeerFrames.checkType(type, greeting == null ? Type.GREETING : Type.PADDING);
            PeerFrames.checkLength(type, length, type.maxBytes);
            return true;
        }

        @Override
        public void receive(Type type) throws IOException {
            if (greeting == null) {
                greeting = PeerGreeting.parseFrom(socket.takeBody());
            } else if (isAcceptable(greeting)) {
                serve(greeting, socket, pass);
            } else {
                rejectionListener.accept(greeting);
                socket.close();
            }
        }

        @Override
        public void closed(Throwable why) {
            pass.close();
            logClosed(socket, why);
        }
    }

    private void serve(PeerGreeting greeting, PeerSocket socket, ConnectionGate.Pass pass) throws ProtocolException {
        requireCommonVersion(greeting);
        var node = new NodeId(greeting.getFromNode());
        socket.waitLongerWhile(() -> health.isLinkSlow(node));
        if (greeting.getChannel() == PeerGreeting.Channel.REPLICATION) {
            socket.passTo(new Inbound(greeting, socket, pass), SILENCE_MILLIS);
            socket.send(PeerFrames.MAGIC);
        } else if (data != null) {
            pass.close();
            data.accept(greeting, socket);
        } else {
            socket.close();
        }
    }

    private void logClosed(PeerSocket socket, Throwable why) {
        boolean isUsual =
                why instanceof IOException && !(why instanceof ProtocolException || why instanceof SSLException);
        // Warnings are rate-limited, because anyone who can connect can trigger them.
        boolean warns = !isUsual && System.nanoTime() - warnedAtNanos >= WARN_INTERVAL_NANOS;
        if (warns) {
            warnedAtNanos = System.nanoTime();
        }
        log.atLevel(warns ? Level.WARN : Level.DEBUG)
                .log(
                        "A connection from {} to the replication port is closed: {}",
                        socket.acceptedFrom,
                        why.getMessage());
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
                && (connected == null || connected.greeting.getProcess() == greeting.getProcess());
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

    private void receive(NodeId node, MessageBatch batch) {
        if (!batch.from().equals(node)) {
            throw new IllegalArgumentException("node " + node + " has sent a message of node " + batch.from());
        }
        var connection = inbound.get(node);
        if (connection != null && !connection.isFenced()) {
            receiver.accept(batch);
        }
    }

    /** The connection on which a node sends its heartbeats and Raft's messages. */
    private final class Inbound implements PeerSocket.Owner {
        private final NodeId node;
        private final PeerGreeting greeting;
        private final PeerSocket socket;
        /** Closed at the first heartbeat, which completes the handshake. */
        private final ConnectionGate.Pass pass;
        /** The last heartbeat. It nearly always equals the next one, which is then not decoded: a repeated delta changes nothing. */
        private @Nullable Heartbeat heartbeat;

        private byte[] heartbeatBytes = {};

        Inbound(PeerGreeting greeting, PeerSocket socket, ConnectionGate.Pass pass) {
            this.pass = pass;
            this.node = new NodeId(greeting.getFromNode());
            this.greeting = greeting;
            this.socket = socket;
        }

        boolean isFenced() {
            return identity.topology().get().isFenced(node, greeting.getIncarnation());
        }

        @Override
        public boolean admit(Type type, int length) throws ProtocolException {
            // The upgrade may have been finalized just after a downgraded node has connected.
            requireCommonVersion(greeting);
            if (heartbeat == null) {
                PeerFrames.checkType(type, Type.HEARTBEAT);
            }
            PeerFrames.checkLength(type, length, type.maxBytes);
            return true;
        }

        @Override
        public void receive(Type type) throws IOException {
            byte[] body = socket.takeBody();
            if (type == Type.BATCH) {
                PeerConnections.this.receive(node, PeerCodec.decode(body));
            } else if (type == Type.HEARTBEAT) {
                if (heartbeat == null || !Arrays.equals(body, heartbeatBytes)) {
                    heartbeat = PeerCodec.decodeHeartbeat(body, heartbeat);
                    heartbeatBytes = body;
                }
                heard(heartbeat);
            }
        }

        private void heard(Heartbeat latest) {
            // After this process was paused, the accept backlog has connections that their sender abandoned long ago.
            // They close before the first heartbeat, and must not replace the current connection.
            var previous = inbound.put(node, this);
            if (previous != this) {
                pass.close();
                if (previous != null) {
                    previous.socket.close();
                }
                dial(node, greeting.getHost(), greeting.getPort());
            }
            boolean isFenced = isFenced();
            health.heard(node, greeting.getProcess(), isFenced ? latest.withoutReplicas() : latest);
            if (isFenced && !isMember(node, greeting.getProcess())) {
                // The connection of a fenced process would keep the node's new process from connecting.
                socket.close();
            }
            if (!latest.hearsYou()) {
                reopenOutbound(health.isLinkSlow(node) ? Starvation.SLOWDOWN * SILENCE_MILLIS : SILENCE_MILLIS);
            }
        }

        @Override
        public void closed(Throwable why) {
            pass.close();
            logClosed(socket, why);
            if (why instanceof SocketTimeoutException) {
                loseUnlessReplaced();
            } else if (inbound.get(node) == this) {
                health.connectionClosed(node);
                sockets.inboundLoop.schedule(this::loseUnlessReplaced, RECONNECT_NANOS, TimeUnit.NANOSECONDS);
            }
        }

        private void loseUnlessReplaced() {
            if (inbound.remove(node, this)) {
                health.lost(node);
                reopenOutbound(0);
                withData(all -> all.reset(node));
            }
        }

        private void reopenOutbound(long ifOlderThanMillis) {
            Optional.ofNullable(outbound.get(node)).ifPresent(other -> other.reopenIfOlderThan(ifOlderThanMillis));
        }
    }
}
