package io.aitta.partition.replica.requests;

import io.aitta.common.SlotRange;
import io.aitta.partition.replica.binlog.ChangeLog;
import io.aitta.proto.v1.TurnNumber;

/** The response to {@link PartitionAccess#changes}. */
public sealed interface ChangesReply extends BulkReply
        permits ChangesReply.Page, ChangesReply.RetainedRange, Rejection {
    /**
     * @param changes the changes that were found. More may follow if {@code changes.lookedAtTo()} is less than
     *     {@code index}
     * @param index the index up to which the replica had applied the log
     * @param term the term of the entry at that index
     * @param timestampMillis the timestamp that the primary gave the newest write up to that index, in Unix
     *     milliseconds
     * @param slots the slots that the partition owned at that index
     * @param fence the newest turn of the table's coordinator at that index; the default instance if there was none
     * @param isLocked whether that turn held locks
     */
    record Page(
            ChangeLog.Changes changes,
            long index,
            long term,
            long timestampMillis,
            SlotRange slots,
            TurnNumber fence,
            boolean isLocked)
            implements ChangesReply {
        /** A page of a partition that no transaction across partitions has reached. */
        public Page(ChangeLog.Changes changes, long index, long term, long timestampMillis, SlotRange slots) {
            this(changes, index, term, timestampMillis, slots, TurnNumber.getDefaultInstance(), false);
        }

        public boolean hasFence() {
            return !fence.equals(TurnNumber.getDefaultInstance());
        }
    }

    /**
     * The response if the requested changes are no longer retained, or to {@link Query.Changes#INDEX_ONLY}: the
     * replica has the changes after {@code oldestAfter}, up to {@code index}.
     */
    record RetainedRange(long oldestAfter, long index, SlotRange slots) implements ChangesReply {}
}
