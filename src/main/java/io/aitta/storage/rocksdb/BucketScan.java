package io.aitta.storage.rocksdb;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.Selection;
import io.aitta.kv.rows.SlotRanges;
import java.util.PriorityQueue;
import org.jspecify.annotations.Nullable;
import org.rocksdb.RocksDBException;

/**
 * Moves a {@link RowSnapshot} over the selected rows of one type, which are sorted only within each bucket. An
 * unordered scan goes bucket by bucket, and takes one seek for each bucket. A scan in key order merges the buckets,
 * which takes another seek for most rows.
 */
final class BucketScan {
    private final RowSnapshot rows;
    private final byte type;
    private final boolean ordered;
    private final KeySpan span;
    private final int lastBucket;

    /** In a merge, the next row key of each bucket other than the current one. */
    private final PriorityQueue<byte[]> heads = new PriorityQueue<>(RowLayout.ORDER_ACROSS_BUCKETS);

    /** The first bucket that has not been entered yet. {@link #from} is the key to seek to in that bucket. */
    private int nextBucket;

    private ByteString from;
    private boolean isPositioned;

    /** @param after the row key after which to continue; null to start at the beginning */
    BucketScan(RowSnapshot rows, byte type, Selection selection, byte @Nullable [] after) {
        this.rows = rows;
        this.type = type;
        var owned = SlotRanges.of(rows.applyState());
        ordered = selection.ordered();
        span = selection.span();
        nextBucket = Math.max(owned.firstBucket(), selection.slots().firstBucket());
        lastBucket = Math.min(owned.lastBucket(), selection.slots().lastBucket());
        from = span.from();
        if (after != null && (ordered || RowLayout.bucketOf(after) >= nextBucket)) {
            from = span.after(RowLayout.keyIn(after)).from();
            nextBucket = ordered ? nextBucket : RowLayout.bucketOf(after);
        }
    }

    int lastBucket() {
        return lastBucket;
    }

    /** Moves to the next row. Must not be called again once it has returned false. */
    boolean next() throws RocksDBException {
        if (isPositioned) {
            rows.next();
        }
        boolean isAtRow = isPositioned && isInSpan();
        isPositioned = true;
        if (!ordered) {
            return isAtRow || enterNextBucket();
        }
        byte[] current = isAtRow ? rows.rowKey() : null;
        if (isAtRow) {
            heads.add(current);
        }
        while (enterNextBucket()) {
            heads.add(rows.rowKey());
        }
        byte[] first = heads.poll();
        if (first != null && first != current) {
            rows.seek(first);
        }
        return first != null && rows.isAtRow();
    }

    private boolean enterNextBucket() throws RocksDBException {
        while (nextBucket <= lastBucket) {
            rows.seek(RowLayout.row(nextBucket++, type, from));
            from = ordered ? from : span.from();
            if (isInSpan()) {
                return true;
            }
        }
        return false;
    }

    private boolean isInSpan() throws RocksDBException {
        return rows.isAtRow() && (span.to().isEmpty() || span.contains(RowLayout.keyIn(rows.rowKey())));
    }
}
