package io.aitta.partition.replica;

import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.health.ClusterHealth;
import io.aitta.partition.replica.SnapshotServer.Reply;
import io.aitta.partition.transport.DataTransport;
import io.aitta.proto.record.v1.DataMessage;
import io.aitta.proto.record.v1.SnapshotRequest;
import io.aitta.proto.record.v1.SnapshotResponse;
import io.aitta.storage.rocksdb.ReplicaStore;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;

/**
 * Carries the requests of this node's {@link SnapshotFetcher}s to the {@link SnapshotServer}s of other nodes, and the
 * other way round. A transfer has one request in flight, and a new one cancels the last. Thread-safe.
 */
public final class SnapshotTransport implements DataTransport.Listener {
    private record Call(NodeId node, long correlation, CompletableFuture<Optional<Reply>> reply) {}

    private final DataTransport network;
    private final ClusterHealth health;
    private final Consumer<SnapshotServer.Command> server;
    private final Map<Long, Call> calls = new ConcurrentHashMap<>();
    private final AtomicLong lastCorrelation = new AtomicLong();

    /** @param server this node's {@link SnapshotServer} */
    public static SnapshotTransport start(
            DataTransport network, ClusterHealth health, Consumer<SnapshotServer.Command> server) {
        var transport = new SnapshotTransport(network, health, server);
        network.listen(transport);
        return transport;
    }

    private SnapshotTransport(DataTransport network, ClusterHealth health, Consumer<SnapshotServer.Command> server) {
        this.network = network;
        this.health = health;
        this.server = server;
    }

    boolean isReachable(NodeId node) {
        return health.isReachable(node);
    }

    /**
     * Sends a {@link SnapshotServer.Pull}.
     *
     * @return never fails. Empty if the node cannot be reached, or its connection is lost. There is no timeout
     */
    CompletableFuture<Optional<Reply>> pull(NodeId node, long transfer, PartitionId partition, byte[] afterRow) {
        var pull = SnapshotRequest.Pull.newBuilder().setPartition(RequestCodec.encode(partition));
        if (afterRow != null) {
            pull.setAfterRow(UnsafeByteOperations.unsafeWrap(afterRow));
        }
        return call(node, SnapshotRequest.newBuilder().setTransfer(transfer).setPull(pull));
    }

    /** As {@link #pull}, for a {@link SnapshotServer.PullHistory}. */
    CompletableFuture<Optional<Reply>> pullHistory(NodeId node, long transfer, long after) {
        return call(node, SnapshotRequest.newBuilder().setTransfer(transfer).setHistoryAfter(after));
    }

    /** Ends a transfer. */
    void release(NodeId node, long transfer) {
        calls.remove(transfer);
        send(node, SnapshotRequest.newBuilder().setTransfer(transfer).setRelease(true));
    }

    private CompletableFuture<Optional<Reply>> call(NodeId node, SnapshotRequest.Builder request) {
        var call = new Call(node, lastCorrelation.incrementAndGet(), new CompletableFuture<>());
        calls.put(request.getTransfer(), call);
        if (isReachable(node)) {
            send(node, request.setCorrelation(call.correlation()));
        } else {
            call.reply().complete(Optional.empty());
        }
        return call.reply();
    }

    private void send(NodeId node, SnapshotRequest.Builder request) {
        network.send(node, DataMessage.newBuilder().setSnapshotRequest(request).build());
    }

    @Override
    public void connectionLost(NodeId node) {
        calls.values().stream().filter(call -> call.node().equals(node)).forEach(call -> call.reply()
                .complete(Optional.empty()));
    }

    @Override
    public void receive(NodeId from, DataMessage message) {
        if (message.hasSnapshotRequest()) {
            server.accept(decode(from, message.getSnapshotRequest()));
        } else if (message.hasSnapshotResponse()) {
            var response = message.getSnapshotResponse();
            var call = calls.get(response.getTransfer());
            if (call != null && call.correlation() == response.getCorrelation()) {
                call.reply().complete(Optional.of(decode(response)));
            }
        }
    }

    private SnapshotServer.Command decode(NodeId from, SnapshotRequest request) {
        long transfer = request.getTransfer();
        Consumer<Reply> replyTo = reply -> {
            var response = encode(reply).setTransfer(transfer).setCorrelation(request.getCorrelation());
            network.send(
                    from, DataMessage.newBuilder().setSnapshotResponse(response).build());
        };
        var pull = request.getPull();
        return switch (request.getKindCase()) {
            case PULL ->
                new SnapshotServer.Pull(
                        RequestCodec.decode(pull.getPartition()),
                        transfer,
                        pull.hasAfterRow() ? pull.getAfterRow().toByteArray() : null,
                        replyTo);
            case HISTORY_AFTER -> new SnapshotServer.PullHistory(transfer, request.getHistoryAfter(), replyTo);
            case RELEASE -> new SnapshotServer.Release(transfer);
            case KIND_NOT_SET -> throw new IllegalArgumentException("a snapshot request of an unknown kind");
        };
    }

    private static SnapshotResponse.Builder encode(Reply reply) {
        var response = SnapshotResponse.newBuilder();
        if (reply instanceof SnapshotServer.RetryLater later) {
            return response.setRetryLater(later.reason());
        } else if (reply instanceof SnapshotServer.HistoryChunk history) {
            return response.setHistory(UnsafeByteOperations.unsafeWrap(history.event()));
        }
        var chunk = (SnapshotServer.Chunk) reply;
        var rows = chunk.rows();
        var encoded = SnapshotResponse.Chunk.newBuilder()
                .setApplyState(chunk.applyState())
                .setRows(UnsafeByteOperations.unsafeWrap(rows.rows()))
                .setIsLast(rows.isLast())
                .setChecksum(rows.checksum())
                .setTotalBytes(chunk.totalBytes());
        if (rows.lastRow() != null) {
            encoded.setLastRow(UnsafeByteOperations.unsafeWrap(rows.lastRow()));
        }
        return response.setChunk(encoded);
    }

    private static Reply decode(SnapshotResponse response) {
        return switch (response.getKindCase()) {
            case CHUNK -> decode(response.getChunk());
            case HISTORY ->
                new SnapshotServer.HistoryChunk(response.getHistory().toByteArray());
            case RETRY_LATER -> new SnapshotServer.RetryLater(response.getRetryLater());
            case KIND_NOT_SET -> throw new IllegalArgumentException("a snapshot response of an unknown kind");
        };
    }

    private static Reply decode(SnapshotResponse.Chunk chunk) {
        byte[] lastRow = chunk.hasLastRow() ? chunk.getLastRow().toByteArray() : null;
        var rows =
                new ReplicaStore.Chunk(chunk.getRows().toByteArray(), lastRow, chunk.getIsLast(), chunk.getChecksum());
        return new SnapshotServer.Chunk(chunk.getApplyState(), rows, chunk.getTotalBytes());
    }
}
