package io.aitta.partition.replica.snapshot;

import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.NodeId;
import io.aitta.partition.replica.requests.PartitionNames;
import io.aitta.partition.replica.snapshot.SnapshotServer.Position;
import io.aitta.partition.replica.snapshot.SnapshotServer.Reply;
import io.aitta.partition.transport.DataTransport;
import io.aitta.platform.health.ClusterHealth;
import io.aitta.proto.record.v1.DataMessage;
import io.aitta.proto.record.v1.SnapshotRequest;
import io.aitta.proto.record.v1.SnapshotResponse;
import io.aitta.storage.rocksdb.ReplicaStore;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;

/**
 * Carries the requests of this node's {@link SnapshotFetcher}s to the {@link SnapshotServer}s of other nodes, and the
 * requests of other nodes to this node's server, with their responses. It neither retries nor orders messages.
 * Thread-safe.
 */
public final class SnapshotTransport implements DataTransport.Listener {
    /** Gets the events of one transfer, on the threads of the connections. Methods must not block. */
    interface Receiver {
        void responded(long correlation, Reply reply);

        /** Called when the connection to the source is lost. Any request or response in flight may have been lost. */
        void connectionLost();
    }

    /** The receiving end of a snapshot transfer. */
    final class Transfer {
        private final long id = ThreadLocalRandom.current().nextLong();
        private final NodeId source;
        private final Receiver receiver;

        private Transfer(NodeId source, Receiver receiver) {
            this.source = source;
            this.receiver = receiver;
        }

        boolean isSourceReachable() {
            return health.isReachable(source);
        }

        /**
         * Sends a {@link SnapshotServer.Pull}. There is no timeout.
         *
         * @return the correlation of its response, which is higher than that of every earlier request
         */
        long pull(Position position) {
            long correlation = lastCorrelation.incrementAndGet();
            send(encode(position).setCorrelation(correlation));
            return correlation;
        }

        /** Ends the transfer, here and at its source. */
        void release() {
            transfers.remove(this);
            send(SnapshotRequest.newBuilder().setRelease(true));
        }

        private void send(SnapshotRequest.Builder request) {
            var message = DataMessage.newBuilder().setSnapshotRequest(request.setTransfer(id));
            network.send(source, message.build());
        }
    }

    private final DataTransport network;
    private final ClusterHealth health;
    private final Consumer<SnapshotServer.Command> server;
    /** The transfers that this node is receiving; at most {@link SnapshotSettings#MAX_SNAPSHOTS}. */
    private final List<Transfer> transfers = new CopyOnWriteArrayList<>();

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

    /** Begins a transfer from another node. The caller must {@link Transfer#release} it. */
    Transfer open(NodeId source, Receiver receiver) {
        var transfer = new Transfer(source, receiver);
        transfers.add(transfer);
        return transfer;
    }

    @Override
    public void connectionLost(NodeId node) {
        for (var transfer : transfers) {
            if (transfer.source.equals(node)) {
                transfer.receiver.connectionLost();
            }
        }
    }

    @Override
    public void receive(NodeId from, DataMessage message) {
        if (message.hasSnapshotRequest()) {
            server.accept(decode(from, message.getSnapshotRequest()));
        } else if (message.hasSnapshotResponse()) {
            var response = message.getSnapshotResponse();
            for (var transfer : transfers) {
                if (transfer.id == response.getTransfer()) {
                    transfer.receiver.responded(response.getCorrelation(), decode(response));
                }
            }
        }
    }

    private static SnapshotRequest.Builder encode(Position position) {
        var request = SnapshotRequest.newBuilder();
        if (position instanceof Position.AfterRequest after) {
            return request.setAfterRequest(after.correlation());
        } else if (position instanceof Position.AfterEntry after) {
            return request.setHistoryAfter(after.index());
        }
        var after = (Position.AfterRow) position;
        var pull = SnapshotRequest.Pull.newBuilder().setPartition(PartitionNames.encode(after.partition()));
        if (after.row() != null) {
            pull.setAfterRow(UnsafeByteOperations.unsafeWrap(after.row()));
        }
        return request.setPull(pull);
    }

    private SnapshotServer.Command decode(NodeId from, SnapshotRequest request) {
        long transfer = request.getTransfer();
        if (request.hasRelease()) {
            return new SnapshotServer.Release(transfer);
        }
        Consumer<Reply> replyTo = reply -> {
            var response = encode(reply).setTransfer(transfer).setCorrelation(request.getCorrelation());
            network.send(
                    from, DataMessage.newBuilder().setSnapshotResponse(response).build());
        };
        return new SnapshotServer.Pull(from, transfer, request.getCorrelation(), positionOf(request), replyTo);
    }

    private static Position positionOf(SnapshotRequest request) {
        var pull = request.getPull();
        return switch (request.getKindCase()) {
            case PULL ->
                new Position.AfterRow(
                        PartitionNames.decode(pull.getPartition()),
                        pull.hasAfterRow() ? pull.getAfterRow().toByteArray() : null);
            case HISTORY_AFTER -> new Position.AfterEntry(request.getHistoryAfter());
            case AFTER_REQUEST -> new Position.AfterRequest(request.getAfterRequest());
            case RELEASE, KIND_NOT_SET -> throw new IllegalArgumentException("a snapshot request of an unknown kind");
        };
    }

    private static SnapshotResponse.Builder encode(Reply reply) {
        var response = SnapshotResponse.newBuilder();
        if (reply instanceof SnapshotServer.RetryLater later) {
            return response.setRetryLater(later.reason());
        } else if (reply instanceof SnapshotServer.HistoryChunk history) {
            return response.setHistory(UnsafeByteOperations.unsafeWrap(history.event()));
        } else if (reply instanceof SnapshotServer.Skipped) {
            return response.setSkipped(true);
        }
        var chunk = (SnapshotServer.Chunk) reply;
        var rows = chunk.rows();
        var encoded = SnapshotResponse.Chunk.newBuilder()
                .setApplyState(chunk.applyState())
                .setRows(UnsafeByteOperations.unsafeWrap(rows.rows()))
                .setIsLast(rows.isLast())
                .setChecksum(rows.checksum())
                .setTotalBytes(chunk.totalBytes())
                .setMaxWindow(chunk.maxWindow());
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
            case SKIPPED -> SnapshotServer.Skipped.INSTANCE;
            case KIND_NOT_SET -> throw new IllegalArgumentException("a snapshot response of an unknown kind");
        };
    }

    private static Reply decode(SnapshotResponse.Chunk chunk) {
        byte[] lastRow = chunk.hasLastRow() ? chunk.getLastRow().toByteArray() : null;
        var rows =
                new ReplicaStore.Chunk(chunk.getRows().toByteArray(), lastRow, chunk.getIsLast(), chunk.getChecksum());
        return new SnapshotServer.Chunk(chunk.getApplyState(), rows, chunk.getTotalBytes(), chunk.getMaxWindow());
    }
}
