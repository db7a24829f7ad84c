package io.aitta.api;

import io.aitta.proto.record.v1.Publication;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** Sends the messages in a write's outcome to the Redis subscribers of all nodes. */
@FunctionalInterface
public interface Publisher {
    /** For callers that only read. */
    Publisher NONE = (table, publications) -> CompletableFuture.completedFuture(null);

    /** Completes when all messages are delivered, and never fails. */
    CompletableFuture<?> publish(String table, List<Publication> publications);
}
