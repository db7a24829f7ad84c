package io.aitta.storage.rocksdb;

import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.Expiry;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.Selection;
import io.aitta.proto.record.v1.StoredValue;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.rocksdb.RocksDBException;

/**
 * Counts the keys of a span. If there are few, all are counted. Otherwise it counts the first ones and extrapolates
 * with RocksDB's estimates of sizes. On disk, RocksDB knows the sizes of blocks, which are converted to rows with the
 * average size of the counted rows. For memtables, RocksDB estimates the number of rows, with an error of a fifth or
 * more for any range. Each bucket is estimated separately, so these errors largely cancel each other out.
 *
 * <p>The error is typically below 5 % if keys and values have about the same size everywhere. Overwritten, removed and
 * expired rows count until they are compacted, so after many such writes the estimate may be several times too high.
 */
final class SpanEstimate {
    /** The maximum number of rows that are counted one by one. */
    static final int COUNTED = 10_000;

    /** The bytes that RocksDB stores in addition to each row's key. */
    private static final int ROW_OVERHEAD = Long.BYTES;

    private static final int TRIES = 3;

    private SpanEstimate() {}

    /** Called inside the {@link CloseGuard}. The selection must not be ordered. */
    static ReplicaStore.Estimate of(Engine engine, RowSnapshot snapshot, Selection selection, long nowMillis)
            throws RocksDBException {
        long keys = 0;
        long bytes = 0;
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
                var parts = parts(snapshot, selection.span(), firstBucket, scan.lastBucket());
                int seen = RowLayout.bucketOf(key) - firstBucket + 1;
                times = extrapolationFactor(engine, parts, seen, (double) rowBytes / COUNTED);
                isExact = false;
                break;
            }
            var value = snapshot.value();
            rowBytes += RowKeys.DATA_ID_BYTES + key.length + ROW_OVERHEAD + value.length;
            var stored = Rows.parse(StoredValue.parser(), value);
            if (!Expiry.isExpired(stored, nowMillis)) {
                keys++;
                long size = Chunks.isLargeBitmap(stored) ? Chunks.storedBytes(stored) : Chunks.length(stored);
                bytes += key.length - RowLayout.PREFIX_BYTES + size;
            }
            if (stored.getExpiresAtMillis() > nowMillis) {
                expiring++;
                ttlMillis += stored.getExpiresAtMillis() - nowMillis;
            }
        }
        return new ReplicaStore.Estimate(
                Math.round(keys * times),
                Math.round(bytes * times),
                Math.round(expiring * times),
                Math.round(ttlMillis / Math.max(1, expiring)),
                isExact);
    }

    /**
     * The span's key range in each bucket. The range that contains the snapshot's current row is split in two at that
     * row, to separate the counted rows from the others.
     */
    private static List<RowKeys.Range> parts(RowSnapshot snapshot, KeySpan span, int firstBucket, int lastBucket) {
        int dataId = snapshot.applyState().getDataId();
        var parts = new ArrayList<RowKeys.Range>();
        for (int bucket = firstBucket; bucket <= lastBucket; bucket++) {
            byte[] from = RowKeys.row(dataId, RowLayout.valuesStart(bucket, span));
            if (bucket == RowLayout.bucketOf(snapshot.rowKey())) {
                byte[] current = RowKeys.row(dataId, snapshot.rowKey());
                parts.add(new RowKeys.Range(from, current));
                from = current;
            }
            parts.add(new RowKeys.Range(from, RowKeys.row(dataId, RowLayout.valuesEnd(bucket, span))));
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
