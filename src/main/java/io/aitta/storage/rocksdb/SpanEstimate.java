package io.aitta.storage.rocksdb;

import com.google.protobuf.ByteString;
import io.aitta.kv.KeySpan;
import io.aitta.kv.RowLayout;
import io.aitta.proto.record.v1.StoredValue;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.rocksdb.RocksDBException;

/**
 * Counts the keys of a span. If there are few, all are counted. Otherwise it counts the first ones and extrapolates
 * with RocksDB's estimates of sizes. On disk, RocksDB knows the sizes of blocks, which are converted to rows with the
 * average row that was counted. In memory it estimates the number of rows, with an error of a fifth or more for any
 * range. So it is asked for many small ranges, whose errors cancel each other out.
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

    private static final int PART = COUNTED / 20;
    /** The number of ranges into which the rest of the span is divided. */
    private static final int OTHER_PARTS = 64;
    /** The number of bytes that are used to compare two keys: as many as fit into a positive long. */
    private static final int SIGNIFICANT_BYTES = Long.BYTES - 1;

    private SpanEstimate() {}

    /** Called inside the {@link CloseGuard}. */
    static ReplicaStore.Estimate of(Engine engine, int dataId, RowSnapshot snapshot, KeySpan span, long nowMillis)
            throws RocksDBException {
        long keys = 0;
        long bytes = 0;
        int beforeKey = RowKeys.row(dataId, 0, RowLayout.VALUE, ByteString.EMPTY).length + ROW_OVERHEAD;
        long rowBytes = 0;
        int looked = 0;
        var bounds = new ArrayList<ByteString>();
        for (snapshot.seek(RowLayout.VALUE, span.from()); snapshot.isAt(RowLayout.VALUE); snapshot.next()) {
            var key = snapshot.row();
            if (!span.contains(key)) {
                break;
            }
            if (looked % PART == 0) {
                bounds.add(key);
            }
            if (looked++ == COUNTED) {
                double times = timesMore(engine, dataId, snapshot, span, bounds, (double) rowBytes / COUNTED);
                return new ReplicaStore.Estimate(Math.round(keys * times), Math.round(bytes * times), false);
            }
            var value = snapshot.value();
            rowBytes += beforeKey + key.size() + value.length;
            var stored = Rows.parse(StoredValue.parser(), value);
            if (stored.getExpiresAtMillis() == 0 || stored.getExpiresAtMillis() > nowMillis) {
                keys++;
                bytes += key.size() + stored.getValue().size();
            }
        }
        return new ReplicaStore.Estimate(keys, bytes, true);
    }

    /**
     * The number of rows in the span, divided by the number of rows that were counted; at least 1.
     *
     * @param bounds the bounds of the parts that were examined
     * @param rowBytes the average size of the rows that were examined
     */
    private static double timesMore(
            Engine engine, int dataId, RowSnapshot snapshot, KeySpan span, List<ByteString> bounds, double rowBytes)
            throws RocksDBException {
        int generation = snapshot.applyState().getGeneration();
        int seen = bounds.size() - 1;
        var end = RowKeys.valuesEnd(dataId, generation, span);
        var rows = new ArrayList<byte[]>();
        bounds.forEach(key -> rows.add(RowKeys.row(dataId, generation, RowLayout.VALUE, key)));
        snapshot.seekBefore(end);
        if (snapshot.isAt(RowLayout.VALUE)) {
            between(bounds.get(seen), snapshot.row())
                    .forEach(key -> rows.add(RowKeys.row(dataId, generation, RowLayout.VALUE, key)));
        }
        rows.add(end);
        double rowBytesInFiles = rowBytes * engine.filesToRows();
        return Engine.between(rows, ranges -> {
            long[] inMemory;
            var fileBytes = engine.approximateFileBytes(ranges);
            long[] before;
            int tries = 0;
            do {
                // Rows that are flushed concurrently would be counted twice or not at all.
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

    /** Keys that divide the range between two keys into about equal parts. The range is not read for this. */
    private static List<ByteString> between(ByteString first, ByteString last) {
        int same = 0;
        while (same < Math.min(first.size(), last.size()) && first.byteAt(same) == last.byteAt(same)) {
            same++;
        }
        long low = significantBytes(first, same);
        long step = (significantBytes(last, same) - low) / OTHER_PARTS;
        var keys = new ArrayList<ByteString>();
        for (int i = 1; step > 0 && i < OTHER_PARTS; i++) {
            var bytes = ByteBuffer.allocate(Long.BYTES).putLong(low + i * step).array();
            keys.add(first.substring(0, same)
                    .concat(ByteString.copyFrom(bytes, Long.BYTES - SIGNIFICANT_BYTES, SIGNIFICANT_BYTES)));
        }
        return keys;
    }

    /** The {@link #SIGNIFICANT_BYTES} bytes of the key from position {@code from} on, as a number. */
    private static long significantBytes(ByteString key, int from) {
        long number = 0;
        for (int i = from; i < from + SIGNIFICANT_BYTES; i++) {
            number = number << Byte.SIZE | (i < key.size() ? key.byteAt(i) & 0xff : 0);
        }
        return number;
    }
}
