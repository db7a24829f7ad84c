package io.aitta.storage.rocksdb;

import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.Selection;
import io.aitta.kv.rows.SlotRanges;
import java.util.Arrays;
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
    private final boolean ordered;
    private final boolean reverse;
    private final int lastBucket;

    /** The bounds of the span as row keys. Each seek writes its bucket into them. */
    private final byte[] start;

    private final byte[] end;

    /** In a merge, the next row key of each bucket other than the current one. */
    private final PriorityQueue<byte[]> heads;

    /** The first bucket that has not been entered yet. */
    private int nextBucket;

    /** Where an unordered scan enters {@link #nextBucket}, if it continues there; otherwise {@link #start}. */
    private byte[] entry;

    private boolean isPositioned;

    /** @param after the row key after which to continue, in the order of the scan; null to start at the beginning */
    BucketScan(RowSnapshot rows, byte type, Selection selection, byte @Nullable [] after) {
        this.rows = rows;
        ordered = selection.ordered();
        reverse = selection.reverse();
        heads = new PriorityQueue<>(
                reverse ? RowLayout.ORDER_ACROSS_BUCKETS.reversed() : RowLayout.ORDER_ACROSS_BUCKETS);
        var owned = SlotRanges.of(rows.applyState());
        nextBucket = Math.max(owned.firstBucket(), selection.slots().firstBucket());
        lastBucket = Math.min(owned.lastBucket(), selection.slots().lastBucket());

        KeySpan span = selection.span();
        if (after != null && ordered) {
            span = span.beyond(RowLayout.keyIn(after), reverse);
        }
        start = RowLayout.row(0, type, span.from());
        end = span.to().isEmpty() ? RowLayout.end(0, type) : RowLayout.row(0, type, span.to());
        entry = start;
        if (span.isEmpty()) {
            nextBucket = lastBucket + 1;
        } else if (after != null && !ordered && RowLayout.bucketOf(after) >= nextBucket) {
            nextBucket = RowLayout.bucketOf(after);
            entry = RowLayout.row(0, type, span.after(RowLayout.keyIn(after)).from());
        }
    }

    int lastBucket() {
        return lastBucket;
    }

    /** Moves to the next row. Must not be called again once it has returned false. */
    boolean next() throws RocksDBException {
        if (isPositioned && reverse) {
            rows.previous();
        } else if (isPositioned) {
            rows.next();
        }
        boolean isAtRow = isPositioned && isInSpan();
        isPositioned = true;
        if (!ordered) {
            return isAtRow || enterNextBucket();
        }
        byte[] current = isAtRow ? rows.rowKey() : null;
        if (current != null) {
            heads.add(current);
        }
        while (nextBucket <= lastBucket) {
            current = enterNextBucket() ? rows.rowKey() : null;
            if (current != null) {
                heads.add(current);
            }
        }
        byte[] first = heads.poll();
        if (first != null && first != current) {
            returnTo(first);
        }
        return first != null && rows.isAtRow();
    }

    /** Moves the snapshot to a row of this scan again, after other seeks. */
    void returnTo(byte[] rowKey) throws RocksDBException {
        int bucket = RowLayout.bucketOf(rowKey);
        if (reverse) {
            rows.seekLast(in(bucket, start), RowLayout.after(rowKey));
        } else {
            rows.seekFirst(rowKey, in(bucket, end));
        }
    }

    private boolean enterNextBucket() throws RocksDBException {
        while (nextBucket <= lastBucket) {
            int bucket = nextBucket++;
            if (reverse) {
                rows.seekLast(in(bucket, start), in(bucket, end));
            } else {
                rows.seekFirst(in(bucket, entry), in(bucket, end));
            }
            entry = start;
            if (isInSpan()) {
                return true;
            }
        }
        return false;
    }

    private static byte[] in(int bucket, byte[] bound) {
        bound[0] = (byte) bucket;
        return bound;
    }

    /** The snapshot does not enforce long bounds itself. */
    private boolean isInSpan() throws RocksDBException {
        return rows.isAtRow()
                && (reverse
                        ? Arrays.compareUnsigned(rows.rowKey(), start) >= 0
                        : Arrays.compareUnsigned(rows.rowKey(), end) < 0);
    }
}
