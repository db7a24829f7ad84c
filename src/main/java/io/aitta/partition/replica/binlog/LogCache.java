package io.aitta.partition.replica.binlog;

import io.aitta.common.HeapPool;
import io.aitta.common.HeapShare;
import io.aitta.raft.Entry;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.TreeMap;

/**
 * The newest applied log entries of all replicas of a node, within {@link HeapShare#LOG_CACHE}. Watchers and lagging peers
 * read the entries here first, and then in the binlog. When the share is full, the replica that has been idle longest
 * loses its entries, without any work by that replica. Thread-safe.
 */
public final class LogCache {
    /** The approximate memory that an entry needs here, apart from its data. */
    private static final int ENTRY_OVERHEAD_BYTES = 128;

    /**
     * The maximum bytes that are cached for one replica. Readers that keep up need few entries, and more entries would
     * only make garbage collections longer.
     */
    private static final int MAX_TAIL_BYTES = 2 << 20;

    private final HeapPool pool;

    /** The tails that have entries, the least recently extended first. Guarded by {@code this}. */
    private final Set<Tail> tails = new LinkedHashSet<>();

    public LogCache(HeapPool pool) {
        this.pool = pool;
    }

    public Tail newTail() {
        return new Tail();
    }

    /** The cached entries of one replica. They are consecutive. */
    public final class Tail {
        // Guarded by the cache.
        private final TreeMap<Long, Entry> entries = new TreeMap<>();
        private final HeapPool.Charge charge = pool.newCharge();

        /**
         * Appends an entry, which must directly follow the last cached entry. After {@link #clear}, it may have any
         * index.
         */
        public void add(Entry entry) {
            synchronized (LogCache.this) {
                entries.put(entry.index().value(), entry);
                charge.set(charge.bytes() + bytesOf(entry));
                tails.remove(this);
                tails.add(this);
                while (charge.bytes() > MAX_TAIL_BYTES) {
                    evictOldest();
                }
                // Watchers charge their decoded changes to the same pool.
                while (pool.usedBytes() > pool.limitBytes() && !tails.isEmpty()) {
                    tails.iterator().next().evictOldest();
                }
            }
        }

        private void evictOldest() {
            charge.set(charge.bytes() - bytesOf(entries.pollFirstEntry().getValue()));
            if (entries.isEmpty()) {
                tails.remove(this);
            }
        }

        /** Like {@link #read}, but also empty unless the entry {@code to} is cached and has the term {@code toTerm}. */
        List<Entry> readIfEndsWith(long from, long to, long toTerm, long maxBytes) {
            synchronized (LogCache.this) {
                var last = entries.get(to);
                return last != null && last.term().value() == toTerm ? read(from, to, maxBytes) : List.of();
            }
        }

        /**
         * The entries in an inclusive range of indexes: as many as fit into {@code maxBytes}, but at least one. Empty
         * if entry {@code from} is not cached.
         */
        public List<Entry> read(long from, long to, long maxBytes) {
            synchronized (LogCache.this) {
                if (!entries.containsKey(from)) {
                    return List.of();
                }
                var found = new ArrayList<Entry>();
                long bytes = 0;
                for (var entry : entries.tailMap(from, true).values()) {
                    bytes += entry.size();
                    if (entry.index().value() > to || bytes > maxBytes && !found.isEmpty()) {
                        break;
                    }
                    found.add(entry);
                }
                return found;
            }
        }

        public void clear() {
            synchronized (LogCache.this) {
                entries.clear();
                charge.set(0);
                tails.remove(this);
            }
        }
    }

    private static long bytesOf(Entry entry) {
        return (long) ENTRY_OVERHEAD_BYTES + entry.size();
    }
}
