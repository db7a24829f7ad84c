package io.aitta.storage.rocksdb;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.common.util.concurrent.ThreadFactoryBuilder;
import io.aitta.common.PartitionId;
import io.aitta.proto.record.v1.ApplyStateRecord;
import java.util.Arrays;
import java.util.Comparator;
import java.util.Set;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.LongAdder;
import org.jspecify.annotations.Nullable;
import org.rocksdb.RocksDBException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The memory of the write-back row cache, which all replicas of a node share. {@link CachedRows} is one replica's part,
 * and keeps it consistent. Thread-safe.
 *
 * <p>All dirty rows are written back in the background after {@link #ENTRIES_PER_WRITE_BACK} log entries, or when half of
 * their memory is used. If that memory fills up nevertheless, the thread that applies an entry does the write-back
 * itself. So RocksDB's backlog, by which writes are paced, lags behind the applied entries by at most that much data. A
 * flush writes back too, so no row stays dirty beyond a checkpoint.
 */
class RowCache {
    private static final Logger LOG = LoggerFactory.getLogger(RowCache.class);

    /**
     * The cap on the memory for dirty rows. Scans and range deletions wait for a write-back, so a write-back must stay
     * short however large the heap is.
     */
    private static final long MAX_DIRTY_BYTES = 16 << 20;

    /**
     * Each young garbage collection copies all dirty rows while requests wait, so rows should not stay dirty for long.
     * The limit counts log entries, because entries grow with the traffic. So a node with light traffic has only a few
     * hundred dirty rows, and a saturated node still gets the large batches that RocksDB inserts fastest.
     */
    static final int ENTRIES_PER_WRITE_BACK = 512;

    /**
     * The maximum size of a cached clean row. A larger row would displace many others, and caching it would save only a
     * small part of the cost of its request.
     */
    static final int MAX_CLEAN_ROW_BYTES = 4 << 10;

    /**
     * The heap overhead of a cache entry in bytes: Caffeine's node and its hash table entry, a key, a clean row, and
     * the headers of two arrays.
     */
    private static final int CLEAN_ROW_OVERHEAD = 200;

    /**
     * The key of a cache entry: the id of a {@link CachedRows} and a row key. It is comparable, so that lookups take
     * logarithmic time even if a client chooses keys whose hash codes collide.
     */
    record Key(long replica, byte[] row) implements Comparable<Key> {
        @Override
        public boolean equals(@Nullable Object other) {
            return other instanceof Key key && replica == key.replica && Arrays.equals(row, key.row);
        }

        @Override
        public int hashCode() {
            return hashOf(replica, row);
        }

        static int hashOf(long replica, byte[] row) {
            // With the usual factor of 31, keys that differ in the bucket and in a few digits would often collide.
            long hash = replica;
            for (byte next : row) {
                hash = hash * 0x9E3779B1L + next;
            }
            return Long.hashCode(hash);
        }

        @Override
        public int compareTo(Key other) {
            return replica != other.replica ? Long.compare(replica, other.replica) : Arrays.compare(row, other.row);
        }
    }

    /** A copy of what RocksDB has. A row is cached under its key, ranges under the start of their collection, and blocks under their selection. */
    sealed interface Clean permits CleanRow, CleanRanges, MergedBlocks {
        /** The heap that this entry takes in bytes, in addition to its key and {@link #CLEAN_ROW_OVERHEAD}. */
        int bytes();
    }

    /**
     * @param row the row as it is in RocksDB; {@link io.aitta.kv.rows.RowBatch#TOMBSTONE} if RocksDB has no such row
     * @param epoch the cache epoch in which the row was cached. The row is valid only while its {@link CachedRows} has
     *     this epoch
     */
    record CleanRow(byte[] row, long epoch) implements Clean {
        @Override
        public int bytes() {
            return row.length;
        }
    }

    final Engine engine;
    final Cache<Key, Clean> clean;
    final CacheAdmission admission;
    final LongAdder hits = new LongAdder();
    final LongAdder misses = new LongAdder();

    private final long maxDirtyBytes;
    private final long maxCleanBytes;
    private final Executor background;

    /** Sorted, so that a seed of the simulator repeats the order of write-backs. */
    private final Set<CachedRows> replicas = new ConcurrentSkipListSet<>(Comparator.comparingLong(rows -> rows.id));

    private final AtomicLong lastReplica = new AtomicLong();
    private final AtomicLong dirtyBytes = new AtomicLong();

    /** The entries of all replicas that were cached since the last write-back of the whole cache began. */
    private final AtomicLong dirtyEntries = new AtomicLong();

    /**
     * Whether a background write-back has been started and has not succeeded yet. It stays set after a failure, so that
     * a failing disk does not get another attempt for every entry.
     */
    private final AtomicBoolean isWriteBackDue = new AtomicBoolean();

    /**
     * @param bytes the heap for dirty and clean rows together; with 0, every entry is written through
     * @param background runs write-backs
     */
    RowCache(Engine engine, long bytes, Executor background) {
        this(engine, bytes, background, new CacheAdmission(bytes));
    }

    RowCache(Engine engine, long bytes, Executor background, CacheAdmission admission) {
        this.engine = engine;
        this.admission = admission;
        this.background = background;
        maxDirtyBytes = Math.min(bytes / 4, MAX_DIRTY_BYTES);
        maxCleanBytes = bytes - maxDirtyBytes;
        clean = Caffeine.newBuilder()
                .maximumWeight(maxCleanBytes)
                .<Key, Clean>weigher((key, copy) -> CLEAN_ROW_OVERHEAD + key.row().length + copy.bytes())
                // Evict on the calling thread: waking another thread would cost more than the eviction.
                .executor(Runnable::run)
                .build();
    }

    /** An executor for write-backs. Its thread exits when it is idle, so the executor needs no shutdown. */
    static Executor ownThread() {
        var named = new ThreadFactoryBuilder()
                .setNameFormat("aitta-store-write-back")
                .setDaemon(true);
        return new ThreadPoolExecutor(0, 1, 10, TimeUnit.SECONDS, new LinkedBlockingQueue<>(), named.build());
    }

    /** Begins to cache the rows of a replica. RocksDB must already have the given apply state. */
    final CachedRows add(PartitionId partition, ApplyStateRecord applyState) {
        var rows = create(lastReplica.incrementAndGet(), partition, applyState);
        replicas.add(rows);
        return rows;
    }

    /** Tests override this to plant bugs. */
    CachedRows create(long id, PartitionId partition, ApplyStateRecord applyState) {
        return new CachedRows(this, id, partition, applyState);
    }

    /** Forgets a replica that has no dirty rows. Its clean ones are left to eviction. */
    final void remove(CachedRows rows) {
        replicas.remove(rows);
    }

    /**
     * Reduces the capacity for clean rows to its maximum minus {@code bytes}, or to 0. Replaces any earlier reduction.
     */
    final void lend(long bytes) {
        clean.policy().eviction().ifPresent(limit -> limit.setMaximum(Math.max(0, maxCleanBytes - bytes)));
    }

    /** The most that clean rows can take, in bytes. */
    final long cleanCapacity() {
        return maxCleanBytes;
    }

    final boolean isEnabled() {
        return maxDirtyBytes > 0;
    }

    /** Whether an entry is small enough to stay in memory. */
    final boolean admits(long entryBytes) {
        return entryBytes <= maxDirtyBytes / 2;
    }

    /**
     * Reserves memory for the rows of an entry, after a write-back if the memory is full. Each thread that applies entries can
     * exceed the limit by one entry. Called inside the guard.
     *
     * @throws RocksDBException if that write-back fails; nothing was reserved then
     */
    final void reserve(long bytes) throws RocksDBException {
        if (dirtyBytes.get() + bytes > maxDirtyBytes) {
            writeBack();
        }
        dirtyBytes.addAndGet(bytes);
        dirtyEntries.incrementAndGet();
    }

    final void release(long bytes) {
        dirtyBytes.addAndGet(-bytes);
    }

    final void writeBackIfDue() {
        boolean hasEnough = dirtyEntries.get() >= ENTRIES_PER_WRITE_BACK || dirtyBytes.get() > maxDirtyBytes / 2;
        if (hasEnough && isWriteBackDue.compareAndSet(false, true)) {
            background.execute(this::writeBackOrWarn);
        }
    }

    private void writeBackOrWarn() {
        try {
            engine.guard().runIfOpen("write back cached rows", this::writeBack);
        } catch (StoreException failure) {
            LOG.warn("Rows stay in memory and in the binlogs until a flush succeeds: {}", failure.getMessage());
        }
    }

    /**
     * Writes to RocksDB all rows that any replica has applied before the call. Called inside the guard, or while the
     * store closes.
     */
    void writeBack() throws RocksDBException {
        dirtyEntries.set(0);
        for (var replica : replicas) {
            replica.writeBack();
        }
        isWriteBackDue.set(false);
    }

    final StoreStatistics.OfRowCache statistics() {
        long cleanBytes = clean.policy().eviction().orElseThrow().weightedSize().orElseThrow();
        return new StoreStatistics.OfRowCache(cleanBytes, dirtyBytes.get(), hits.sum(), misses.sum());
    }
}
