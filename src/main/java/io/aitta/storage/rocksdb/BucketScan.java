package io.aitta.storage.rocksdb;

import static java.util.Objects.requireNonNull;

import io.aitta.common.KeyHash;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.Selection;
import io.aitta.kv.rows.SlotRanges;
import java.util.Arrays;
import java.util.Comparator;
import java.util.PriorityQueue;
import org.jspecify.annotations.Nullable;
import org.rocksdb.RocksDBException;

/**
 * Iterates over the selected rows of one type, which are sorted only within each bucket. An unordered scan goes bucket by
 * bucket, and takes one seek for each bucket. A scan in key order merges the buckets. Returning to a bucket takes another
 * seek, so the merge {@linkplain #readAhead reads ahead} in each bucket, as far as the rows can still be on its page.
 */
final class BucketScan implements ScannedRows {
    /** A larger row is not read ahead, because copying it in vain costs more than a seek. */
    private static final int MAX_BYTES_OF_ROW_AHEAD = 2 << 10;

    /** @param value null if this is the last row that was read from its bucket, so that the snapshot must return to it */
    @SuppressWarnings("ArrayRecordComponent") // Heads are never compared for equality.
    private record Head(byte[] key, byte @Nullable [] value) {}

    private final RowSnapshot rows;
    private final boolean ordered;
    private final boolean reverse;
    private final int lastBucket;

    /** The bounds of the span as row keys. Each seek writes its bucket into them. */
    private final byte[] start;

    private final byte[] end;

    /** The rows after {@link #current} that were read from the buckets entered so far. */
    private final PriorityQueue<Head> heads;

    /** The first bucket that has not been entered yet. */
    private int nextBucket;

    /** Where an unordered scan enters {@link #nextBucket}, if it continues there; otherwise {@link #start}. */
    private byte[] entry;

    /** Null before the first row and after the last. */
    private @Nullable Head current;

    /** The {@link #pageRows} first keys that were seen so far, the last one on top. A key beyond them is not on the page. */
    private final PriorityQueue<byte[]> candidates;

    private final Comparator<byte[]> order;
    private int pageRows;
    private int rowsAhead;
    private int bytesAhead;

    /** @param after the row key after which to continue, in the order of the scan; null to start at the beginning */
    BucketScan(RowSnapshot rows, byte type, Selection selection, byte @Nullable [] after) {
        this.rows = rows;
        ordered = selection.ordered();
        reverse = selection.reverse();
        order = reverse ? RowLayout.ORDER_ACROSS_BUCKETS.reversed() : RowLayout.ORDER_ACROSS_BUCKETS;
        heads = new PriorityQueue<>(Comparator.comparing(Head::key, order));
        candidates = new PriorityQueue<>(order.reversed());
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

    /** Makes a merge read each bucket's share of a page after one seek. Call it before {@link #next}. */
    void readAhead(int rowsOfPage, int pageBytes) {
        int buckets = lastBucket - nextBucket + 1;
        if (ordered && buckets > 1 && rowsOfPage > 0) {
            pageRows = rowsOfPage;
            rowsAhead = KeyHash.likelyMostInBucket(rowsOfPage, buckets);
            bytesAhead = pageBytes / buckets;
        }
    }

    int lastBucket() {
        return lastBucket;
    }

    /**
     * Moves to the next row; false at the end. An unordered scan leaves the snapshot at that row. The caller may move the
     * snapshot elsewhere between calls.
     */
    @Override
    public boolean next() throws RocksDBException {
        if (current != null && current.value == null) {
            returnToCurrent();
            step();
            addHeads();
        }
        while (nextBucket <= lastBucket && (ordered || heads.isEmpty())) {
            int bucket = nextBucket++;
            if (reverse) {
                rows.seekLast(in(bucket, start), in(bucket, end));
            } else {
                rows.seekFirst(in(bucket, entry), in(bucket, end));
            }
            entry = start;
            addHeads();
        }
        current = heads.poll();
        return current != null;
    }

    @Override
    public byte[] rowKey() {
        return requireNonNull(current).key;
    }

    @Override
    public byte[] value() throws RocksDBException {
        byte[] value = requireNonNull(current).value;
        return value != null ? value : returnToCurrent().value();
    }

    @Override
    public int valueLength() throws RocksDBException {
        byte[] value = requireNonNull(current).value;
        return value != null ? value.length : returnToCurrent().valueLength();
    }

    /** Adds the rows from the snapshot's position on, as far as the scan reads ahead. */
    private void addHeads() throws RocksDBException {
        for (int read = 0, bytes = 0; isInSpan(); read++) {
            byte[] key = rows.rowKey();
            if (read == rowsAhead
                    || bytes >= bytesAhead
                    || !admit(key)
                    || rows.valueLength() > MAX_BYTES_OF_ROW_AHEAD) {
                heads.add(new Head(key, null));
                return;
            }
            byte[] value = rows.value();
            heads.add(new Head(key, value));
            bytes += key.length + value.length;
            step();
        }
    }

    /** Notes a key, and returns whether it can be on the page. Once the page is being returned, any key can, because rows may be skipped. */
    private boolean admit(byte[] key) {
        if (current != null) {
            return true;
        } else if (candidates.size() == pageRows) {
            if (order.compare(key, candidates.element()) > 0) {
                return false;
            }
            candidates.remove();
        }
        return candidates.add(key);
    }

    private void step() {
        if (reverse) {
            rows.previous();
        } else {
            rows.next();
        }
    }

    private RowSnapshot returnToCurrent() throws RocksDBException {
        byte[] key = rowKey();
        if (!rows.isStillAt(key)) {
            int bucket = RowLayout.bucketOf(key);
            if (reverse) {
                rows.seekLast(in(bucket, start), RowLayout.after(key));
            } else {
                rows.seekFirst(key, in(bucket, end));
            }
            if (!rows.isAtRow()) {
                throw StoreException.corrupt("a row has vanished from a snapshot");
            }
            current = new Head(rows.rowKey(), null);
        }
        return rows;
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
