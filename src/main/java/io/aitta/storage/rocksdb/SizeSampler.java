package io.aitta.storage.rocksdb;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.FieldKey;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.kv.types.PackedRows;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.ValueType;
import io.aitta.storage.rocksdb.RowKeys.Range;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.LongSummaryStatistics;
import java.util.Map;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.rocksdb.RocksDBException;

/**
 * Samples the rows of a replica's keys in proportion to their size, with a number of seeks that is logarithmic in the size
 * of the replica.
 *
 * <p>The rows are halved repeatedly, as in {@link RandomSeek}, and the halves share the {@link Picks} in proportion to RocksDB's
 * estimates of their sizes. A part without a pick is dropped. A part that is small enough for its picks is read, as a leaf.
 * The sum of the leaves' real sizes times their weights is the Horvitz-Thompson estimator of the whole size. So compression,
 * deleted rows and the errors of RocksDB's estimates add variance, but no bias. A small replica is read completely.
 */
public final class SizeSampler {
    /** Added to each estimate, because RocksDB estimates in whole blocks, and a part that has rows may be estimated as empty. */
    public static final long MIN_WEIGHT_BYTES = 4 << 10;

    /** A part is tried as a leaf if its estimated size for each pick is at most this. */
    private static final long LEAF_ESTIMATE_BYTES = 16 << 10;

    private static final int ROWS_PER_PICK = 128;
    private static final int BYTES_PER_PICK = 128 << 10;

    /** Limits the memory of a leaf, to 4,096 rows and 4 MiB. */
    private static final int MAX_PICKS_PER_LEAF = 32;

    /**
     * Adjacent rows. A part that was dropped is a leaf too, with the weight 0 and no keys.
     *
     * @param picks gives the weight of the rows
     */
    public record Leaf(Picks picks, List<KeyRows> keys) {}

    /**
     * Rows of one key in a leaf: either the key's own row, or some of the rows of its elements.
     *
     * @param expiresAtMillis 0: never
     * @param elementRows how many rows the whole key has beside its own
     * @param bytes the size of the {@code rows} that were read, with their row keys
     */
    public record KeyRows(
            ByteString key,
            ValueType type,
            long expiresAtMillis,
            long elementRows,
            boolean areElements,
            long rows,
            long bytes) {
        private static KeyRows of(ByteString key, StoredValue header, boolean areElements, long rows, long bytes) {
            long elementRows = PackedRows.isPacked(header) ? 0 : header.getFields();
            return new KeyRows(
                    key, ValueTypes.of(header), header.getExpiresAtMillis(), elementRows, areElements, rows, bytes);
        }
    }

    /**
     * @param ranges of row keys as in {@link RowLayout}, in order, each within one bucket and type
     * @param leafBytes replaces {@link #LEAF_ESTIMATE_BYTES}, and shrinks whenever a leaf has turned out too large
     */
    private record Part(List<Range> ranges, long estimate, Picks picks, long leafBytes) {}

    private final RowSnapshot snapshot;
    private final KeySpan span;
    private final Consumer<Leaf> leaves;

    /** These parts are disjoint, and each has a pick or expects one. So there are at most twice as many as picks. */
    private final Deque<Part> pending = new ArrayDeque<>();

    SizeSampler(RowSnapshot snapshot, KeySpan span, Consumer<Leaf> leaves) {
        this.snapshot = snapshot;
        this.span = span;
        this.leaves = leaves;
    }

    /** Returns false if it has stopped because it was late. Called inside the {@link CloseGuard}. */
    boolean sample(Picks picks, BooleanSupplier isLate) throws RocksDBException {
        var slots = SlotRanges.of(snapshot.applyState()).intersection(span.slots());
        if (slots.isEmpty()) {
            return true;
        }
        var ranges = new ArrayList<Range>();
        for (int bucket = slots.get().firstBucket(); bucket <= slots.get().lastBucket(); bucket++) {
            ranges.add(new Range(RowLayout.fieldsStart(bucket, span), RowLayout.fieldsEnd(bucket, span)));
            ranges.add(new Range(RowLayout.valuesStart(bucket, span), RowLayout.valuesEnd(bucket, span)));
        }
        add(new Part(ranges, estimate(ranges), picks, LEAF_ESTIMATE_BYTES));
        while (!pending.isEmpty()) {
            if (isLate.getAsBoolean()) {
                return false;
            }
            visit(pending.pop());
        }
        return true;
    }

    private void add(Part part) {
        if (part.picks.weight() > 0) {
            pending.push(part);
        } else {
            leaves.accept(new Leaf(part.picks, List.of()));
        }
    }

