package io.aitta.platform.metrics;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;

/**
 * Decides which tables have their own label in metrics: the first {@code most} existing tables that were used. This
 * bounds label cardinality, whatever names clients send. Thread-safe.
 */
final class TableLabels {
    /** The label for requests without an existing table. No table can have this name. */
    static final String NONE = "(none)";
    /** The label shared by all existing tables beyond the limit. */
    static final String OTHER = "(other)";

    private final int most;
    private final Set<String> named = ConcurrentHashMap.newKeySet();
    private volatile Predicate<String> exists = table -> false;

    TableLabels(int most) {
        this.most = most;
    }

    /** @param known returns whether a table exists; must be fast */
    void setKnownTables(Predicate<String> known) {
        exists = known;
    }

    /** Returns the label for a table: its own name, {@link #OTHER} or {@link #NONE}. */
    String of(String table) {
        if (named.contains(table)) {
            return table;
        }
        return exists.test(table) ? named(table) : NONE;
    }

    private synchronized String named(String table) {
        if (named.size() >= most && !named.contains(table)) {
            return OTHER;
        }
        named.add(table);
        return table;
    }

    /**
     * Removes the labels of dropped tables.
     *
     * @return the tables whose labels were removed
     */
    synchronized Set<String> forgetDroppedTables() {
        var gone = ConcurrentHashMap.<String>newKeySet();
        named.stream().filter(exists.negate()).forEach(gone::add);
        named.removeAll(gone);
        return gone;
    }
}
