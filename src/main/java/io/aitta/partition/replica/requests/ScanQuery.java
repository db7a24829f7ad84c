package io.aitta.partition.replica.requests;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.Selection;
import io.aitta.storage.rocksdb.ReplicaStore;
import org.jspecify.annotations.Nullable;

/**
 * A request for one page of a scan of one partition. Begin with {@link #of}.
 *
 * @param selection if the snapshot lacks any of its slots, the response is WRONG_PARTITION
 * @param tag only keys with this hash tag; null: all keys
 * @param after the key after which to continue; null: start at the beginning of the span
 * @param maxRows at least 1
 * @param snapshot names the snapshot of the previous page; empty: take a new snapshot
 * @param relaxed continue with a newer snapshot if the snapshot of the previous page is closed
 * @param keep when the replica keeps its snapshot for the next page
 */
public record ScanQuery(
        Selection selection,
        Content content,
        @Nullable ByteString tag,
        @Nullable ByteString after,
        int maxRows,
        int maxBytes,

        String snapshot,
        boolean relaxed,

        Keep keep)
        implements Query {
    /** What a page has of each key. */
    public enum Content {
        KEYS,
        VALUES,
        /**
         * All rows, as {@link ReplicaStore.View#everything} returns them. {@code after} is then the {@code next} of the previous
         * page, the tag is ignored, and the snapshot may lack slots of the selection.
         */
        EVERYTHING
    }

    public enum Keep {
        ALWAYS,
        /** Not after a page with {@code maxRows} rows, because the scan wants no more. */
        UNLESS_FULL,
        NEVER
    }

    /** The first page of a new snapshot, which the replica keeps for the next page. */
    public static ScanQuery of(Selection selection, Content content, int maxRows, int maxBytes) {
        return new ScanQuery(selection, content, null, null, maxRows, maxBytes, "", false, Keep.ALWAYS);
    }

    public ScanQuery withTag(@Nullable ByteString other) {
        return new ScanQuery(selection, content, other, after, maxRows, maxBytes, snapshot, relaxed, keep);
    }

    public ScanQuery withAfter(@Nullable ByteString other) {
        return new ScanQuery(selection, content, tag, other, maxRows, maxBytes, snapshot, relaxed, keep);
    }

    public ScanQuery withSnapshot(String other) {
        return new ScanQuery(selection, content, tag, after, maxRows, maxBytes, other, relaxed, keep);
    }

    public ScanQuery withRelaxed(boolean other) {
        return new ScanQuery(selection, content, tag, after, maxRows, maxBytes, snapshot, other, keep);
    }

    public ScanQuery withKeep(Keep other) {
        return new ScanQuery(selection, content, tag, after, maxRows, maxBytes, snapshot, relaxed, other);
    }

    public boolean keysOnly() {
        return content == Content.KEYS;
    }

    public boolean everything() {
        return content == Content.EVERYTHING;
    }

    /** Whether the replica keeps its snapshot after this page. */
    public boolean keepsSnapshotAfter(ReplicaStore.Page page) {
        return page.next() != null
                && (keep == Keep.ALWAYS
                        || keep == Keep.UNLESS_FULL && page.rows().size() < maxRows);
    }
}
