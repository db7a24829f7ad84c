package io.aitta.partition.replica.requests;

import io.aitta.common.SlotRange;
import io.aitta.storage.rocksdb.ReplicaStore;

/** The response to {@link PartitionAccess#scan}. */
public sealed interface ScanReply extends BulkReply permits ScanReply.Page, Rejection {
    /**
     * @param rows the rows; {@code next} is null at the end of the partition. The snapshot is then kept for a few seconds,
     *     so that the same page can be read again
     * @param snapshot names the snapshot, for the next page
     * @param index the log index of the snapshot
     * @param term the term of the entry at that index
     * @param timestampMillis the timestamp that the primary gave the newest write in the snapshot, in Unix
     *     milliseconds
     * @param slots the slots that the partition owns in the snapshot
     * @param executionNanos for how long the replica has read the page; 0 if unknown
     */
    record Page(
            ReplicaStore.Page rows,
            String snapshot,
            long index,
            long term,
            long timestampMillis,
            SlotRange slots,
            long executionNanos)
            implements ScanReply {
        public Page(
                ReplicaStore.Page rows, String snapshot, long index, long term, long timestampMillis, SlotRange slots) {
            this(rows, snapshot, index, term, timestampMillis, slots, 0);
        }
    }
}
