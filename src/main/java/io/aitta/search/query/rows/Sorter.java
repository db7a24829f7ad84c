package io.aitta.search.query.rows;

import io.aitta.search.fields.QueryBudget;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.PriorityQueue;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The stage for SORTBY and LIMIT. It keeps only the best rows up to the end of the page. Rows without a value come
 * last in both directions. Rows of equal rank keep their order, or reverse it if the last key descends, as in Redis.
 */
public final class Sorter implements Stage {

    public static final long UNLIMITED = Long.MAX_VALUE;

    /** @param reversesTies whether rows of equal rank are reversed if this is the last key */
    public record Key(Column column, boolean descends, boolean reversesTies) {
        public Key(Column column, boolean descends) {
            this(column, descends, descends);
        }
    }

    private static final class Entry {
        private final Row row;
        private final @Nullable Value[] values;
        private long bytes;

        Entry(Row row, @Nullable Value[] values) {
            this.row = row;
            this.values = values;
        }
    }

    private final QueryBudget budget;
    private final Comparator<Entry> order = this::compare;
    private final PriorityQueue<Entry> worstFirst = new PriorityQueue<>(order.reversed());
    private final List<Key> keys = new ArrayList<>();
    private long offset;
    private long count = UNLIMITED;

    public Sorter(QueryBudget budget) {
        this.budget = budget;
    }

    /** Must be called before the first row, like {@link #limit}. */
    public void addKey(Key key) {
        keys.add(key);
    }

    public boolean hasKeys() {
        return !keys.isEmpty();
    }

    public boolean isLimited() {
        return count != UNLIMITED;
    }

    /** The sum of the arguments must not overflow. */
    public void limit(long first, long rows) {
        offset = first;
        count = rows;
    }

    @Override
    public void accept(Row row, Consumer<Row> next) {
        if (count == 0) {
            return;
        }
        @Nullable Value[] values = new Value[keys.size()];
        for (int i = 0; i < values.length; i++) {
            var value = keys.get(i).column().get(row);
            values[i] = value == Value.Null.INSTANCE ? null : value;
        }
        var entry = new Entry(row, values);
        if (worstFirst.size() == offset + count) {
            if (compare(entry, worstFirst.element()) > 0) {
                return;
            }
            budget.hold(-worstFirst.remove().bytes);
        }
        entry.bytes = row.retain();
        for (var value : values) {
            entry.bytes += value == null ? 0 : value.heapBytes();
        }
        budget.hold(entry.bytes);
        worstFirst.add(entry);
    }

    /** The last of the rows that are kept. There must be one. */
    Row worst() {
        return worstFirst.element().row;
    }

    private int compare(Entry one, Entry other) {
        boolean reversesTies = false;
        for (int i = 0; i < keys.size(); i++) {
            var first = one.values[i];
            var second = other.values[i];
            reversesTies = keys.get(i).reversesTies();
            int order = first == null || second == null
                    ? Boolean.compare(first == null, second == null)
                    : keys.get(i).descends() ? Value.compare(second, first) : Value.compare(first, second);
            if (order != 0) {
                return order;
            }
        }
        return reversesTies ? Row.ARRIVAL.compare(other.row, one.row) : Row.ARRIVAL.compare(one.row, other.row);
    }

    @Override
    public void finish(Consumer<Row> next) {
        var page = new ArrayList<Entry>();
        while (worstFirst.size() > offset) {
            budget.checkTime();
            page.add(worstFirst.remove());
        }
        for (int place = 1; !page.isEmpty(); place++) {
            budget.checkTime();
            var entry = page.remove(page.size() - 1);
            budget.hold(-entry.bytes);
            entry.row.setSequence(place);
            next.accept(entry.row);
        }
    }
}
