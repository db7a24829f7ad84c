package io.aitta.kv.coordinator;

import com.google.common.collect.Sets;
import java.util.Arrays;
import java.util.Comparator;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.BiPredicate;
import org.jspecify.annotations.Nullable;

/**
 * A cache of the rows that a turn has fetched from the partitions. It also records which rows and ranges are known to
 * be empty. The rows are locked, so they stay valid until the turn ends, and an evicted row can be fetched again. Not
 * thread-safe.
 */
final class FetchedRows {

    /** The result of {@link #get} for a row that is known not to exist. Compare it by identity. */
    static final byte[] ABSENT = new byte[0];

    private static final Comparator<byte[]> ORDER = Arrays::compareUnsigned;

    /** The heap that a row takes beyond its key and its value: a tree entry and two array headers. */
    private static final int ROW_OVERHEAD = 80;

    /** Large enough for several responses, even if the size limit of requests is very low. */
    private static final long MIN_CAPACITY_BYTES = 8 << 20;

    /** How far a visit has come. */
    sealed interface Visit {
        /** @param isStopped whether the visitor has stopped the iteration before the end of the range */
        record Ended(boolean isStopped) implements Visit {}

        /** The iteration cannot continue until the rows from {@code from} to {@code to} have been fetched. */
        record Missing(byte[] from, byte[] to) implements Visit {}
    }

    /** Rows, or {@link #ABSENT}. An eviction replaces the map, so that a visit in progress keeps its rows. */
    private TreeMap<byte[], byte[]> rows = new TreeMap<>(ORDER);

    /**
     * The ranges of which all rows are known, from key (inclusive) to value (exclusive). Adjacent or overlapping ranges
     * are merged.
     */
    private final TreeMap<byte[], byte[]> ranges = new TreeMap<>(ORDER);

    /** Those of the {@link #rows} that may lack the bytes of their string. A visit gets them, but {@link #get} does not. */
    private final Set<byte[]> withoutBytes = Sets.newIdentityHashSet();

    private long heapBytes;
    private long capacityBytes = MIN_CAPACITY_BYTES;

    void raiseCapacity(long bytes) {
        capacityBytes = Math.max(capacityBytes, bytes);
    }

    long capacityBytes() {
        return capacityBytes;
    }

    boolean isFull() {
        return heapBytes >= capacityBytes;
    }

    boolean isHalfFull() {
        return heapBytes >= capacityBytes / 2;
    }

    /** Forgets all rows. A request that reads this much rarely returns to many of them. */
    void evictIfFull() {
        if (isFull()) {
            rows = new TreeMap<>(ORDER);
            ranges.clear();
            withoutBytes.clear();
            heapBytes = 0;
        }
    }

    void put(byte[] key, byte[] rowOrAbsent) {
        byte[] old = rows.put(key, rowOrAbsent);
        if (old == null) {
            heapBytes += key.length + rowOrAbsent.length + ROW_OVERHEAD;
        } else if (withoutBytes.remove(old)) {
            heapBytes += rowOrAbsent.length - old.length;
        }
    }

    /** Adds a key's row that may lack the bytes of its string, unless the row is known. */
    void putWithoutBytes(byte[] key, byte[] row) {
        if (rows.putIfAbsent(key, row) == null) {
            heapBytes += key.length + row.length + ROW_OVERHEAD;
            withoutBytes.add(row);
        }
    }

    /** Records that all rows of a range have been {@linkplain #put put}. */
    void complete(byte[] from, byte[] to) {
        var before = ranges.floorEntry(from);
        byte[] start = before != null && ORDER.compare(before.getValue(), from) >= 0 ? before.getKey() : from;
        var merged = ranges.subMap(start, true, to, true);
        byte[] end = merged.isEmpty() ? to : later(to, merged.lastEntry().getValue());
        merged.clear();
        ranges.put(start, end);
        heapBytes += from.length + to.length + ROW_OVERHEAD;
    }

    /** The row, {@link #ABSENT}, or null if that is not known. */
    byte @Nullable [] get(byte[] key) {
        byte[] row = rows.get(key);
        if (row == null) {
            return isInKnownRange(key) ? ABSENT : null;
        }
        return !withoutBytes.isEmpty() && withoutBytes.contains(row) ? null : row;
    }

    private boolean isInKnownRange(byte[] key) {
        var range = ranges.floorEntry(key);
        return range != null && isBefore(key, range.getValue());
    }

    /** Where the unknown rows before {@code key} begin, but not before {@code min}. At least {@code key} if there are none. */
    byte[] gapStart(byte[] key, byte[] min) {
        var before = ranges.lowerEntry(key);
        return before == null ? min : later(min, before.getValue());
    }

    /** Where the unknown rows from {@code key} on end, but not after {@code max}. At most {@code key} if there are none. */
    byte[] gapEnd(byte[] key, byte[] max) {
        byte[] next = isInKnownRange(key) ? key : ranges.higherKey(key);
        return next != null && isBefore(next, max) ? next : max;
    }

    /** Visits the rows of a range as far as they are known without a gap. The visitor may add and evict rows. */
    Visit visit(byte[] from, byte[] to, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
        if (ORDER.compare(from, to) >= 0) {
            return new Visit.Ended(false);
        }
        var range = reverse ? ranges.lowerEntry(to) : ranges.floorEntry(from);
        if (range == null || (reverse ? ORDER.compare(range.getValue(), to) < 0 : !isBefore(from, range.getValue()))) {
            return new Visit.Missing(from, to);
        }
        byte[] knownFrom = later(from, range.getKey());
        byte[] knownTo = isBefore(to, range.getValue()) ? to : range.getValue();
        if (visitKnown(knownFrom, knownTo, reverse, visitor)) {
            return new Visit.Ended(true);
        }
        if (isBefore(from, knownFrom)) {
            return new Visit.Missing(from, knownFrom);
        }
        return isBefore(knownTo, to) ? new Visit.Missing(knownTo, to) : new Visit.Ended(false);
    }

    private boolean visitKnown(byte[] from, byte[] to, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
        var all = rows;
        var ascending = all.subMap(from, true, to, false);
        var known = reverse ? ascending.descendingMap() : ascending;
        for (var remaining = known.entrySet().iterator(); remaining.hasNext(); ) {
            var row = remaining.next();
            int sizeBefore = all.size();
            if (row.getValue() != ABSENT && !visitor.test(row.getKey(), row.getValue())) {
                return true;
            } else if (all.size() != sizeBefore) {
                remaining = known.tailMap(row.getKey(), false).entrySet().iterator();
            }
        }
        return false;
    }

    /** The heap for each row so far; at least 1. */
    int averageRowBytes() {
        return (int) (1 + heapBytes / (1 + rows.size()));
    }

    long heapBytes() {
        return heapBytes;
    }

    private static boolean isBefore(byte[] one, byte[] other) {
        return ORDER.compare(one, other) < 0;
    }

    private static byte[] later(byte[] one, byte[] other) {
        return isBefore(one, other) ? other : one;
    }
}
