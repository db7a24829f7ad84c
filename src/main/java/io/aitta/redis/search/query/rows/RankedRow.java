package io.aitta.redis.search.query.rows;

import io.aitta.redis.search.query.match.Hit;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * A row with the values by which it is sorted. Rows without a value come last in both directions. Rows of equal rank keep
 * the order of the previous sorting or grouping, or else that of the writes.
 */
final class RankedRow {
    final Row row;
    private final List<Sorter.Key> keys;
    private final @Nullable Value[] values;

    /** A copy, because the row gets a new sequence when it leaves the stage, and is still compared afterwards. */
    private final long sequence;

    private long bytes;

    RankedRow(Row row, List<Sorter.Key> keys) {
        this.row = row;
        this.keys = keys;
        sequence = row.sequence();
        values = new Value[keys.size()];
        for (int i = 0; i < values.length; i++) {
            var value = keys.get(i).column().get(row);
            values[i] = value == Value.Null.INSTANCE ? null : value;
        }
    }

    /** See {@link Row#retain}. */
    long retain() {
        bytes = row.retain();
        for (var value : values) {
            bytes += value == null ? 0 : value.heapBytes();
        }
        return bytes;
    }

    /** The result of {@link #retain}. */
    long bytes() {
        return bytes;
    }

    /** A total order of the rows of one stage. */
    static int compare(RankedRow one, RankedRow other) {
        boolean reversesTies = false;
        for (int i = 0; i < one.values.length; i++) {
            var key = one.keys.get(i);
            var first = one.values[i];
            var second = other.values[i];
            reversesTies = key.reversesTies();
            int order = first == null || second == null
                    ? Boolean.compare(first == null, second == null)
                    : key.descends() ? Value.compare(second, first) : Value.compare(first, second);
            if (order != 0) {
                return order;
            }
        }
        int arrival = one.sequence == 0
                ? Hit.WRITE_ORDER.compare(one.row.hit(), other.row.hit())
                : Long.compare(one.sequence, other.sequence);
        return reversesTies ? -arrival : arrival;
    }
}
