package io.aitta.kv.rows;

import static java.util.Objects.requireNonNull;

import java.util.Arrays;
import java.util.Iterator;
import java.util.Map;
import java.util.function.BiPredicate;
import org.jspecify.annotations.Nullable;

/**
 * Merges newer rows, such as buffered writes, into one iteration over stored rows. A newer row replaces the stored row
 * with the same key, and a tombstone hides it. The methods return whether the iteration should continue.
 */
public final class RowMerge {
    private final Iterator<Map.Entry<byte[], byte[]>> written;
    private final boolean reverse;
    private final BiPredicate<byte[], byte[]> visitor;

    /** The next written row; null if there is none. */
    private Map.@Nullable Entry<byte[], byte[]> next;

    /** @param written the newer rows of the range, or {@link RowBatch#TOMBSTONE}, in the order of the visit */
    public RowMerge(Iterator<Map.Entry<byte[], byte[]>> written, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
        this.written = written;
        this.reverse = reverse;
        this.visitor = visitor;
        next = written.hasNext() ? written.next() : null;
    }

    /**
     * Receives the next stored row, and passes it to the visitor after the newer rows that precede it. Use this method
     * as the visitor of the iteration over the stored rows.
     */
    public boolean visitWith(byte[] storedKey, byte[] storedRow) {
        while (next != null && isBefore(next.getKey(), storedKey)) {
            if (!visitNext()) {
                return false;
            }
        }
        boolean isOverwritten = next != null && Arrays.equals(next.getKey(), storedKey);
        return isOverwritten ? visitNext() : visitor.test(storedKey, storedRow);
    }

    /**
     * Visits the newer rows that follow the last stored row. Call it after the iteration over the stored rows has
     * finished.
     */
    public boolean visitRest() {
        while (next != null) {
            if (!visitNext()) {
                return false;
            }
        }
        return true;
    }

    private boolean isBefore(byte[] key, byte[] other) {
        int order = Arrays.compareUnsigned(key, other);
        return reverse ? order > 0 : order < 0;
    }

    private boolean visitNext() {
        var row = requireNonNull(next);
        next = written.hasNext() ? written.next() : null;
        return row.getValue() == RowBatch.TOMBSTONE || visitor.test(row.getKey(), row.getValue());
    }
}
