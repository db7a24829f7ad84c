package io.aitta.partition.watch;

import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.KeySpan;
import io.aitta.partition.replica.binlog.ChangeLog;
import io.aitta.partition.replica.requests.Rejection;
import java.util.OptionalLong;
import java.util.function.Consumer;

/**
 * Access to the changes of any partition of the cluster. Any replica can serve them, because only committed entries are
 * applied and a log index means the same on every replica.
 *
 * <p>A request gets one response, however long that takes. A waiting request costs about 100 bytes of memory, and
 * neither a timer nor a thread. A caller that no longer needs the response cancels the request. Thread-safe.
 */
public interface ChangeAccess {
    sealed interface Response {
        /**
         * The requested changes. If there are no entries, nothing has changed in the span, and the response only gives
         * the caller a newer {@code afterIndex} for its next request.
         *
         * @param isShared whether all watchers of this node get the same objects. Otherwise the changes were read for
         *     this request alone, and the caller must account for their memory at once
         */
        record Changed(ChangeLog.Changes changes, boolean isShared) implements Response {}

        /**
         * The range of log indexes whose changes are retained. It is the response to {@link #where}, and also to
         * {@link #changes} if the requested changes are no longer retained.
         *
         * @param oldestAfter the oldest {@code afterIndex} that is accepted
         * @param index the index up to which the responding replica has applied the log
         * @param slots the slots that the partition owned at that index
         */
        record RetainedRange(long oldestAfter, long index, SlotRange slots) implements Response {}

        /**
         * The request has failed. The reason is PARTITION_NOT_FOUND if the partition was removed; NO_QUORUM if, for a
         * while, no replica that receives new entries could be reached; NO_PRIMARY if there was no primary, or the
         * changes could not be read.
         */
        record Rejected(Rejection rejection) implements Response {}
    }

    /** A request in progress. */
    @FunctionalInterface
    interface Cancellable {
        /** Cancels the request. The response may still come. Idempotent, cheap. */
        void withdraw();
    }

    /** A request for changes that has no response yet. */
    interface Pending extends Cancellable {
        /**
         * The index up to which the log is known to have nothing for this request, at least its {@code afterIndex}. It
         * follows the end of the log within a few seconds. Empty if this node has not reached a replica that receives
         * new entries for 5 s. Cheap: it sends no message.
         */
        OptionalLong unchangedTo();

        /** Whether the request waits for new entries of a replica that is in reach, and not for a read of older entries. */
        boolean isAtEnd();
    }

    /**
     * Asks for the range of log indexes whose changes the partition retains now.
     *
     * @param then called once, by any thread, with {@link Response.RetainedRange} or {@link Response.Rejected}; must not block
     */
    Cancellable where(PartitionId partition, Consumer<Response> then);

    /**
     * Asks for the changes that entries after an index made in a span. The response comes when there is such a change,
     * or when the log has grown so much without one that the caller should advance its index. If no replica has applied
     * the log up to {@code afterIndex} yet, the request waits for that too.
     *
     * @param afterIndex at least 0
     * @param maxBytes approximate maximum size of the response; the changes of one entry are never split
     * @param then called once, by any thread, possibly before this method returns; must not block
     */
    Pending changes(PartitionId partition, long afterIndex, KeySpan span, int maxBytes, Consumer<Response> then);
}
