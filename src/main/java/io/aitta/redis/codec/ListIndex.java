package io.aitta.redis.codec;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.BigEndian;
import io.aitta.kv.types.Elements;
import io.aitta.redis.types.ListValue;
import java.util.Map;
import java.util.TreeMap;

/**
 * The row names of one list, without its items. The binlog names a changed item by its row, and Redis by its index, and
 * this class converts the first into the second. Its size depends only on the number of holes and fractional positions
 * (see {@link ListValue}), so a list of any length that was never edited in the middle takes one entry. Not
 * thread-safe.
 */
public final class ListIndex {
    /**
     * For each run of consecutive rows, the name of its first row and its length. Invariant: a run that is longer than
     * 1 has only integer positions, and no other run begins within it.
     */
    private final TreeMap<ByteString, Long> runs = new TreeMap<>(Elements.ORDER);

    private long size;

    public long size() {
        return size;
    }

    int runs() {
        return runs.size();
    }

    boolean contains(ByteString name) {
        var run = runs.floorEntry(name);
        return run != null && (run.getKey().equals(name) || isInteger(name) && countBefore(run, name) < run.getValue());
    }

    /** The number of rows before a name. As in Redis, the cost depends on the distance from the nearer end. */
    long indexOf(ByteString name) {
        var run = runs.lowerEntry(name);
        long rest = run == null ? 0 : run.getValue() - countBefore(run, name);
        var lower = runs.headMap(name).values().iterator();
        var higher = runs.tailMap(name).values().iterator();
        long before = -rest;
        long after = rest;
        while (lower.hasNext() && higher.hasNext()) {
            before += lower.next();
            after += higher.next();
        }
        return lower.hasNext() ? size - after : before;
    }

    /** Does nothing if the list has this row already. */
    void add(ByteString name) {
        if (!contains(name)) {
            split(name);
            runs.put(name, 1L);
            size++;
            joinNext(runs.floorEntry(name));
            if (!name.equals(runs.firstKey())) {
                joinNext(runs.lowerEntry(name));
            }
        }
    }

    /** Removes the rows from {@code from} to {@code to} (exclusive). */
    void remove(ByteString from, ByteString to) {
        split(from);
        split(to);
        var removed = runs.subMap(from, to);
        size -= removed.values().stream().mapToLong(Long::longValue).sum();
        removed.clear();
    }

    /** Ends the run that has rows on both sides of a name, if there is one, and begins a new run with the rest. */
    private void split(ByteString name) {
        var run = runs.lowerEntry(name);
        if (run != null && countBefore(run, name) < run.getValue()) {
            long before = countBefore(run, name);
            runs.put(run.getKey(), before);
            runs.put(nameAfter(run.getKey(), before), run.getValue() - before);
        }
    }

    private void joinNext(Map.Entry<ByteString, Long> run) {
        var next = runs.higherEntry(run.getKey());
        if (next != null && isInteger(run.getKey()) && next.getKey().equals(nameAfter(run.getKey(), run.getValue()))) {
            runs.put(run.getKey(), run.getValue() + next.getValue());
            runs.remove(next.getKey());
        }
    }

    /** The number of a run's rows before a name. The run must begin before that name. */
    private static long countBefore(Map.Entry<ByteString, Long> run, ByteString name) {
        long distance = ListValue.position(name) - ListValue.position(run.getKey());
        return Math.min(run.getValue(), isInteger(name) ? distance : distance + 1);
    }

    private static boolean isInteger(ByteString name) {
        return name.size() == Long.BYTES;
    }

    private static ByteString nameAfter(ByteString name, long distance) {
        return BigEndian.encode(ListValue.position(name) + distance, Long.BYTES);
    }
}
