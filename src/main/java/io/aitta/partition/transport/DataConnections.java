package io.aitta.partition.transport;

import io.aitta.common.HeapShare;
import io.aitta.common.NodeId;
import io.aitta.common.netty.RoundEventLoop;
import io.aitta.proto.record.v1.DataMessage;
import io.aitta.proto.record.v1.PeerGreeting;
import io.aitta.proto.record.v1.PeerGreeting.Channel;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;

/**
 * The two {@link DataConnection}s to each other node: one for small messages and one for large ones. Neither delays the
 * other, or Raft's messages and the heartbeats. {@link PeerConnections} finds the nodes and admits their connections.
 */
final class DataConnections implements DataTransport {
    /** A larger message uses the bulk connection. */
    static final int MAX_SMALL_BYTES = 64 << 10;

    private record Pair(DataConnection requests, DataConnection bulk) {
        List<DataConnection> both() {
            return List.of(requests, bulk);
        }
    }

    private final NodeId self;
    private final long process;
    private final PeerSockets sockets;
    private final AtomicInteger nodesAdded = new AtomicInteger();
    private final Function<NodeId, Optional<OutboundConnection>> replication;
    private final ChannelMemory requestMemory;
    private final ChannelMemory bulkMemory;
    private final Map<NodeId, Pair> pairs = new ConcurrentHashMap<>();
    private final List<Listener> listeners = new CopyOnWriteArrayList<>();

    private final Listener allListeners = new Listener() {
        @Override
        public void receive(NodeId from, DataMessage message) {
            listeners.forEach(listener -> listener.receive(from, message));
        }

        @Override
        public void connectionLost(NodeId node) {
            listeners.forEach(listener -> listener.connectionLost(node));
        }
    };

    /**
     * @param replication the replication connection to a node, which knows its address
     * @param consumers see {@link ChannelMemory#release}
     * @param heapBytes the size of the heap, from which the memory limits are derived
     */
    DataConnections(
            NodeId self,
            long process,
            PeerSockets sockets,
            Function<NodeId, Optional<OutboundConnection>> replication,
            Executor consumers,
            long heapBytes) {
        this.self = self;
        this.process = process;
        this.sockets = sockets;
        this.replication = replication;
        // The operations of waiting requests are already charged to their clients, so they need no share of their own.
        long clientBytes = HeapShare.CLIENTS.bytesOf(heapBytes);
        long incomingBytes = HeapShare.PEERS.bytesOf(heapBytes);
        requestMemory = new ChannelMemory(clientBytes / 2, incomingBytes / 4, heapBytes, consumers);
        bulkMemory = new ChannelMemory(clientBytes / 4, incomingBytes / 2, heapBytes, consumers);
    }

    /** See {@link PeerConnections#incomingBytes}. */
    long incomingBytes() {
        return requestMemory.incomingBytes() + bulkMemory.incomingBytes();
    }

    /** See {@link PeerConnections#holdBulkUntil}. */
    void holdBulkUntil(CompletableFuture<?> done) {
        bulkMemory.holdUntil(done);
    }

    @Override
    public NodeId self() {
        return self;
    }

    @Override
    public long process() {
        return process;
    }

    @Override
    public void listen(Listener listener) {
        listeners.add(listener);
    }

    @Override
    public boolean offer(NodeId to, DataMessage message) {
        return connectionFor(to, message)
                .map(connection -> connection.offer(message))
                .orElse(true);
    }

    @Override
    public void send(NodeId to, DataMessage message) {
        connectionFor(to, message).ifPresent(connection -> connection.send(message));
    }

    @Override
    public void executeForRequestOf(NodeId node, Runnable task) {
        var pair = pairs.get(node);
        (pair == null ? sockets.requestLoops.get(0) : pair.requests().loop).executeInRound(task);
    }

    /**
     * The connection for a message of this size. If the node is unknown, reports a lost connection and returns empty.
     */
    private Optional<DataConnection> connectionFor(NodeId node, DataMessage message) {
        var pair = pairs.get(node);
        if (pair == null) {
            allListeners.connectionLost(node);
            return Optional.empty();
        }
        return Optional.of(message.getSerializedSize() <= MAX_SMALL_BYTES ? pair.requests() : pair.bulk());
    }

    /** Keeps connections to a node from now on. Idempotent. */
    void add(NodeId node) {
        pairs.computeIfAbsent(node, unknown -> {
            var loop = sockets.requestLoops.get(nodesAdded.getAndIncrement() % sockets.requestLoops.size());
            return new Pair(
                    open(node, Channel.REQUESTS, loop, requestMemory),
                    open(node, Channel.BULK, sockets.bulkLoop, bulkMemory));
        });
    }

    /** Creates one connection to a node. Both nodes send on the same socket, and the node with the lower id dials. */
    private DataConnection open(NodeId node, Channel channel, RoundEventLoop loop, ChannelMemory memory) {
        boolean dials = self.value().compareTo(node.value()) < 0;
        return new DataConnection(
                node,
                channel,
                loop,
                () -> dials ? replication.apply(node) : Optional.empty(),
                pairs::size,
                memory,
                allListeners);
    }

    /** Accepts a connection if its node is known. */
    void accept(PeerGreeting greeting, PeerSocket socket) {
        var pair = pairs.get(new NodeId(greeting.getFromNode()));
        if (pair == null) {
            socket.close();
        } else {
            (greeting.getChannel() == Channel.BULK ? pair.bulk() : pair.requests()).accept(socket);
        }
    }

    /** Dials missing connections now, because a node may have become reachable. */
    void retryNow() {
        pairs.values().forEach(pair -> pair.both().forEach(DataConnection::retryNow));
    }

    /**
     * Closes both connections to a node, which fails the requests in flight in either direction. They are then
     * reopened.
     */
    void reset(NodeId node) {
        Optional.ofNullable(pairs.get(node)).ifPresent(pair -> pair.both().forEach(DataConnection::reset));
    }

    void remove(NodeId node) {
        Optional.ofNullable(pairs.remove(node)).ifPresent(pair -> pair.both().forEach(DataConnection::close));
    }
}
