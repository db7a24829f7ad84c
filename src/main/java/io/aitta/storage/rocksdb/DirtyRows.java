package io.aitta.storage.rocksdb;

import com.google.common.collect.AbstractIterator;
import io.aitta.kv.rows.RowBatch;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowMerge;
import io.aitta.kv.rows.RowReader;
import io.aitta.proto.record.v1.ApplyStateRecord;
import java.util.Iterator;
import java.util.Map;
import java.util.function.BiConsumer;
import java.util.function.BiPredicate;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * The rows of consecutive entries that RocksDB does not have yet, with the apply state after the last of these entries.
 * It shows {@link RowVersions} as of one sequence number, so a reader that holds this object has a snapshot.
 *
 * @param sequence the number of entries; later versions in {@code rows} are ignored
 * @param bytes the heap that the rows take. Overwritten rows count too, as in a memtable
 * @param storedSequence the number of entries whose rows RocksDB is known to have
 */
record DirtyRows(RowVersions rows, int sequence, ApplyStateRecord applyState, long bytes, int storedSequence) {
    /** What an entry counts without its rows, in bytes. Even then it has an apply state that must be written back. */
    private static final int ENTRY_OVERHEAD = 80;

    /** Shared by all empty instances, so it must never be modified. */
    private static final RowVersions NO_ROWS = new RowVersions();

    /** An empty set of dirty rows, for a replica whose current apply state is in RocksDB or is being written back. */
    static DirtyRows none(ApplyStateRecord applyState) {
        return new DirtyRows(NO_ROWS, 0, applyState, 0, 0);
    }

    /** The most that an entry adds to {@link #bytes}. */
    static long maxBytesOf(RowBatch entry) {
        return ENTRY_OVERHEAD + RowVersions.maxBytesOf(entry);
    }

    boolean isEmpty() {
        return sequence == 0;
    }

    /**
     * Returns the dirty rows after one more log entry, with the apply state after that entry. This object still shows
     * the same rows afterwards, but no other entry can be added to it.
     *
     * @param entry must have no deleted ranges
     */
    DirtyRows plus(RowBatch entry, ApplyStateRecord next) {
        var all = isEmpty() ? new RowVersions() : rows;
        long addedBytes = ENTRY_OVERHEAD + all.add(entry, sequence + 1);
        return new DirtyRows(all, sequence + 1, next, bytes + addedBytes, 0);
    }

    DirtyRows with(ApplyStateRecord next) {
        return new DirtyRows(rows, sequence, next, bytes, storedSequence);
    }

    /** These rows, once those of so many entries are in RocksDB. Only {@link #addTo} leaves them out. */
    DirtyRows storedUpTo(int entries) {
        return new DirtyRows(rows, sequence, applyState, bytes, entries);
    }

    /** The dirty row with this key; {@link RowBatch#TOMBSTONE} if it was deleted, and null if it is not dirty. */
    byte @Nullable [] get(byte[] key) {
        return isEmpty() ? null : rows.get(key, sequence);
    }

    /** The rows or tombstones in {@code [from, to)}. */
    private Iterator<Map.Entry<byte[], byte[]>> range(byte[] from, byte[] to, boolean reverse) {
        var range = rows.range(from, to, reverse);
        return new AbstractIterator<>() {
            @Override
            protected Map.@Nullable Entry<byte[], byte[]> computeNext() {
                while (range.hasNext()) {
                    var row = range.next();
                    byte[] content = row.contentAt(sequence);
                    if (content != null) {
                        return Map.entry(row.key, content);
                    }
                }
                return endOfData();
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
        var dirty = isEmpty() ? null : range(from, to, reverse);
        if (dirty == null || !dirty.hasNext()) {
            return older.test(visitor);
        }
        var merge = new RowMerge(dirty, reverse, visitor);
        return older.test(merge::visitWith) || !merge.visitRest();
    }

    /** Adds the rows to a batch in key order, in which RocksDB inserts them fastest. Called inside the guard. */
    void addTo(WriteBatch batch, Engine engine) throws RocksDBException {
        for (var row : rows.allInOrder()) {
            byte[] content = row.contentAt(sequence);
            if (content == null || storedSequence > 0 && content == row.contentAt(storedSequence)) {
                continue;
            }
            byte[] key = RowKeys.row(applyState.getDataId(), row.key);
            if (content != RowBatch.TOMBSTONE) {
                batch.put(key, content);
            } else if (!row.isRewritten() || engine.mayHave(key)) {
                // RocksDB may never have had a row that was deleted while it was dirty, and then needs no tombstone.
                batch.delete(key);
            }
        }
    }

    /** Passes each row, or its {@link RowBatch#TOMBSTONE}, in any order. */
    void forEach(BiConsumer<byte[], byte[]> action) {
        for (var row : rows.all()) {
            byte[] content = row.contentAt(sequence);
            if (content != null) {
                action.accept(row.key, content);
            }
        }
    }

    /** Adds the size in bytes of each key and row to {@code buckets}, which is indexed by bucket. */
    void addSizesTo(long[] buckets) {
        forEach((key, row) -> buckets[RowLayout.bucketOf(key)] += key.length + row.length);
    }
}
