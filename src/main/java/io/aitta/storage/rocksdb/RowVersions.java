package io.aitta.storage.rocksdb;

import com.google.common.collect.Iterators;
import io.aitta.common.Invariant;
import io.aitta.kv.rows.RowBatch;
import io.aitta.kv.rows.RowLayout;
import java.util.Arrays;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ConcurrentNavigableMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The memtable behind {@link DirtyRows}. Batches of rows are added with consecutive sequence numbers, and nothing is ever
 * overwritten or removed. So a reader that keeps a sequence number has a snapshot, while one thread adds further batches.
 *
 * <p>A hash table finds the versions of a row, and a skip list serves visits in key order. An insertion into the skip list
 * costs several times as much as everything else, and most rows are written back before any visit needs them. So a new row
 * only joins a queue, and the visits sort the rows that they need.
 */
final class RowVersions {
    /** The heap overhead of a version in bytes: the object, and the header and the padding of its array. */
    private static final int VERSION_OVERHEAD = 48;

    /** The heap overhead of a key in bytes: its {@link Row}, its nodes in two maps, and the header of its array. */
    private static final int KEY_OVERHEAD = 120;

    /** The number of queues of unsorted rows. Rows of different types hardly ever share one. */
    private static final int QUEUES = 8;

    /**
     * A visit also sorts one in this many of the queued rows that it does not need. Looking at a row this often costs about
     * as much as sorting it, so frequent visits do not keep looking at a long queue.
     */
    private static final int VISITS_TO_SORT_ALL = 32;

    /** @param older the version with the next lower sequence number; null if there is none */
    private record Version(
            int sequence, byte[] content, @Nullable Version older) {}

    /** A row with its versions, and also its key in the hash table. It is comparable for the reason of {@link RowCache.Key}. */
    static final class Row implements Comparable<Row> {
        final byte[] key;
        private final int hash;
        private volatile @Nullable Version newest;

        private Row(byte[] key) {
            this.key = key;
            hash = RowCache.Key.hashOf(0, key);
        }

        /** The content, or {@link RowBatch#TOMBSTONE}, after a batch; null if only later batches have written the row. */
        byte @Nullable [] contentAt(int sequence) {
            var version = newest;
            while (version != null && version.sequence > sequence) {
                version = version.older;
            }
            return version == null ? null : version.content;
        }

        /** Whether more than one batch has written the row. */
        boolean isRewritten() {
            var version = newest;
            return version != null && version.older != null;
        }

        @Override
        public boolean equals(@Nullable Object other) {
            return other instanceof Row row && Arrays.equals(key, row.key);
        }

        @Override
        public int hashCode() {
            return hash;
        }

        @Override
        public int compareTo(Row other) {
            return Arrays.compareUnsigned(key, other.key);
        }
    }

    private final Map<Row, Row> byKey = new ConcurrentHashMap<>();

    /** Invariant: each row of a completely added batch is in this map, or in {@link #unsorted}, or in both. */
    private final ConcurrentNavigableMap<byte[], Row> sorted = new ConcurrentSkipListMap<>(Arrays::compareUnsigned);

    private final List<Queue<Row>> unsorted = Stream.<Queue<Row>>generate(ConcurrentLinkedQueue::new)
            .limit(QUEUES)
            .toList();

    /** How often each queue was searched. Not synchronized, because a lost update does no harm. */
    private final int[] searches = new int[QUEUES];

    // Only for the thread that adds.
    private int lastSequence;
    private long bytes;

    /** An upper bound for the result of {@link #add}. */
    static long maxBytesOf(RowBatch batch) {
        return batch.bytes() + (long) batch.size() * (KEY_OVERHEAD + VERSION_OVERHEAD);
    }

    /**
     * Adds the rows of a batch, and returns the heap that they take in bytes. One thread at a time may call it.
     *
     * @param sequence 1 for the first batch, and then one more for each
     */
    long add(RowBatch batch, int sequence) {
        Invariant.check(sequence == lastSequence + 1, "dirty batch %d follows batch %d", sequence, lastSequence);
        lastSequence = sequence;
        long before = bytes;
        batch.rows().forEach(this::add);
        return bytes - before;
    }

    private void add(byte[] key, byte[] content) {
        var added = new Row(key);
        var row = byKey.putIfAbsent(added, added);
        if (row == null) {
            row = added;
            unsorted.get(queueOf(key)).add(row);
            bytes += KEY_OVERHEAD + key.length;
        }
        row.newest = new Version(lastSequence, content, row.newest);
        bytes += VERSION_OVERHEAD + content.length;
    }

    private static int queueOf(byte[] key) {
        return Math.floorMod(RowLayout.typeOf(key), QUEUES);
    }

    /** See {@link Row#contentAt}. */
    byte @Nullable [] get(byte[] key, int sequence) {
        var row = byKey.get(new Row(key));
        return row == null ? null : row.contentAt(sequence);
    }

    /** The rows in {@code [from, to)}. They may include rows of batches that are added after the call. */
    Iterator<Row> range(byte[] from, byte[] to, boolean reverse) {
        if (Arrays.compareUnsigned(from, to) >= 0) {
            return Iterators.forArray();
        }
        boolean hasOneType =
                Arrays.compareUnsigned(to, RowLayout.end(RowLayout.bucketOf(from), RowLayout.typeOf(from))) <= 0;
        for (int queue = 0; queue < QUEUES; queue++) {
            if (!hasOneType || queue == queueOf(from)) {
                sort(queue, from, to);
            }
        }
        var range = sorted.subMap(from, to);
        return (reverse ? range.descendingMap() : range).values().iterator();
    }

    /** Moves the rows in {@code [from, to)}, and a few others, from a queue to the skip list. Any thread may call it. */
    private void sort(int queue, byte[] from, byte[] to) {
        int search = searches[queue]++;
        for (var rows = unsorted.get(queue).iterator(); rows.hasNext(); ) {
            var row = rows.next();
            if ((row.hash + search) % VISITS_TO_SORT_ALL == 0
                    || Arrays.compareUnsigned(row.key, from) >= 0 && Arrays.compareUnsigned(row.key, to) < 0) {
                // In this order, a concurrent visit that no longer finds the row in the queue finds it in the skip
                // list.
                sorted.putIfAbsent(row.key, row);
                rows.remove();
            }
        }
    }

    /** All rows, in any order. They may include rows of batches that are added after the call. */
    Iterable<Row> all() {
        return byKey.values();
    }

    /** Like {@link #all}, in key order. Sorting an array costs less than completing the skip list. */
    Row[] allInOrder() {
        var rows = byKey.values().toArray(Row[]::new);
        Arrays.sort(rows);
        return rows;
    }
}
