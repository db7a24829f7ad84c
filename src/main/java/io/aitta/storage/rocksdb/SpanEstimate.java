package io.aitta.storage.rocksdb;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.Expiry;
import io.aitta.kv.rows.FieldKey;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.Selection;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.types.PackedRows;
import io.aitta.proto.record.v1.StoredValue;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.IntFunction;
import org.rocksdb.RocksDBException;

/**
 * Counts the keys of a span. If there are few, all are counted. Otherwise it counts the first ones and extrapolates
 * with RocksDB's estimates of sizes. On disk, RocksDB knows the sizes of blocks, which are converted to rows with the
 * average size of the counted rows. For memtables, RocksDB estimates the number of rows, with an error of a fifth or
 * more for any range. Each bucket is estimated separately, so these errors largely cancel each other out.
 *
 * <p>The elements of collections are counted in the same way, in a second pass. That pass also meets the chunks of large strings.
 * If both are in one span and have not been flushed yet, the size may be off by a factor of two.
 *
 * <p>The error is typically below 5 % if keys and values have about the same size everywhere. Overwritten, removed and
 * expired rows count until they are compacted, so after many such writes the estimate may be several times too high.
 */
final class SpanEstimate {
    /** The maximum number of rows that are counted one by one. */
    static final int COUNTED = 10_000;

    /** Large elements are counted one by one only up to this size in all. */
    private static final int COUNTED_ELEMENT_BYTES = 16 << 20;

    /** The bytes that RocksDB stores in addition to each row's key. */
    private static final int ROW_OVERHEAD = Long.BYTES;

    private static final int TRIES = 3;

    private SpanEstimate() {}

    /** Called inside the {@link CloseGuard}. The selection must not be ordered. */
    static ReplicaStore.Estimate of(Engine engine, RowSnapshot snapshot, Selection selection, long nowMillis)
            throws RocksDBException {
        long keys = 0;
        long bytes = 0;
        long chunkedBytes = 0;
        var collections = new HashSet<ByteString>();
        long expiring = 0;
        double ttlMillis = 0;
        long rowBytes = 0;
        double times = 1;
        boolean isExact = true;
        int firstBucket = Integer.MAX_VALUE;
        var scan = new BucketScan(snapshot, RowLayout.VALUE, selection, null);
        for (int looked = 0; scan.next(); looked++) {
            byte[] key = snapshot.rowKey();
            firstBucket = Math.min(firstBucket, RowLayout.bucketOf(key));
            if (looked == COUNTED) {
                var parts = parts(
                        snapshot,
                        firstBucket,
                        scan.lastBucket(),
                        bucket -> RowLayout.valuesStart(bucket, selection.span()),
                        bucket -> RowLayout.valuesEnd(bucket, selection.span()));
                int seen = RowLayout.bucketOf(key) - firstBucket + 1;
                times = extrapolationFactor(engine, parts, seen, (double) rowBytes / COUNTED);
                isExact = false;
                break;
            }
            var value = snapshot.value();
            rowBytes += RowKeys.DATA_ID_BYTES + key.length + ROW_OVERHEAD + value.length;
            var stored = Rows.parse(StoredValue.parser(), value);
            if (!Expiry.isExpired(stored, nowMillis) && !LeaseKeys.contains(RowLayout.keyIn(key))) {
                keys++;
                bytes += key.length - RowLayout.PREFIX_BYTES + inlineBytes(stored);
                chunkedBytes += chunkedBytes(stored);
                if (selection.sizesElements() && hasElementRows(stored)) {
                    collections.add(RowLayout.keyIn(key));
                }
            }
            if (stored.getExpiresAtMillis() > nowMillis) {
                expiring++;
                ttlMillis += stored.getExpiresAtMillis() - nowMillis;
            }
        }
        double outsideRowsOfKeys = chunkedBytes * times;
        if (selection.sizesElements() && !(isExact && collections.isEmpty())) {
            var elements = elementsOf(engine, snapshot, selection, collections);
            isExact &= elements.isExact();
            outsideRowsOfKeys = isExact ? chunkedBytes + elements.ofKnownCollections() : elements.all();
        }
        return new ReplicaStore.Estimate(
                Math.round(keys * times),
                Math.round(bytes * times + outsideRowsOfKeys),
                Math.round(expiring * times),
                Math.round(ttlMillis / Math.max(1, expiring)),
                isExact);
    }

    /** The size of the string or the packed collection in a key's own row. */
    static int inlineBytes(StoredValue row) {
        return row.getFields() == 0
                ? row.getValue().size()
                : row.getPackedRows().size();
    }

    /** The size of a key's chunks; 0 unless it is a chunked string. */
    static long chunkedBytes(StoredValue row) {
        if (!Chunks.isChunked(row)) {
            return 0;
        }
        return Chunks.isLargeBitmap(row) ? Chunks.storedBytes(row) : Chunks.length(row);
    }

