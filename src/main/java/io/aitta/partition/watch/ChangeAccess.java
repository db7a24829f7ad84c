package io.aitta.partition.watch;

import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.KeySpan;
import io.aitta.partition.replica.ChangeLog;
import io.aitta.partition.replica.PartitionAccess;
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
        /** The changes. Without entries nothing has changed in the span, but {@code afterIndex} moves on. */
        record Changed(ChangeLog.Changes changes) implements Response {}

        /**
         * The range of changes that are kept. The response to {@link #where}, and also to {@link #changes} if the
         * requested changes are no longer kept.
         *
         * @param oldestAfter the oldest {@code afterIndex} that is accepted
         * @param index the index up to which the responding replica has applied the log
         * @param slots those that the partition owned at that index
         */
        record Kept(long oldestAfter, long index, SlotRange slots) implements Response {}

        /**
         * PARTITION_NOT_FOUND; NO_QUORUM if, for a while, no replica could be reached that gets new entries; NO_PRIMARY if there was
         * no primary, or the changes could not be read.
         */
        record Rejected(PartitionAccess.Rejection rejection) implements Response {}
    }

    /** A request in progress. */
    @FunctionalInterface
    interface Asked {
        /** Cancels the request. The response may still come. Idempotent, cheap. */
        void withdraw();
    }

    /**
     * Asks for the range of changes that are kept for a partition now.
     *
     * @param then called once, by any thread, with {@link Response.Kept} or {@link Response.Rejected}; must not block
     */
    Asked where(PartitionId partition, Consumer<Response> then);

    /**
     * Asks for the changes that entries after an index made in a span. The response waits until there is a change, or
     * until a replica has applied the log up to {@code afterIndex}.
     *
     * @param afterIndex at least 0
     * @param maxBytes approximate maximum size of the response; the changes of one entry are never split
     * @param then called once, by any thread, possibly before this method returns; must not block
     */
    Asked changes(PartitionId partition, long afterIndex, KeySpan span, int maxBytes, Consumer<Response> then);
}
