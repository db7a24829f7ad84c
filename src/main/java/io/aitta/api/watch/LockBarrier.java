package io.aitta.api.watch;

import io.aitta.api.ApiException;
import io.aitta.common.PartitionId;
import io.aitta.kv.rows.KeySpan;
import io.aitta.partition.replica.requests.ChangesReply;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.proto.v1.ErrorReason;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * Waits until a partition has applied the transactions across partitions that were committed before. The coordinator
 * acknowledges a transaction before the partitions have its changes, and its keys stay locked until then. So it is enough
 * to wait until the turn that holds locks now has released them. The locks of later turns do not delay the barrier.
 */
public record LockBarrier(PartitionAccess partitions, PartitionId partition, long deadlineNanos) {
    /** Returns the partition's state after the barrier, as a page without changes. */
    public CompletionStage<ChangesReply.Page> pass() {
        return state().thenCompose(this::after);
    }

    /** As {@link #pass}, for a caller that has just read the partition's state from its primary. */
    CompletionStage<ChangesReply.Page> after(ChangesReply.Page seen) {
        if (!seen.isLocked()) {
            return CompletableFuture.completedFuture(seen);
        } else if (System.nanoTime() - deadlineNanos > 0) {
            throw ApiException.of(new Rejection(
                    ErrorReason.DEADLINE_EXCEEDED,
                    partition + " waits for its table's coordinator to finish a transaction; 'aitta check' tells why"));
        }
        return read(new Query.Changes(seen.index(), KeySpan.ALL, 1, true))
                .thenCompose(reply ->
                        reply instanceof ChangesReply.Page page ? CompletableFuture.completedFuture(page) : state())
                .thenCompose(
                        now -> now.fence().equals(seen.fence()) ? after(now) : CompletableFuture.completedFuture(now));
    }

    /**
     * Reads the partition's position and locks. It asks for the changes after the highest possible index, which gives
     * an empty page however much of the binlog has been trimmed.
     */
    private CompletionStage<ChangesReply.Page> state() {
        return read(new Query.Changes(Long.MAX_VALUE, KeySpan.ALL, 1, false)).thenApply(ChangesReply.Page.class::cast);
    }

    /** A strong read. The reply is never a rejection: the stage fails instead. */
    CompletionStage<ChangesReply> read(Query.Changes query) {
        return partitions
                .changes(partition, query, ReadLevel.STRONG, deadlineNanos)
                .thenApply(reply -> {
                    if (reply instanceof Rejection rejected) {
                        throw ApiException.of(rejected);
                    }
                    return reply;
                });
    }
}
