package io.aitta.storage.rocksdb;

import com.google.common.collect.AbstractIterator;
import io.aitta.kv.rows.RowBatch;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowMerge;
import io.aitta.kv.rows.RowReader;
import io.aitta.proto.record.v1.ApplyStateRecord;
import java.util.Arrays;
import java.util.Iterator;
import java.util.Map;
import java.util.function.BiConsumer;
import java.util.function.BiPredicate;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;
import scala.collection.immutable.TreeMap;
import scala.math.Ordering$;

/**
 * The rows of consecutive entries that RocksDB does not have yet, with the apply state after the last of these entries.
 * Immutable: the map is a persistent tree, so a reader that holds this object has a snapshot, and needs no lock.
 *
 * @param bytes an upper bound for the heap that the rows take. Overwritten rows count too, as in a memtable
 */
record DirtyRows(TreeMap<byte[], byte[]> rows, ApplyStateRecord applyState, long bytes) {
    /** The heap overhead of a row in bytes: a node of the tree, and the headers of two arrays. */
    private static final int ROW_OVERHEAD = 80;

    /**
     * The tombstone of a row that was deleted while it was dirty. RocksDB may never have had the row, and then needs no
     * tombstone for it. Compared by identity.
     */
    private static final byte[] SHORT_LIVED = new byte[0];

    private static final TreeMap<byte[], byte[]> NO_ROWS =
            new TreeMap<>(Ordering$.MODULE$.<byte[]>comparatorToOrdering(Arrays::compareUnsigned));

    /** An empty set of dirty rows, for a replica whose current apply state is in RocksDB or is being written back. */
    static DirtyRows none(ApplyStateRecord applyState) {
        return new DirtyRows(NO_ROWS, applyState, 0);
    }

    /**
     * How much an entry adds to {@link #bytes}. Always above 0, because even an entry without rows has an apply state
     * that must be written back.
     */
    static long bytesOf(RowBatch entry) {
        long bytes = ROW_OVERHEAD;
        for (var row : entry.rows().entrySet()) {
            bytes += ROW_OVERHEAD + row.getKey().length + row.getValue().length;
        }
        return bytes;
    }

    boolean isEmpty() {
        return bytes == 0;
    }

    /**
     * Returns a copy with the rows of one more log entry, and with the apply state after that entry.
     *
     * @param entry must have no deleted ranges
     */
    DirtyRows plus(RowBatch entry, long entryBytes, ApplyStateRecord next) {
        var all = rows;
        for (var row : entry.rows().entrySet()) {
            boolean isShortLived = row.getValue() == RowBatch.TOMBSTONE && all.contains(row.getKey());
            all = all.updated(row.getKey(), isShortLived ? SHORT_LIVED : row.getValue());
        }
        return new DirtyRows(all, next, bytes + entryBytes);
    }

    DirtyRows with(ApplyStateRecord next) {
        return new DirtyRows(rows, next, bytes);
    }

    /** The dirty row with this key; {@link RowBatch#TOMBSTONE} if it was deleted, and null if it is not dirty. */
    byte @Nullable [] get(byte[] key) {
        var row = rows.get(key);
        return row.isEmpty() ? null : visible(row.get());
    }

    private static byte[] visible(byte[] row) {
        return row == SHORT_LIVED ? RowBatch.TOMBSTONE : row;
    }

    /** The rows or tombstones in {@code [from, to)}. */
    private Iterator<Map.Entry<byte[], byte[]>> range(byte[] from, byte[] to, boolean reverse) {
        var ascending = reverse ? null : rows.iteratorFrom(from);
        return new AbstractIterator<>() {
            private byte[] last = to;

            @Override
            protected Map.@Nullable Entry<byte[], byte[]> computeNext() {
                // The tree has no descending iterator.
                var row = ascending == null ? rows.maxBefore(last) : ascending.nextOption();
                if (row.isEmpty()) {
                    return endOfData();
                }
                last = row.get()._1();
                boolean isInRange =
                        reverse ? Arrays.compareUnsigned(last, from) >= 0 : Arrays.compareUnsigned(last, to) < 0;
                return isInRange ? Map.entry(last, visible(row.get()._2())) : endOfData();
            }
        };
    }

    /**
     * As {@link RowReader#visit}, with these rows written over older ones.
     *
     * @param older runs a visitor over the same range of the older rows, and returns whether the visitor stopped
     */
    boolean visit(
            byte[] from,
            byte[] to,
            boolean reverse,
            BiPredicate<byte[], byte[]> visitor,
            Predicate<BiPredicate<byte[], byte[]>> older) {
        var dirty = range(from, to, reverse);
        if (!dirty.hasNext()) {
            return older.test(visitor);
        }
        var merge = new RowMerge(dirty, reverse, visitor);
        return older.test(merge::visitWith) || !merge.visitRest();
    }

    /** Adds the rows to a batch in key order, in which RocksDB inserts them fastest. Called inside the guard. */
    void addTo(WriteBatch batch, Engine engine) throws RocksDBException {
        for (var all = rows.iterator(); all.hasNext(); ) {
            var row = all.next();
            byte[] key = RowKeys.row(applyState.getDataId(), row._1());
            if (visible(row._2()) != RowBatch.TOMBSTONE) {
                batch.put(key, row._2());
            } else if (row._2() != SHORT_LIVED || engine.mayHave(key)) {
                batch.delete(key);
            }
        }
    }

    /** Passes each row, or its {@link RowBatch#TOMBSTONE}. */
    void forEach(BiConsumer<byte[], byte[]> action) {
        for (var all = rows.iterator(); all.hasNext(); ) {
            var row = all.next();
            action.accept(row._1(), visible(row._2()));
        }
    }

    /** Adds the size in bytes of each key and row to {@code buckets}, which is indexed by bucket. */
    void addSizesTo(long[] buckets) {
        forEach((key, row) -> buckets[RowLayout.bucketOf(key)] += key.length + row.length);
    }
}
