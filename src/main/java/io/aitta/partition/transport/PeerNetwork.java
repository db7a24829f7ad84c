package io.aitta.partition.transport;

import io.aitta.common.NodeId;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;

/** The network between the replicas of this node and those of other nodes. Thread-safe; no method blocks. */
public interface PeerNetwork {
    /** The transport for everything but Raft's messages. Add its listeners before {@link #start}. */
    DataTransport data();

    /**
     * Starts sending and receiving. Call it once.
     *
     * @param receiver gets Raft's messages, on several threads; must not block
     */
    void start(Consumer<MessageBatch> receiver);

    /** Sends Raft's messages. They arrive at most once. */
    void send(NodeId to, MessageBatch batch);

    /**
     * Keeps the memory of the bulk message that is being delivered charged until {@code done} completes. Further bulk
     * data is read only while there is memory for it, so {@code done} must complete eventually.
     */
    void holdBulkUntil(CompletableFuture<?> done);
}
