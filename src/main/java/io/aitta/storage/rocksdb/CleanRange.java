package io.aitta.storage.rocksdb;

import io.aitta.storage.rocksdb.RowKeys.Range;
import java.util.Arrays;
import java.util.function.BiPredicate;

/**
 * A copy of all rows that RocksDB has between two keys of one collection. It therefore also knows which rows do not exist,
 * and may have no rows at all. Immutable.
 *
 * @param bounds row keys without a data id; not empty
 * @param keys in ascending order
 * @param rows the row of each key
 * @param bytes the heap that this object takes, including its keys and rows
 */
record CleanRange(Range bounds, byte[][] keys, byte[][] rows, int bytes) {

    /** Whether a visit of the wanted keys, in this direction, begins inside this range. */
    boolean hasStartOf(Range wanted, boolean reverse) {
        return reverse
                ? Arrays.compareUnsigned(bounds.from(), wanted.to()) < 0
                        && Arrays.compareUnsigned(wanted.to(), bounds.to()) <= 0
                : bounds.contains(wanted.from());
    }

    /** As {@link io.aitta.kv.rows.RowReader#visit}, for those of the wanted rows that are inside this range. */
    boolean visit(Range wanted, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
        int first = rowsBefore(wanted.from());
        int end = rowsBefore(wanted.to());
        for (int visited = 0; visited < end - first; visited++) {
            int index = reverse ? end - 1 - visited : first + visited;
            if (!visitor.test(keys[index], rows[index])) {
                return true;
            }
        }
        return false;
    }

    /**
     * The part of the wanted range that a visit in this direction still has to read after leaving this range. The
     * result may be {@link Range#isEmpty empty}.
     */
    Range restOf(Range wanted, boolean reverse) {
        return reverse ? new Range(wanted.from(), bounds.from()) : new Range(bounds.to(), wanted.to());
    }

    private int rowsBefore(byte[] key) {
        int found = Arrays.binarySearch(keys, key, Arrays::compareUnsigned);
        return found >= 0 ? found : -found - 1;
    }
}
