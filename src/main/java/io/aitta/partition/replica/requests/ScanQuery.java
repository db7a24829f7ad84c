package io.aitta.partition.replica.requests;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.Selection;
import io.aitta.storage.rocksdb.ReplicaStore;
import org.jspecify.annotations.Nullable;

/**
 * A request for one page of a scan of one partition.
 *
 * @param selection if the snapshot lacks any of its slots, the response is WRONG_PARTITION
 * @param tag only keys with this hash tag; null: all keys
 * @param after the key after which to continue; null: start at the beginning of the span
 * @param maxRows at least 1
 * @param snapshot names the snapshot of the previous page; empty: take a new snapshot
 * @param relaxed continue with a newer snapshot if the snapshot of the previous page is closed
 * @param everything return all rows, as {@link ReplicaStore.View#everything} does; {@code after} is then the {@code next}
 *     of the previous page, tag and {@code keysOnly} are ignored, and the snapshot may lack slots of the selection
 * @param keep when the replica keeps its snapshot for the next page
 */
public record ScanQuery(
        Selection selection,
        @Nullable ByteString tag,
        @Nullable ByteString after,
        int maxRows,
        int maxBytes,
        boolean keysOnly,
        String snapshot,
        boolean relaxed,
        boolean everything,
        Keep keep)
        implements Query {
    public enum Keep {
        ALWAYS,
        /** Not after a page with {@code maxRows} rows, because the scan wants no more. */
        UNLESS_FULL,
        NEVER
    }

    /** Whether the replica keeps its snapshot after this page. */
    public boolean keepsSnapshotAfter(ReplicaStore.Page page) {
        return page.next() != null
                && (keep == Keep.ALWAYS
                        || keep == Keep.UNLESS_FULL && page.rows().size() < maxRows);
    }

    public ScanQuery withNewSnapshot() {
        return new ScanQuery(selection, tag, after, maxRows, maxBytes, keysOnly, "", relaxed, everything, keep);
    }
}
