package io.aitta.redis.search.query.rows;

import io.aitta.common.Invariant;
import io.aitta.redis.search.fields.QueryBudget;
import java.util.Comparator;
import java.util.Objects;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.ToLongFunction;
import org.jspecify.annotations.Nullable;

/**
 * Sorts any number of entries in bounded memory. One pass over the input collects the lowest entries that fit. When these
 * have been taken, another pass collects the following ones. The input is a snapshot, so all passes see the same rows.
 *
 * <p>Invariant: the window has every key that this pass has seen after {@link #taken}, up to the window's last key.
 */
final class Window<K, V> {
    /** A pass for a cursor collects this much more than the cursor may keep, for the page that is being read. */
    private static final int PAGE_BYTES = 1 << 20;

    private final Rows input;
    private final Comparator<K> order;
    private final ToLongFunction<V> sizes;
    private final QueryBudget budget;
    private final long maxEntries;
    private final TreeMap<K, V> entries;
    private long maxBytes;
    private long bytes;
    private long takenCount;
    private boolean hasReadInput;

    /** Whether entries may follow those in the window. */
    private boolean isPartial = true;

    /** The key that was taken last; null before the first. */
    private @Nullable K taken;

    /**
     * @param sizes what has been passed to {@link #hold} for an entry
     * @param maxEntries how many entries are wanted in all
     */
    Window(Rows input, Comparator<K> order, ToLongFunction<V> sizes, long maxEntries, QueryBudget budget) {
        this.input = input;
        this.order = order;
        this.sizes = sizes;
        this.maxEntries = maxEntries;
        this.budget = budget;
        entries = new TreeMap<>(order);
        maxBytes = budget.windowBytes();
    }

    /**
     * Removes the next entry; null after the last.
     *
     * @param collector is given each row of a pass, and calls {@link #find} and {@link #hold}
     */
    @Nullable
    V take(Consumer<Row> collector) {
        budget.checkTime();
        // Even LIMIT 0 0 needs one pass, for the total.
        if (entries.isEmpty() && isPartial && (takenCount < maxEntries || !hasReadInput)) {
            if (hasReadInput) {
                input.rewind();
            }
            hasReadInput = true;
            isPartial = false;
            for (Row row; (row = input.next()) != null; ) {
                if (maxEntries > 0) {
                    collector.accept(row);
                }
            }
        }
        var first = entries.pollFirstEntry();
        if (first == null) {
            return null;
        }
        taken = first.getKey();
        takenCount++;
        hold(-sizes.applyAsLong(first.getValue()));
        return first.getValue();
    }

    /** Returns the entry of a key, which may be new; null if the key belongs to another pass. Call {@link #evict} afterwards. */
    @Nullable
    V find(K key, Function<K, V> create) {
        boolean isOutside = (taken != null && order.compare(key, taken) <= 0)
                || (isPartial && order.compare(key, entries.lastKey()) > 0);
        return isOutside ? null : entries.computeIfAbsent(key, create);
    }

    void hold(long more) {
        bytes += more;
        budget.hold(more);
    }

    /** Drops the entries beyond the limits. The first entry stays, however large it is, so that each pass makes progress. */
    void evict() {
        while (entries.size() > 1 && (bytes > maxBytes || seen() > maxEntries)) {
            dropLast();
        }
    }

    /** See {@link Rows#shrinkTo}. */
    void shrinkTo(long keptBytes) {
        maxBytes = Math.min(budget.windowBytes(), keptBytes + PAGE_BYTES);
        while (!entries.isEmpty() && bytes > keptBytes) {
            dropLast();
        }
    }

    private void dropLast() {
        hold(-sizes.applyAsLong(Objects.requireNonNull(entries.pollLastEntry()).getValue()));
        isPartial = true;
    }

    /** See {@link Rows#rewind}. */
    void rewind() {
        Invariant.check(entries.isEmpty(), "rows are rewound only at their end");
        taken = null;
        takenCount = 0;
        isPartial = true;
    }

    long takenCount() {
        return takenCount;
    }

    /** The number of entries that were taken, or are in the window. */
    long seen() {
        return takenCount + entries.size();
    }
}
