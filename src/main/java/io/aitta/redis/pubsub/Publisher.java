package io.aitta.redis.pubsub;

import io.aitta.common.PartitionId;
import java.util.concurrent.CompletableFuture;

/** Sends the messages of committed writes to the Redis subscribers of all nodes. */
@FunctionalInterface
public interface Publisher {

    /**
     * Completes when all connected nodes have the messages that a write has published, or after a timeout of a few
     * seconds. Never fails. The write's reply waits for this, so that the client's next message cannot overtake them.
     *
     * @param publishedIn the {@code published_in} of the write's outcome, which is the sequence number of its messages;
     *     0 if it has published none
     */
    CompletableFuture<?> delivered(PartitionId partition, long publishedIn);
}