    private void visit(Part part) throws RocksDBException {
        int picks = (int) Math.max(1, Math.min(part.picks.expected(), MAX_PICKS_PER_LEAF));
        if (part.estimate > picks * part.leafBytes) {
            halve(part, part.leafBytes);
        } else if (!read(part, picks)) {
            halve(part, part.leafBytes / 4);
        }
    }

    private void halve(Part part, long leafBytes) throws RocksDBException {
        var ranges = part.ranges.size() > 1 ? part.ranges : halvesOf(part.ranges.get(0));
        if (ranges.size() < 2) {
            // There is at most one row, which always fits.
            read(new Part(ranges, 0, part.picks, 0), 1);
            return;
        }
        var lower = ranges.subList(0, ranges.size() / 2);
        var upper = ranges.subList(ranges.size() / 2, ranges.size());
        long lowerBytes = estimate(lower);
        long upperBytes = estimate(upper);
        double cut = (double) (lowerBytes + MIN_WEIGHT_BYTES) / (lowerBytes + upperBytes + 2 * MIN_WEIGHT_BYTES);
        add(new Part(upper, upperBytes, part.picks.part(cut, 1), leafBytes));
        add(new Part(lower, lowerBytes, part.picks.part(0, cut), leafBytes));
    }

    /** Two ranges that have rows, unless the range has fewer than two rows. */
    private List<Range> halvesOf(Range range) throws RocksDBException {
        snapshot.seek(range.from());
        if (!isIn(range)) {
            return List.of();
        }
        byte[] first = snapshot.rowKey();
        snapshot.seekBefore(range.to());
        byte[] last = snapshot.rowKey();
        if (Arrays.equals(first, last)) {
            return List.of(new Range(first, range.to()));
        }
        // Cut at a row key, so that the block of a huge row before the cut is estimated with the half that has the row.
        snapshot.seek(RowLayout.between(first, last));
        byte[] cut = snapshot.isAtRow() ? snapshot.rowKey() : last;
        return List.of(new Range(first, cut), new Range(cut, range.to()));
    }

    private long estimate(List<Range> ranges) throws RocksDBException {
        if (span.equals(KeySpan.ALL) && !snapshot.applyState().hasRequestWindows()) {
            // Only small rows, such as the expiry index, lie between the ranges.
            return snapshot.approximateBytes(
                    ranges.get(0).from(), ranges.get(ranges.size() - 1).to());
        }
        long bytes = 0;
        for (var range : ranges) {
            bytes += snapshot.approximateBytes(range.from(), range.to());
        }
        return bytes;
    }

    /** Passes a part on as a leaf, unless it has more rows or bytes than this many picks may read. */
    private boolean read(Part part, int picks) throws RocksDBException {
        var keys = new ArrayList<KeyRows>();
        var elements = new LinkedHashMap<ByteString, LongSummaryStatistics>();
        long rows = 0;
        long bytes = 0;
        for (var range : part.ranges) {
            for (snapshot.seek(range.from()); isIn(range); snapshot.next()) {
                long size = (long) snapshot.rowKey().length + snapshot.valueLength();
                bytes += size;
                if (++rows > 1 && (rows > (long) picks * ROWS_PER_PICK || bytes > (long) picks * BYTES_PER_PICK)) {
                    return false;
                }
                var key = RowLayout.keyIn(snapshot.rowKey());
                if (RowLayout.typeOf(snapshot.rowKey()) == RowLayout.VALUE) {
                    keys.add(KeyRows.of(key, header(), false, 1, size));
                } else {
                    elements.computeIfAbsent(FieldKey.of(key).key(), _ -> new LongSummaryStatistics())
                            .accept(size);
                }
            }
        }
        addWithHeaders(elements, keys);
        leaves.accept(new Leaf(part.picks, keys));
        return true;
    }

    private void addWithHeaders(Map<ByteString, LongSummaryStatistics> elements, List<KeyRows> keys)
            throws RocksDBException {
        for (var ofKey : elements.entrySet()) {
            byte[] rowKey = RowLayout.value(ofKey.getKey());
            snapshot.seek(rowKey);
            if (snapshot.isAtRow() && Arrays.equals(snapshot.rowKey(), rowKey)) {
                var sizes = ofKey.getValue();
                keys.add(KeyRows.of(ofKey.getKey(), header(), true, sizes.getCount(), sizes.getSum()));
            }
        }
    }

    private StoredValue header() {
        return Rows.parse(StoredValue.parser(), snapshot.value());
    }

    private boolean isIn(Range range) throws RocksDBException {
        return snapshot.isAtRow() && Arrays.compareUnsigned(snapshot.rowKey(), range.to()) < 0;
    }
}