    /** Whether a key is a collection whose size does not follow from the key's own row. */
    static boolean hasElementRows(StoredValue row) {
        return row.getFields() > 0 && !Chunks.isChunked(row) && !PackedRows.isPacked(row);
    }

    /**
     * The size of the rows of elements, without the keys of their collections.
     *
     * @param all includes the chunks of strings, and collections that have expired
     * @param ofKnownCollections meaningful only if the size is exact
     */
    private record ElementBytes(double all, long ofKnownCollections, boolean isExact) {}

    private static ElementBytes elementsOf(
            Engine engine, RowSnapshot snapshot, Selection selection, Set<ByteString> collections)
            throws RocksDBException {
        var owned = SlotRanges.of(snapshot.applyState());
        int firstBucket = Math.max(owned.firstBucket(), selection.slots().firstBucket());
        int lastBucket = Math.min(owned.lastBucket(), selection.slots().lastBucket());
        IntFunction<byte[]> start = bucket -> RowLayout.fieldsStart(bucket, selection.span());
        IntFunction<byte[]> end = bucket -> RowLayout.fieldsEnd(bucket, selection.span());
        long all = 0;
        long known = 0;
        long rows = 0;
        long rowBytes = 0;
        for (int bucket = firstBucket; bucket <= lastBucket; bucket++) {
            byte[] to = end.apply(bucket);
            for (snapshot.seek(start.apply(bucket));
                    snapshot.isAtRow() && Arrays.compareUnsigned(snapshot.rowKey(), to) < 0;
                    snapshot.next()) {
                if (rows == COUNTED || rowBytes >= COUNTED_ELEMENT_BYTES) {
                    var parts = parts(snapshot, firstBucket, lastBucket, start, end);
                    double times =
                            extrapolationFactor(engine, parts, bucket - firstBucket + 1, (double) rowBytes / rows);
                    return new ElementBytes(all * times, known, false);
                }
                var field = FieldKey.of(RowLayout.keyIn(snapshot.rowKey()));
                int valueBytes = snapshot.valueLength();
                rows++;
                rowBytes += RowKeys.DATA_ID_BYTES + snapshot.rowKey().length + ROW_OVERHEAD + valueBytes;
                all += field.name().size() + valueBytes;
                known += collections.contains(field.key()) ? field.name().size() + valueBytes : 0;
            }
        }
        return new ElementBytes(all, known, true);
    }

    /**
     * The range of rows in each bucket. The range that contains the snapshot's current row is split in two at that
     * row, to separate the counted rows from the others.
     */
    private static List<RowKeys.Range> parts(
            RowSnapshot snapshot, int firstBucket, int lastBucket, IntFunction<byte[]> start, IntFunction<byte[]> end) {
        int dataId = snapshot.applyState().getDataId();
        var parts = new ArrayList<RowKeys.Range>();
        for (int bucket = firstBucket; bucket <= lastBucket; bucket++) {
            byte[] from = RowKeys.row(dataId, start.apply(bucket));
            if (bucket == RowLayout.bucketOf(snapshot.rowKey())) {
                byte[] current = RowKeys.row(dataId, snapshot.rowKey());
                parts.add(new RowKeys.Range(from, current));
                from = current;
            }
            parts.add(new RowKeys.Range(from, RowKeys.row(dataId, end.apply(bucket))));
        }
        return parts;
    }

    /**
     * The factor by which the counted rows are extrapolated: the estimated number of rows in all parts, divided by the
     * estimate for the first {@code seen} parts. At least 1.
     *
     * @param rowBytes the average size of the rows that were counted
     */
    private static double extrapolationFactor(Engine engine, List<RowKeys.Range> parts, int seen, double rowBytes)
            throws RocksDBException {
        double rowBytesInFiles = rowBytes * engine.filesToRows();
        return Engine.withRanges(parts, ranges -> {
            long[] inMemory;
            var fileBytes = engine.approximateFileBytes(ranges);
            long[] before;
            int tries = 0;
            do {
                // Repeat if a flush has changed the files meanwhile, because its rows would be counted twice or not at
                // all.
                before = fileBytes;
                inMemory = engine.approximateRowsInMemory(ranges);
                fileBytes = engine.approximateFileBytes(ranges);
            } while (!Arrays.equals(before, fileBytes) && ++tries < TRIES);
            double known = 0;
            double other = 0;
            for (int i = 0; i < fileBytes.length; i++) {
                double has = fileBytes[i] / rowBytesInFiles + inMemory[i];
                if (i < seen) {
                    known += has;
                } else {
                    other += has;
                }
            }
            return known == 0 ? 1 : 1 + other / known;
        });
    }
}
