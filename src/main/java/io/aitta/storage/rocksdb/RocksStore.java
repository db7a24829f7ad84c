package io.aitta.storage.rocksdb;

import io.aitta.common.HeapShare;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.space.RequestWatch;
import io.aitta.kv.space.TimeLimit;
import io.aitta.kv.space.WorkMemory;
import io.aitta.proto.record.v1.ApplyStateRecord;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.LongSupplier;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.jspecify.annotations.Nullable;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * The RocksDB implementation of {@link Store}. This class tracks the replicas and their data ids ({@link RowKeys}).
 * {@link RocksReplica} manages the rows, {@link RowCache} keeps the hot ones in the heap, and {@link Engine} wraps RocksDB.
 *
 * <p>Memory: at most the three sizes given to {@link #open}, and the write sessions of the partitions that are written
 * to.
 */
public final class RocksStore implements Store {
    /** The version of the on-disk format. A store of another version is rejected. */
    static final int FORMAT = 7;

    /** The rows that a snapshot replaces are left to RocksDB's own compactions if they are smaller than this. */
    private static final long MIN_RECLAIMED_BYTES = 1 << 20;

    private final Engine engine;
    private final RowCache cache;
    private final TimeLimit timeLimit;
    private final WorkMemory workMemory = new WorkMemory(HeapShare.LARGE_READS.bytes());
    private final Map<PartitionId, RocksReplica> replicas = new ConcurrentHashMap<>();
    private final Set<RowSnapshot> openSnapshots = ConcurrentHashMap.newKeySet();
    private final AtomicInteger lastDataId = new AtomicInteger();

    /**
     * The key ranges whose rows were replaced by snapshots since the last flush. Their files must stay until the next
     * flush, because a crash would undo the installation and make these rows valid again.
     */
    private final Set<RowKeys.Range> replacedRows = ConcurrentHashMap.newKeySet();

    /** The memtable and file sizes for incoming snapshots. Tests make them smaller. */
    volatile IncomingRows.Sizes stagingSizes = IncomingRows.Sizes.DEFAULT;

    private volatile long extraReserveBytes;

    private RocksStore(RowCache cache, LongSupplier executionNanos) {
        this.engine = cache.engine;
        this.cache = cache;
        this.timeLimit = new TimeLimit(executionNanos, System::nanoTime, RequestWatch.NONE);
    }

    /** For tests that plant bugs. */
    RowCache rowCache() {
        return cache;
    }

    Engine engine() {
        return engine;
    }

    @Override
    public WorkMemory workMemory() {
        return workMemory;
    }

    /** How many bytes of {@link HeapShare#LARGE_READS} are in use. */
    public long largeReadBytes() {
        return workMemory.usedBytes();
    }

    /** Shrinks the row cache by this many bytes, until the next call: see {@link HeapShare#SEARCH}. */
    public void lendRowCache(long bytes) {
        cache.lend(bytes);
    }

    /** How many bytes of {@link HeapShare#ROW_CACHE} are in use. */
    public long rowCacheBytes() {
        var statistics = cache.statistics();
        return statistics.cleanBytes() + statistics.dirtyBytes();
    }

    /** The object that tracks whether this store's disk is slow, and lets threads avoid waiting for it. */
    public DiskLatency diskLatency() {
        return engine.latency();
    }

    TimeLimit timeLimit() {
        return timeLimit;
    }

    /**
     * Opens the store in a directory, which is created if it does not exist.
     *
     * @param blockCacheBytes memory for blocks that were read, above 0
     * @param writeBufferBytes memory for writes that are not flushed yet, above 0
     * @param rowCacheBytes heap for rows that were read or written; 0 for none
     * @param executionNanos how long one read may take
     * @param corruption notified if a later call detects corruption
     * @throws StoreException if the directory cannot be used, is in use, or holds a corrupt store
     */
    public static RocksStore open(
            Path directory,
            long blockCacheBytes,
            long writeBufferBytes,
            long rowCacheBytes,
            LongSupplier executionNanos,
            Corruption corruption) {
        var engine = Engine.open(directory, blockCacheBytes, writeBufferBytes, corruption);
        return open(new RowCache(engine, rowCacheBytes, RowCache.ownThread()), executionNanos);
    }

    /**
     * Opens a store outside of a node. Corrupt data only fails the call that finds it. The row cache is as large as the
     * block cache, and has no thread of its own, so simulations are reproducible.
     */
    public static RocksStore open(Path directory, long blockCacheBytes, long writeBufferBytes) {
        var engine = Engine.open(directory, blockCacheBytes, writeBufferBytes, new Corruption());
        return open(new RowCache(engine, blockCacheBytes, Runnable::run), () -> TimeLimit.DEFAULT_NANOS);
    }

    /** Opens a store without a row cache. */
    static RocksStore open(Engine engine, LongSupplier executionNanos) {
        return open(new RowCache(engine, 0, Runnable::run), executionNanos);
    }

    static RocksStore open(RowCache cache, LongSupplier executionNanos) {
        var store = new RocksStore(cache, executionNanos);
        try {
            store.engine.guard().run("be opened", () -> store.load());
            return store;
        } catch (RuntimeException e) {
            try {
                store.close();
            } catch (StoreException onClose) {
                e.addSuppressed(onClose);
            }
            throw e;
        }
    }

    private void load() throws RocksDBException {
        IncomingFile.deleteLeftovers(engine.directory());
        var format = engine.get(RowKeys.FORMAT);
        if (format == null) {
            try (var changes = new WriteBatch()) {
                changes.put(RowKeys.FORMAT, toBytes(FORMAT));
                engine.write(changes);
            }
            return;
        }
        if (toInt(format) != FORMAT) {
            throw new StoreException(engine + " has format " + toInt(format) + ", and this release reads " + FORMAT
                    + " only. Run the release that wrote it, export the tables, and import them into a new cluster");
        }
        engine.visit(engine.newest(), RowKeys.APPLY_STATES.from(), RowKeys.APPLY_STATES.to(), row -> {
            load(RowKeys.partitionIn(row.key()), Rows.parse(ApplyStateRecord.parser(), row.value()));
            return true;
        });
        removeLeftovers();
    }

    private void load(PartitionId partition, ApplyStateRecord applyState) {
        if (applyState.getRecordVersion() != Rows.RECORD_VERSION) {
            throw new StoreException(engine + " has an apply state of record version "
                    + Integer.toUnsignedString(applyState.getRecordVersion()) + " for " + partition
                    + "; this release knows " + Rows.RECORD_VERSION);
        }
        lastDataId.accumulateAndGet(applyState.getDataId(), Math::max);
        replicas.put(partition, new RocksReplica(partition, applyState, this, cache));
    }

    /**
     * Removes the rows that belong to no replica, such as those of an incomplete snapshot. Their data ids may then be
     * used again.
     */
    private void removeLeftovers() throws RocksDBException {
        var owned = new TreeMap<byte[], byte[]>(Arrays::compareUnsigned);
        replicas.values().stream()
                .map(replica -> RowKeys.rowsOf(replica.applyState()))
                .forEach(range -> owned.put(range.from(), range.to()));
        owned.put(RowKeys.DATA.to(), RowKeys.DATA.to());
        byte[] from = RowKeys.DATA.from();
        for (var next : owned.entrySet()) {
            if (!Arrays.equals(from, next.getKey())
                    && engine.visit(engine.newest(), from, next.getKey(), row -> false)) {
                engine.reclaim(new RowKeys.Range(from, next.getKey()));
            }
            from = next.getValue();
        }
    }

    int newDataId() {
        return lastDataId.incrementAndGet();
    }

    @Override
    public ReplicaStore replica(PartitionId partition) {
        RocksReplica replica;
        while ((replica = replicas.get(partition)) == null) {
            engine.guard().call("create a replica", () -> addIfAbsent(partition, () -> writeEmpty(partition)));
        }
        return replica;
    }

    private ApplyStateRecord writeEmpty(PartitionId partition) throws RocksDBException {
        var empty = ApplyStateRecord.newBuilder()
                .setRecordVersion(Rows.RECORD_VERSION)
                .setDataId(newDataId())
                .build();
        try (var batch = new WriteBatch()) {
            batch.put(RowKeys.applyState(partition), empty.toByteArray());
            engine.write(batch);
        }
        return empty;
    }

    /**
     * Creates a replica unless it exists, and returns whether it was created. Called inside the guard.
     *
     * @param write writes the new replica's apply state to RocksDB, and returns that state
     */
    synchronized boolean addIfAbsent(PartitionId partition, CloseGuard.Action<ApplyStateRecord> write)
            throws RocksDBException {
        if (replicas.containsKey(partition)) {
            return false;
        }
        replicas.put(partition, new RocksReplica(partition, write.run(), this, cache));
        return true;
    }

    /**
     * Wraps a snapshot in a view. If the caller has not closed the view when the store closes, the store closes the
     * snapshot.
     */
    ReplicaStore.View viewOf(RowSnapshot snapshot) {
        openSnapshots.add(snapshot);
        return new RocksView(cache, snapshot, openSnapshots::remove);
    }

    @Override
    public synchronized Optional<ReplicaStore> find(PartitionId partition) {
        return Optional.ofNullable(replicas.get(partition));
    }

    @Override
    public Set<PartitionId> partitions() {
        return Set.copyOf(replicas.keySet());
    }

    @Override
    public void flush() {
        engine.guard().run("flush", () -> {
            var replaced = List.copyOf(replacedRows);
            cache.writeBack();
            engine.flush();
            for (var range : replaced) {
                // Reclaiming flushes and compacts, which must not happen for each of thousands of small replicas.
                if (replacedRows.remove(range)
                        && Engine.withRanges(List.of(range), engine::approximateSizes)[0] >= MIN_RECLAIMED_BYTES) {
                    engine.reclaim(range);
                }
            }
        });
    }

    /** Frees the space of deleted rows once their deletion is durable. */
    void reclaimAfterFlush(RowKeys.Range deleted) {
        replacedRows.add(deleted);
    }

    @Override
    public void drop(PartitionId partition) {
        var existing = replicas.get(partition);
        if (existing == null) {
            return;
        }
        // Lock only the replica. The store's lock would block the creation of replicas during the flush.
        synchronized (existing) {
            if (!existing.isDropped()) {
                drop(partition, existing);
            }
        }
    }

    private void drop(PartitionId partition, RocksReplica existing) {
        engine.guard().run("drop a replica", () -> {
            try {
                existing.drop();
            } finally {
                if (existing.isDropped()) {
                    replicas.remove(partition);
                }
            }
        });
    }

    /** The last error of a write to the disk, unless a write has succeeded since. Never blocks. */
    Optional<RocksDBException> failure() {
        return engine.failure();
    }

    /**
     * Tests whether the store accepts writes, by rewriting its format row. If an earlier write has failed, also flushes
     * to the disk. Blocks if the disk hangs.
     *
     * @throws StoreException if it fails, or the store is closed
     */
    void tryWriting() {
        engine.guard().run("be written to", () -> {
            try (var probe = new WriteBatch()) {
                probe.put(RowKeys.FORMAT, toBytes(FORMAT));
                engine.writeProbe(probe);
            }
        });
    }

    /** See {@link Engine#sizeCompactionsFor}. */
    void sizeCompactionsFor(long storeBytes) {
        extraReserveBytes = CompactionSizing.extraReserveBytes(storeBytes);
        engine.guard().run("adapt its compactions to its size", () -> engine.sizeCompactionsFor(storeBytes));
    }

    /**
     * How many bytes are added to the disk reserve for the compactions of this store: see {@link CompactionSizing}.
     * Never blocks.
     */
    public long extraReserveBytes() {
        return extraReserveBytes;
    }

    /** Frees the space of deleted data now, in the background, instead of only after many further writes. */
    public void compact() {
        engine.guard().run("reclaim space", () -> {
            cache.writeBack();
            engine.compact();
        });
    }

    @Override
    public long sizeBytes() {
        return engine.guard().call("report its size", engine::sizeBytes);
    }

    /** The current manifest and its SST files. RocksDB deletes a file only when it is no longer listed here. */
    public List<Path> liveFiles() {
        return engine.guard().call("list its files", () -> engine.db().getLiveFiles(false).files).stream()
                .filter(name -> name.endsWith(".sst") || name.startsWith("/MANIFEST-"))
                .map(name -> engine.directory().resolve(name.substring(1)))
                .toList();
    }

    @Override
    public double backlog() {
        return engine.guard().call("report its backlog", engine::backlog);
    }

    @Override
    public StoreStatistics statistics() {
        return engine.guard().call("report its statistics", () -> engine.statistics(cache.statistics()));
    }

    @Override
    public Map<PartitionId, Long> replicaBytes() {
        return engine.guard().call("report the sizes of its replicas", () -> {
            var bytes = new HashMap<PartitionId, Long>();
            for (var replica : replicas.entrySet()) {
                var keys = List.of(RowKeys.rowsOf(replica.getValue().applyState()));
                long dirty = LongStream.of(replica.getValue().dirtyBytes()).sum();
                bytes.put(replica.getKey(), dirty + Engine.withRanges(keys, engine::approximateSizes)[0]);
            }
            return bytes;
        });
    }

    @Override
    public long[] bucketBytes(PartitionId partition) {
        var replica = replicas.get(partition);
        if (replica == null) {
            return new long[0];
        }
        var state = replica.applyState();
        var slots = SlotRanges.of(state);
        var buckets = IntStream.rangeClosed(slots.firstBucket(), slots.lastBucket())
                .mapToObj(bucket -> RowKeys.rowsOf(state.getDataId(), SlotRange.ofBuckets(bucket, bucket)))
                .toList();
        long[] dirty = replica.dirtyBytes();
        long[] bytes = engine.guard()
                .call("report the sizes of buckets", () -> Engine.withRanges(buckets, engine::approximateSizes));
        Arrays.setAll(bytes, i -> bytes[i] + dirty[slots.firstBucket() + i]);
        return bytes;
    }

    /** Makes {@link #close} lose what is only in memory, as a crash does. The binlogs have those changes. */
    public void skipFlushAtClose() {
        engine.skipFlushAtClose();
    }

    @Override
    public void close() {
        engine.close(() -> {
            openSnapshots.forEach(RowSnapshot::close);
            cache.writeBack();
            replicas.values().forEach(RocksReplica::closeStagedFile);
        });
    }

    private static byte[] toBytes(int number) {
        return ByteBuffer.allocate(Integer.BYTES).putInt(number).array();
    }

    private static int toInt(byte @Nullable [] row) {
        if (row == null || row.length != Integer.BYTES) {
            throw StoreException.corrupt("a row that should be a number is not");
        }
        return ByteBuffer.wrap(row).getInt();
    }
}
