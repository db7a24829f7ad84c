package io.aitta.kv.rows;

import static com.google.common.base.Preconditions.checkArgument;
import static java.util.Objects.requireNonNull;

import com.google.common.collect.Lists;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.function.BiPredicate;
import org.jspecify.annotations.Nullable;

/**
 * Row writes that are not in the store yet, sorted and with the last write of each row only. It is both what a replica
 * writes for a log entry and the overlay through which a primary reads its uncommitted entries, like RocksDB's
 * {@code WriteBatchWithIndex}. Not thread-safe.
 */
public final class RowBatch implements RowLayout.Writer {

    /** Stands for a deleted row in {@link #rows()}. Compare it by identity. */
    public static final byte[] TOMBSTONE = new byte[0];

    private static final Comparator<byte[]> ORDER = Arrays::compareUnsigned;

    private static final NavigableMap<byte[], byte[]> NO_RANGES =
            Collections.unmodifiableNavigableMap(new TreeMap<>(ORDER));

    private record Undo(Map<byte[], byte[]> map, byte[] key, byte @Nullable [] previous) {}

    private final TreeMap<byte[], byte[]> rows = new TreeMap<>(ORDER);
    /** Most batches delete no range, so this is {@link #NO_RANGES} until one is deleted. */
    private NavigableMap<byte[], byte[]> deletedRanges = NO_RANGES;

    /** The undo log of the writes since the savepoint; null if no savepoint has been set. */
    private @Nullable List<Undo> undo;

    /**
     * The deleted ranges, which are disjoint: each map entry is a range from its key (inclusive) to its value
     * (exclusive). The caller must apply these deletions before it writes the {@link #rows()}.
     */
    public NavigableMap<byte[], byte[]> deletedRanges() {
        return deletedRanges == NO_RANGES ? NO_RANGES : Collections.unmodifiableNavigableMap(deletedRanges);
    }

    /** The new rows, or {@link #TOMBSTONE}, in key order. */
    public NavigableMap<byte[], byte[]> rows() {
        return Collections.unmodifiableNavigableMap(rows);
    }

    /** The number of different rows that are written or deleted, without those of deleted ranges. */
    public int size() {
        return rows.size();
    }

    /** The size of those rows with their keys. */
    public long bytes() {
        long bytes = 0;
        for (var row : rows.entrySet()) {
            bytes += row.getKey().length + row.getValue().length;
        }
        return bytes;
    }

    @Override
    public void put(byte[] key, byte[] row) {
        set(rows, key, row);
    }

    @Override
    public void delete(byte[] key) {
        set(rows, key, TOMBSTONE);
    }

    @Override
    public void deleteRange(byte[] from, byte[] to) {
        checkArgument(ORDER.compare(from, to) <= 0, "a deleted range ends before it begins");
        if (!rows.isEmpty()) {
            List.copyOf(rows.subMap(from, to).keySet()).forEach(key -> set(rows, key, null));
        }
        if (deletedRanges == NO_RANGES) {
            deletedRanges = new TreeMap<>(ORDER);
            set(deletedRanges, from, to);
            return;
        }
        var before = deletedRanges.floorEntry(from);
        byte[] start = before != null && ORDER.compare(before.getValue(), from) >= 0 ? before.getKey() : from;
        byte[] end = to;
        for (byte[] merged :
                List.copyOf(deletedRanges.subMap(start, true, to, true).keySet())) {
            end = later(end, requireNonNull(deletedRanges.get(merged)));
            set(deletedRanges, merged, null);
        }
        set(deletedRanges, start, end);
    }

    private void set(Map<byte[], byte[]> map, byte[] key, byte @Nullable [] valueOrNull) {
        byte[] previous = valueOrNull == null ? map.remove(key) : map.put(key, valueOrNull);
        if (undo != null) {
            undo.add(new Undo(map, key, previous));
        }
    }

    /** Sets the point to which {@link #rollBack} returns. */
    public void savepoint() {
        if (undo == null) {
            undo = new ArrayList<>();
        } else {
            undo.clear();
        }
    }

    public void rollBack() {
        var steps = requireNonNull(undo, "there is no savepoint");
        undo = null;
        for (int i = steps.size() - 1; i >= 0; i--) {
            set(steps.get(i).map(), steps.get(i).key(), steps.get(i).previous());
        }
        savepoint();
    }

    /** A live view of the rows as they will be once this batch is written over {@code base}. */
    public RowReader over(RowReader base) {
        return new RowReader() {
            @Override
            public byte @Nullable [] get(byte[] key) {
                byte[] row = rows.get(key);
                if (row != null) {
                    return row == TOMBSTONE ? null : row;
                }
                var range = deletedRanges.floorEntry(key);
                return range != null && ORDER.compare(key, range.getValue()) < 0 ? null : base.get(key);
            }

            @Override
            public boolean visit(byte[] from, byte[] to, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
                var written = rows.subMap(from, true, to, false);
                var merge = new RowMerge(
                        (reverse ? written.descendingMap() : written).entrySet().iterator(), reverse, visitor);
                var ranges = undeleted(from, to);
                for (var range : reverse ? Lists.reverse(ranges) : ranges) {
                    if (base.visit(range.getKey(), range.getValue(), reverse, merge::visitWith)) {
                        return true;
                    }
                }
                return !merge.visitRest();
            }

            @Override
            public byte[] lowerBound(byte[] from) {
                byte[] stored = base.lowerBound(from);
                byte[] written = rows.ceilingKey(from);
                return written != null && ORDER.compare(written, stored) < 0 ? written : stored;
            }

            @Override
            public Failure corrupt(String evidence) {
                return base.corrupt(evidence);
            }
        };
    }

    /**
     * The parts of a range that are outside the deleted ranges. Reading only these parts from the base avoids iterating
     * over deleted rows, however many there are.
     */
    private List<Map.Entry<byte[], byte[]>> undeleted(byte[] from, byte[] to) {
        if (deletedRanges.isEmpty()) {
            return ORDER.compare(from, to) < 0 ? List.of(Map.entry(from, to)) : List.of();
        }
        var ranges = new ArrayList<Map.Entry<byte[], byte[]>>(1);
        var before = deletedRanges.floorEntry(from);
        byte[] next = before == null ? from : later(from, before.getValue());
        for (var range : deletedRanges.subMap(from, false, to, false).entrySet()) {
            ranges.add(Map.entry(next, range.getKey()));
            next = range.getValue();
        }
        if (ORDER.compare(next, to) < 0) {
            ranges.add(Map.entry(next, to));
        }
        return ranges;
    }

    private static byte[] later(byte[] one, byte[] other) {
        return ORDER.compare(one, other) >= 0 ? one : other;
    }
}
