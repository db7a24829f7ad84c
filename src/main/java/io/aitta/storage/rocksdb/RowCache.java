package io.aitta.storage.rocksdb;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.common.util.concurrent.ThreadFactoryBuilder;
import io.aitta.common.PartitionId;
import io.aitta.proto.record.v1.ApplyStateRecord;
import java.util.Arrays;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.LongAdder;
import org.rocksdb.RocksDBException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The memory of the write-back row cache, which all replicas of a node share. {@link CachedRows} is one replica's part,
 * and keeps it consistent. Thread-safe.
 *
 * <p>When half of the memory for dirty rows is used, all of them are written back in the background. If it is full all
 * the same, the thread that applies an entry does that itself. So RocksDB's backlog, by which writes are paced, lags by
 * at most that memory. A flush writes back too, so no row stays dirty beyond a checkpoint.
 */
class RowCache {
    private static final Logger LOG = LoggerFactory.getLogger(RowCache.class);

    /** Scans and range deletions wait for a write-back, so it must stay short on any heap. */
    private static final long MAX_DIRTY_BYTES = 16 << 20;

    /** A larger row would displace many others, to save little of the cost of its request. */
    static final int MAX_CLEAN_ROW_BYTES = 4 << 10;

    /** Caffeine's node and its hash table entry, a key, a clean row, and the headers of two arrays. */
    private static final int CLEAN_ROW_OVERHEAD = 200;

    /** Comparable, so that keys which a client has made collide cost logarithmic time. */
    record Key(long replica, byte[] row) implements Comparable<Key> {
        @Override
        public boolean equals(Object other) {
            return other instanceof Key key && replica == key.replica && Arrays.equals(row, key.row);
        }

        @Override
        public int hashCode() {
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

    /** A copy of what RocksDB has. A row is cached under its key, and ranges under the start of their collection. */
    sealed interface Clean permits CleanRow, CleanRanges {
        /** The heap that it takes, besides its key and {@link #CLEAN_ROW_OVERHEAD}. */
        int bytes();
    }

    /**
     * @param row as in RocksDB; {@link io.aitta.kv.RowBatch#TOMBSTONE} if it has none
     * @param epoch the row is valid only while this is its replica's
     */
    record CleanRow(byte[] row, long epoch) implements Clean {
        @Override
        public int bytes() {
            return row.length;
        }
    }

    final Engine engine;
    final Cache<Key, Clean> clean;
    final RangeAdmission admission;
    final LongAdder hits = new LongAdder();
    final LongAdder misses = new LongAdder();

    private final long maxDirtyBytes;
    private final Executor background;
    private final Set<CachedRows> replicas = ConcurrentHashMap.newKeySet();
    private final AtomicLong lastReplica = new AtomicLong();
    private final AtomicLong dirtyBytes = new AtomicLong();

    /** Stays set after a failure, so that not every entry causes another attempt. */
    private final AtomicBoolean isWriteBackDue = new AtomicBoolean();

    /**
     * @param bytes the heap for dirty and clean rows together; with 0, every entry is written through
     * @param background runs write-backs
     */
    RowCache(Engine engine, long bytes, Executor background) {
        this(engine, bytes, background, new RangeAdmission());
    }

    RowCache(Engine engine, long bytes, Executor background, RangeAdmission admission) {
        this.engine = engine;
        this.admission = admission;
        this.background = background;
        maxDirtyBytes = Math.min(bytes / 4, MAX_DIRTY_BYTES);
        clean = Caffeine.newBuilder()
                .maximumWeight(bytes - maxDirtyBytes)
                .<Key, Clean>weigher((key, copy) -> CLEAN_ROW_OVERHEAD + key.row().length + copy.bytes())
                // Waking another thread would cost more than the eviction that it does.
                .executor(Runnable::run)
                .build();
    }

    /** A thread for write-backs that lives only while there are some, so it needs no shutdown. */
    static Executor ownThread() {
        var named = new ThreadFactoryBuilder()
                .setNameFormat("aitta-store-write-back")
                .setDaemon(true);
        return new ThreadPoolExecutor(0, 1, 10, TimeUnit.SECONDS, new LinkedBlockingQueue<>(), named.build());
    }

    /** Begins to cache the rows of a replica, whose apply state RocksDB has. */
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

    final boolean isEnabled() {
        return maxDirtyBytes > 0;
    }

    /** Whether an entry is small enough to stay in memory. */
    final boolean admits(long entryBytes) {
        return entryBytes <= maxDirtyBytes / 2;
    }

    /**
     * Takes memory for dirty rows. Each thread that applies entries can exceed the limit by one entry. Called inside the
     * guard.
     *
     * @throws RocksDBException if there is none, and the write-back fails; nothing was taken then
     */
    final void reserve(long bytes) throws RocksDBException {
        if (dirtyBytes.get() + bytes > maxDirtyBytes) {
            writeBack();
        }
        dirtyBytes.addAndGet(bytes);
    }

    final void release(long bytes) {
        dirtyBytes.addAndGet(-bytes);
    }

    final void writeBackIfDue() {
        if (dirtyBytes.get() > maxDirtyBytes / 2 && isWriteBackDue.compareAndSet(false, true)) {
            background.execute(this::writeBackOrWarn);
        }
    }

    private void writeBackOrWarn() {
        try {
            engine.guard().insideIfOpen("write back cached rows", this::writeBack);
        } catch (StoreException failure) {
            LOG.warn("Rows stay in memory and in the binlogs until a flush succeeds: {}", failure.getMessage());
        }
    }

    /** Gives RocksDB all that was applied before the call. Called inside the guard, or while it closes. */
    void writeBack() throws RocksDBException {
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
