package io.aitta.storage.rocksdb;

import io.aitta.kv.rows.RowLayout;
import io.aitta.storage.rocksdb.RowKeys.Range;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Optional;
import java.util.function.BiPredicate;

/**
 * Serves one visit from RocksDB, and makes a {@link CleanRange} of the rows that it passes. The hot end of a collection
 * moves, so the range is also extended on both sides, as far as that is {@link RocksRows#peek cheap}:
 *
 * <ul>
 *   <li>Ahead of the visit, by the rows that a queue's consumers will read next.
 *   <li>Behind the start of the visit, up to the nearest row. A visit after a push or a new top score begins in that
 *       gap.
 * </ul>
 */
final class RangeFill {
    /**
     * The maximum size of a cached range: a few hundred typical elements. A longer visit continues in a further range,
     * or in RocksDB.
     */
    private static final int MAX_BYTES = 64 << 10;

    /** The heap overhead of a row in bytes: two references, and the headers and the padding of two arrays. */
    private static final int ROW_OVERHEAD = 56;

    /**
     * The heap overhead of a range in bytes: the range, its bounds, the headers of four arrays, and its place in a
     * list.
     */
    private static final int RANGE_OVERHEAD = 160;

    private final RocksRows stored;
    private final Range collection;
    private final int rowsAhead;
    private final Deque<byte[]> keys = new ArrayDeque<>();
    private final Deque<byte[]> rows = new ArrayDeque<>();

    // Invariant: keys and rows contain every row that RocksDB has in [from, to).
    private byte[] from;
    private byte[] to;

    private int bytes = RANGE_OVERHEAD;

    /** Whether a row did not fit. The range cannot grow any more, because it would lack that row. */
    private boolean isFull;

    /**
     * @param collection the keys of the collection, beyond which the range is not extended
     * @param rowsAhead the most rows to read beyond the end of the visit; at least 1
     */
    @SuppressWarnings("NullAway.Init") // visit sets from and to.
    RangeFill(RocksRows stored, Range collection, int rowsAhead) {
        this.stored = stored;
        this.collection = collection;
        this.rowsAhead = rowsAhead;
    }

    /** As {@link RocksRows#visit}. Must be called once, with keys of the collection. */
    boolean visit(Range wanted, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
        from = reverse ? wanted.to() : wanted.from();
        to = from;
        extend(!reverse, 1);
        boolean isStopped = stored.visit(wanted.from(), wanted.to(), reverse, (key, row) -> {
            add(key, row, reverse);
            return visitor.test(key, row);
        });
        if (!isStopped) {
            reachEndOf(wanted, reverse);
        }
        extend(reverse, rowsAhead);
        return isStopped;
    }

    /** The range that {@link #visit} has read; empty if its bounds enclose no keys. */
    Optional<CleanRange> result() {
        var bounds = new Range(from, to);
        return bounds.isEmpty()
                ? Optional.empty()
                : Optional.of(new CleanRange(
                        bounds,
                        keys.toArray(byte[][]::new),
                        rows.toArray(byte[][]::new),
                        bytes + from.length + to.length));
    }

    private void extend(boolean reverse, int maxRows) {
        var beyond = reverse ? new Range(collection.from(), from) : new Range(to, collection.to());
        if (isFull || beyond.isEmpty()) {
            return;
        }
        int enough = keys.size() + maxRows;
        boolean isStopped = stored.peek(beyond, reverse, (key, row) -> add(key, row, reverse) && keys.size() < enough);
        if (!isStopped) {
            reachEndOf(beyond, reverse);
        }
    }

    /** Adds the next row in one direction, and returns whether it did fit. */
    private boolean add(byte[] key, byte[] row, boolean reverse) {
        int size = key.length + row.length;
        isFull |= size > RowCache.MAX_CLEAN_ROW_BYTES || bytes + ROW_OVERHEAD + size > MAX_BYTES;
        if (isFull) {
            return false;
        }
        bytes += ROW_OVERHEAD + size;
        if (reverse) {
            keys.addFirst(key);
            rows.addFirst(row);
            from = key;
        } else {
            keys.addLast(key);
            rows.addLast(row);
            to = RowLayout.after(key);
        }
        return true;
    }

    /**
     * Extends the range to the far bound of {@code visited}, after an iteration has passed all rows of those keys to
     * {@link #add}.
     */
    private void reachEndOf(Range visited, boolean reverse) {
        if (isFull) {
            return;
        }
        if (reverse) {
            from = visited.from();
        } else {
            to = visited.to();
        }
    }
}
