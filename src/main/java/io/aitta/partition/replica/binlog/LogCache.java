package io.aitta.partition.replica.binlog;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.HeapPool;
import io.aitta.common.HeapShare;
import io.aitta.raft.Entry;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Queue;
import org.jspecify.annotations.Nullable;

/**
 * The newest applied log entries of all replicas of a node, within {@link HeapShare#LOG_CACHE}. Watchers and lagging peers
 * read the entries here first, and then in the binlog. When the cache is full, the node's oldest entry is evicted,
 * without any work by its replica. Thread-safe.
 */
public final class LogCache {
    /** The approximate memory that an entry needs here, apart from its data. */
    private static final int ENTRY_OVERHEAD_BYTES = 128;

    /** The maximum bytes that are cached for one replica. Readers that keep up need few entries. */
    private static final int MAX_TAIL_BYTES = 2 << 20;

    /**
     * The maximum number of entries of all replicas, because a young collection copies each cached entry while requests
     * wait. Entries grow with the traffic, so a busy partition writes this many in about a third of a second.
     */
    static final int MAX_ENTRIES = 1_024;

    private record Added(Tail tail, long index) {}

    private final HeapPool pool;

    /** All cached entries, the oldest first, possibly including entries that their {@link Tail} has already dropped. */
    @GuardedBy("this")
    private final Queue<Added> added = new ArrayDeque<>();

    public LogCache(HeapPool pool) {
        this.pool = pool;
    }

    public Tail newTail() {
        return new Tail();
    }

    /** The cached entries of one replica. They are consecutive. */
    public final class Tail {
        /** The first {@link #evicted} elements are null. They are removed together, which moves each entry only once on average. */
        @GuardedBy("LogCache.this")
        private final ArrayList<@Nullable Entry> entries = new ArrayList<>();

        @GuardedBy("LogCache.this")
        private int evicted;

        /** The index of the oldest cached entry. */
        @GuardedBy("LogCache.this")
        private long first;

        private final HeapPool.Charge charge = pool.newCharge();

        /** Appends an entry. Unless it directly follows the last cached entry, it replaces all of them. */
        @SuppressWarnings("GuardedBy") // Error Prone cannot see that the other tail belongs to the same cache.
        public void add(Entry entry) {
            synchronized (LogCache.this) {
                if (entry.index().value() != end()) {
                    clear();
                    first = entry.index().value();
                }
                entries.add(entry);
                charge.set(charge.bytes() + bytesOf(entry));
                added.add(new Added(this, entry.index().value()));
                while (charge.bytes() > MAX_TAIL_BYTES) {
                    evictOldest();
                }
                // Watchers charge their decoded changes to the same pool.
                while (added.size() > MAX_ENTRIES || pool.usedBytes() > pool.limitBytes() && !added.isEmpty()) {
                    var oldest = added.remove();
                    oldest.tail().evictUpTo(oldest.index());
                }
            }
        }

        @GuardedBy("LogCache.this")
        private void evictUpTo(long index) {
            while (first <= index && first < end()) {
                evictOldest();
            }
        }

        @GuardedBy("LogCache.this")
        private void evictOldest() {
            charge.set(charge.bytes() - bytesOf(get(first)));
            entries.set(evicted++, null);
            first++;
            if (2 * evicted >= entries.size()) {
                entries.subList(0, evicted).clear();
                entries.trimToSize();
                evicted = 0;
            }
        }

        /** The index after that of the newest cached entry. */
        @GuardedBy("LogCache.this")
        private long end() {
            return first + entries.size() - evicted;
        }

        @GuardedBy("LogCache.this")
        private Entry get(long index) {
            return requireNonNull(entries.get(evicted + (int) (index - first)));
        }

        /** Like {@link #read}, but also empty unless the entry {@code to} is cached and has the term {@code toTerm}. */
        List<Entry> readIfEndsWith(long from, long to, long toTerm, long maxBytes) {
            synchronized (LogCache.this) {
                return first <= to && to < end() && get(to).term().value() == toTerm
                        ? read(from, to, maxBytes)
                        : List.of();
            }
        }

        /**
         * The entries in an inclusive range of indexes: as many as fit into {@code maxBytes}, but at least one. Empty
         * if entry {@code from} is not cached.
         */
        public List<Entry> read(long from, long to, long maxBytes) {
            synchronized (LogCache.this) {
                if (from < first) {
                    return List.of();
                }
                var found = new ArrayList<Entry>();
                long bytes = 0;
                for (long index = from; index <= to && index < end(); index++) {
                    var entry = get(index);
                    bytes += entry.size();
                    if (bytes > maxBytes && !found.isEmpty()) {
                        break;
                    }
                    found.add(entry);
                }
                return Collections.unmodifiableList(found);
            }
        }

        public void clear() {
            synchronized (LogCache.this) {
                entries.clear();
                entries.trimToSize();
                evicted = 0;
                charge.set(0);
            }
        }
    }

    private static long bytesOf(Entry entry) {
        return (long) ENTRY_OVERHEAD_BYTES + entry.size();
    }
}
