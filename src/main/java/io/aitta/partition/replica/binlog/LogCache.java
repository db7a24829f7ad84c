package io.aitta.partition.replica.binlog;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.HeapPool;
import io.aitta.common.HeapShare;
import io.aitta.raft.Entry;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Queue;
import java.util.TreeMap;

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
        @GuardedBy("LogCache.this")
        private final TreeMap<Long, Entry> entries = new TreeMap<>();

        private final HeapPool.Charge charge = pool.newCharge();

        /**
         * Appends an entry, which must directly follow the last cached entry. After {@link #clear}, it may have any
         * index.
         */
        @SuppressWarnings("GuardedBy") // Error Prone cannot see that the other tail belongs to the same cache.
        public void add(Entry entry) {
            synchronized (LogCache.this) {
                entries.put(entry.index().value(), entry);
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
            while (!entries.isEmpty() && entries.firstKey() <= index) {
                evictOldest();
            }
        }

        @GuardedBy("LogCache.this")
        private void evictOldest() {
            charge.set(charge.bytes() - bytesOf(entries.pollFirstEntry().getValue()));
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
                return Collections.unmodifiableList(found);
            }
        }

        public void clear() {
            synchronized (LogCache.this) {
                entries.clear();
                charge.set(0);
            }
        }
    }

    private static long bytesOf(Entry entry) {
        return (long) ENTRY_OVERHEAD_BYTES + entry.size();
    }
}
