package io.aitta.storage.rocksdb;

import io.aitta.common.CorruptDataException;
import io.aitta.kv.rows.RowLayout;
import io.aitta.platform.config.DataDirectory;
import io.aitta.platform.config.FileDescriptorLimit;
import io.aitta.platform.config.OwnerOnly;
import io.aitta.platform.config.RocksDbLibrary;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Deque;
import java.util.EnumSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.rocksdb.BlockBasedTableConfig;
import org.rocksdb.BloomFilter;
import org.rocksdb.CompressionOptions;
import org.rocksdb.CompressionType;
import org.rocksdb.FlushOptions;
import org.rocksdb.HistogramType;
import org.rocksdb.IndexType;
import org.rocksdb.LRUCache;
import org.rocksdb.MutableColumnFamilyOptions;
import org.rocksdb.MutableDBOptions;
import org.rocksdb.Options;
import org.rocksdb.Range;
import org.rocksdb.ReadOptions;
import org.rocksdb.ReadTier;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.RocksIterator;
import org.rocksdb.RocksObject;
import org.rocksdb.SizeApproximationFlag;
import org.rocksdb.Slice;
import org.rocksdb.Statistics;
import org.rocksdb.Status;
import org.rocksdb.TablePropertiesCollectorFactory;
import org.rocksdb.TickerType;
import org.rocksdb.WriteBatch;
import org.rocksdb.WriteBufferManager;
import org.rocksdb.WriteOptions;

/**
 * Wraps RocksDB, configured for bounded memory, no write-ahead log, and release of unused native memory. All rows are
 * in one column family, so a crash always leaves a prefix of the writes.
 *
 * <p>Every method but {@link #open}, {@link #guard} and {@link #close} must be called inside the {@link CloseGuard}.
 */
final class Engine {

    /**
     * The maximum number of files that RocksDB keeps open. A terabyte has about 5,000 files. They should all stay open,
     * because opening a file reads its index and its filter.
     */
    private static final int OPEN_FILES = 65_536;

    private static final int BLOCK_BYTES = 8 * 1024;
    /**
     * The SST format version. It is pinned, because the default of a newer RocksDB may be unreadable for the previous
     * release of Aitta.
     */
    private static final int TABLE_FORMAT = 7;

    private static final double BLOOM_BITS_PER_KEY = 10;
    /** The share of the cache in which index and filter blocks, and blocks that were read twice, outlive other blocks. */
    private static final double CACHE_SHARE_FOR_INDEXES = 0.8;
    /**
     * The minimum size of a shard of the block cache. A shard keeps no block that is larger than the shard itself, and
     * a large element of a collection is one block. Such a block must stay cached, because every seek that lands in the
     * gap before the element's row reads it, even a seek in another table.
     */
    private static final long MIN_CACHE_SHARD_BYTES = 128 << 20;
    /** The limit that RocksDB applies when it chooses the number of shards itself. */
    private static final int MAX_CACHE_SHARDS = 64;
    /** The keys of an index block are prefix-compressed in groups of this many. */
    private static final int INDEX_RESTART_INTERVAL = 8;
    /** Higher levels of Zstandard cost more CPU time than they save space. */
    private static final int BOTTOM_COMPRESSION_LEVEL = 1;
    /** Cloud volumes limit the number of requests, so compactions make large ones. */
    private static final long COMPACTION_READAHEAD_BYTES = 2L << 20;

    /** A file is compacted soon if this many of {@link #DELETION_WINDOW} consecutive rows are deletions. */
    private static final int DELETIONS_TO_COMPACT = 25_000;

    private static final int DELETION_WINDOW = 50_000;

    /**
     * The memtable is flushed when it has this many range tombstones, because the cost of each read is quadratic in the
     * number of overlapping range tombstones in the memtable.
     */
    private static final int RANGES_TO_FLUSH = 500;

    /** Compacting many L0 files at a time reduces write amplification. */
    private static final int L0_FILES_TO_COMPACT = 8;

    /**
     * For each of three RocksDB metrics, the range of values over which {@link #backlog} rises from 0 to 1. RocksDB
     * stalls writers only well beyond these ranges.
     */
    private static final Ramp L0_FILES = new Ramp(2 * L0_FILES_TO_COMPACT, 6 * L0_FILES_TO_COMPACT);

    private static final Ramp UNFLUSHED_MEMTABLES = new Ramp(1, 3);
    private static final Ramp PENDING_COMPACTION_BYTES = new Ramp(16L << 30, 64L << 30);

    private record Ramp(long from, long to) {
        double at(long value) {
            return Math.max(0, Math.min(1, (double) (value - from) / (to - from)));
        }
    }

    private static final long MANIFEST_BYTES = 16L << 20;
    private static final long INFO_LOG_BYTES = 4L << 20;
    private static final long FILES_LOOKED_AT_NANOS = TimeUnit.MINUTES.toNanos(1);

    private record CompressionRatio(long atNanos, double ratio) {}

    private final Path directory;
    private final CloseGuard guard;
    private final RocksDB db;
    private final Options options;
    private final Reclaimer reclaimer;
    private final Deque<RocksObject> natives;
    private final Statistics statistics;
    private final DiskLatency latency = new DiskLatency();
    private final WriteOptions writeOptions = new WriteOptions().setDisableWAL(true);
    private final ReadOptions readOptions = new ReadOptions();
    private final ReadOptions onlyCaches = new ReadOptions().setReadTier(ReadTier.BLOCK_CACHE_TIER);
    private final FlushOptions flushOptions = new FlushOptions().setWaitForFlush(true);
    private volatile boolean flushesAtClose = true;
    /** The last error of a write or flush; null if there was none, or if {@link #writeProbe} has succeeded since. */
    private volatile @Nullable RocksDBException failure;
    /** The number of probe rows written by {@link #writeProbe}. Only one thread calls that method. */
    private volatile long probeWrites;
    /**
     * RocksDB's sequence number, minus {@link #probeWrites}, at the last full compaction. While that difference stays
     * the same, another full compaction has nothing to free.
     */
    private volatile long compactedAt;
    /** The cached result of {@link #filesToRows()}; null until the store has files. */
    private volatile @Nullable CompressionRatio filesToRows;
    /**
     * The sizing that RocksDB's options currently have. Only the thread that calls {@link #sizeCompactionsFor} uses it.
     */
    private CompactionSizing compactionSizing = CompactionSizing.of(0);

    /**
     * The open {@linkplain RowSnapshot#renewable renewable} snapshots, which {@link #reclaim} must notify before it
     * removes files.
     */
    final Set<RowSnapshot> renewableSnapshots = ConcurrentHashMap.newKeySet();

    final PinnedRanges pinnedRanges;

    private Engine(
            Path directory,
            RocksDB db,
            Options options,
            Deque<RocksObject> natives,
            Statistics statistics,
            Corruption corruption) {
        this.statistics = statistics;
        this.directory = directory;
        this.options = options;
        this.db = db;
        this.natives = natives;
        guard = new CloseGuard(directory, corruption);
        reclaimer = new Reclaimer(db);
        pinnedRanges = new PinnedRanges(range -> reclaimer.reclaim(range.from(), range.to()));
    }

    /** @throws StoreException if the directory cannot be used, is in use, or holds a corrupt store */
    static Engine open(Path directory, long blockCacheBytes, long writeBufferBytes, Corruption corruption) {
        if (blockCacheBytes <= 0 || writeBufferBytes <= 0) {
            throw new IllegalArgumentException("a store needs memory: block cache " + blockCacheBytes
                    + " bytes, write buffers " + writeBufferBytes + " bytes");
        }
        var natives = new ArrayDeque<RocksObject>();
        try {
            OwnerOnly.createDirectories(directory);
            RocksDbLibrary.load(directory);
            boolean isNew = !Files.exists(directory.resolve("CURRENT"));
            if (isNew && holdsData(directory)) {
                // RocksDB would create an empty store in this directory.
                throw new StoreException(
                        "the store in " + directory + " is corrupt: it has data files but no file CURRENT. "
                                + DataDirectory.RECOVERY_ADVICE,
                        new CorruptDataException(directory + " has data files but no file CURRENT"));
            }
            // Counters only, because histograms would read the clock with every read.
            var statistics = new Statistics(EnumSet.allOf(HistogramType.class));
            natives.push(statistics);
            var options = options(blockCacheBytes, writeBufferBytes, natives)
                    .setCreateIfMissing(isNew)
                    .setStatistics(statistics);
            var db = RocksDB.open(options, directory.toString());
            return new Engine(directory, db, options, natives, statistics, corruption);
        } catch (IOException e) {
            closeAll(natives);
            throw new StoreException("the store's directory " + directory + " cannot be used: " + e, e);
        } catch (RocksDBException e) {
            closeAll(natives);
            throw CloseGuard.failure(directory, "be opened", e);
        } catch (RuntimeException e) {
            closeAll(natives);
            throw e;
        }
    }

    private static boolean holdsData(Path directory) throws IOException {
        try (var files = Files.list(directory)) {
            return files.anyMatch(file -> file.toString().endsWith(".sst"));
        }
    }

    /**
     * Builds RocksDB's options, and pushes all native objects that they need onto the stack {@code natives}, so that
     * popping closes them in the right order.
     */
    private static Options options(long blockCacheBytes, long writeBufferBytes, Deque<RocksObject> natives) {
        // Write buffers count as part of the cache, so that its capacity limits both.
        long capacity = blockCacheBytes + writeBufferBytes;
        long shards = Math.max(1, Math.min(MAX_CACHE_SHARDS, capacity / MIN_CACHE_SHARD_BYTES));
        int shardBits = Long.numberOfTrailingZeros(Long.highestOneBit(shards));
        var cache = new LRUCache(capacity, shardBits, false, CACHE_SHARE_FOR_INDEXES);
        natives.push(cache);
        var writeBuffers = new WriteBufferManager(writeBufferBytes, cache);
        natives.push(writeBuffers);
        var bloom = new BloomFilter(BLOOM_BITS_PER_KEY);
        natives.push(bloom);
        var table = new BlockBasedTableConfig()
                .setBlockCache(cache)
                .setBlockSize(BLOCK_BYTES)
                .setFormatVersion(TABLE_FORMAT)
                .setFilterPolicy(bloom)
                .setOptimizeFiltersForMemory(true)
                // The filters of 10^10 keys take 12 GB. With partitioned filters, a cache miss reads 4 KiB, not
                // megabytes.
                .setIndexType(IndexType.kTwoLevelIndexSearch)
                .setPartitionFilters(true)
                .setPinTopLevelIndexAndFilter(true)
                .setIndexBlockRestartInterval(INDEX_RESTART_INTERVAL)
                // Indexes and filters are part of the cache. Otherwise their memory would grow with the data.
                .setCacheIndexAndFilterBlocks(true)
                .setCacheIndexAndFilterBlocksWithHighPriority(true)
                .setPinL0FilterAndIndexBlocksInCache(true);
        // Scans skip tombstones one by one, and without new writes nothing else would trigger a compaction.
        var removed = TablePropertiesCollectorFactory.NewCompactOnDeletionCollectorFactory(
                DELETION_WINDOW, DELETIONS_TO_COMPACT, 0);
        natives.push(removed);
        var bottomCompression = new CompressionOptions().setEnabled(true).setLevel(BOTTOM_COMPRESSION_LEVEL);
        natives.push(bottomCompression);
        var compactions = CompactionSizing.of(0);
        var options = RocksOptions.create(RowKeys.DATA_ID_BYTES + RowLayout.PREFIX_BYTES)
                .setTableFormatConfig(table)
                .setWriteBufferManager(writeBuffers)
                .setWriteBufferSize(writeBufferBytes / 2)
                .setMaxWriteBufferNumber(2 * (int) UNFLUSHED_MEMTABLES.to())
                .setLevel0FileNumCompactionTrigger(L0_FILES_TO_COMPACT)
                .setLevel0SlowdownWritesTrigger(3 * (int) L0_FILES.to())
                .setLevel0StopWritesTrigger(4 * (int) L0_FILES.to())
                .setSoftPendingCompactionBytesLimit(3 * PENDING_COMPACTION_BYTES.to())
                .setHardPendingCompactionBytesLimit(4 * PENDING_COMPACTION_BYTES.to())
                .setMemtableMaxRangeDeletions(RANGES_TO_FLUSH)
                .setMaxBytesForLevelBase(L0_FILES_TO_COMPACT * writeBufferBytes / 2)
                // The last level has nine tenths of the data, and is rewritten least often.
                .setBottommostCompressionType(CompressionType.ZSTD_COMPRESSION)
                .setBottommostCompressionOptions(bottomCompression)
                .setMaxBackgroundJobs(1 + compactions.threads())
                .setMaxSubcompactions(1)
                .setCompactionReadaheadSize(COMPACTION_READAHEAD_BYTES)
                .setMaxCompactionBytes(compactions.bytesEach())
                .setTargetFileSizeBase(compactions.baseFileBytes())
                .setTargetFileSizeMultiplier(CompactionSizing.FILE_GROWTH_PER_LEVEL)
                .setMaxOpenFiles(FileDescriptorLimit.forStore(OPEN_FILES))
                .setMaxFileOpeningThreads(1)
                // Free obsolete files and memtables in the background. By default their last reader does that, which
                // delays a client's request.
                .setAvoidUnnecessaryBlockingIO(true)
                .setBytesPerSync(1 << 20)
                .setMaxManifestFileSize(MANIFEST_BYTES)
                .setMaxLogFileSize(INFO_LOG_BYTES);
        options.setTablePropertiesCollectorFactory(List.of(removed));
        natives.push(options);
        return options;
    }

    CloseGuard guard() {
        return guard;
    }

    DiskLatency latency() {
        return latency;
    }

    RocksDB db() {
        return db;
    }

    Path directory() {
        return directory;
    }

    /** The options with which RocksDB was opened. They must not be changed or closed. */
    Options options() {
        return options;
    }

    byte @Nullable [] get(byte[] key) throws RocksDBException {
        return get(readOptions, key);
    }

    /** Null if there is no such row. */
    byte @Nullable [] get(ReadOptions options, byte[] key) throws RocksDBException {
        return db.get(options, key);
    }

    /**
     * Returns false only if there is no such row. While the disk is slow, only the caches are read, and a miss returns
     * true. That holds even on the thread of the background write-back, because a replica's thread may be waiting for
     * that write-back.
     */
    boolean mayHave(byte[] key) throws RocksDBException {
        try {
            return get(latency.isSlow() ? onlyCaches : readOptions, key) != null;
        } catch (RocksDBException e) {
            if (isCacheMiss(e)) {
                return true;
            }
            throw e;
        }
    }

    /** Whether a read that may use only RocksDB's caches has failed because it needs a file. */
    static boolean isCacheMiss(RocksDBException failure) {
        return failure.getStatus() != null && failure.getStatus().getCode() == Status.Code.Incomplete;
    }

    /** The options for reading the newest state. They must not be closed. */
    ReadOptions newest() {
        return readOptions;
    }

    /** The values of keys, all as of one point in time; null where there is none. */
    List<byte @Nullable []> get(List<byte[]> keys) throws RocksDBException {
        if (keys.size() <= 1) {
            return keys.isEmpty() ? List.of() : Collections.singletonList(get(keys.get(0)));
        }
        var rows = db.multiGetAsList(readOptions, keys);
        for (int i = 0; i < rows.size(); i++) {
            if (rows.get(i) == null) {
                // multiGet returns null for both missing and corrupt rows. A single get throws on corruption.
                get(keys.get(i));
            }
        }
        return rows;
    }

    /** Visits a row and returns whether to continue. */
    @FunctionalInterface
    interface Visitor {
        boolean visit(RocksIterator row) throws RocksDBException;
    }

    /**
     * Visits the rows of a range in order. The iterator has an upper bound, because it would otherwise scan all
     * tombstones past the range in search of a live row.
     *
     * @return whether the visitor has stopped before the end of the range
     */
    boolean visit(ReadOptions options, byte[] from, byte[] to, Visitor visitor) throws RocksDBException {
        return visit(options, from, to, false, visitor);
    }

    /** @param reverse whether to begin with the last row */
    boolean visit(ReadOptions options, byte[] from, byte[] to, boolean reverse, Visitor visitor)
            throws RocksDBException {
        try (var start = new Slice(from);
                var end = new Slice(to);
                var bounded =
                        new ReadOptions(options).setIterateLowerBound(start).setIterateUpperBound(end);
                var rows = db.newIterator(bounded)) {
            Runnable seek = reverse ? rows::seekToLast : rows::seekToFirst;
            Runnable step = reverse ? rows::prev : rows::next;
            for (seek.run(); rows.isValid(); step.run()) {
                if (!visitor.visit(rows)) {
                    return true;
                }
            }
            // A failed iterator looks exhausted, so check its status.
            rows.status();
            return false;
        }
    }

    void write(WriteBatch batch) throws RocksDBException {
        try {
            db.write(writeOptions, batch);
        } catch (RocksDBException e) {
            failure = e;
            throw e;
        }
    }

    void flush() throws RocksDBException {
        try {
            db.flush(flushOptions);
        } catch (RocksDBException e) {
            failure = e;
            throw e;
        }
    }

    /**
     * The error of a write or flush, unless {@link #writeProbe} has succeeded since. Writes go to memory first, so a
     * successful write does not show that the disk works. May also be called outside of the guard.
     */
    Optional<RocksDBException> failure() {
        return Optional.ofNullable(failure);
    }

    /**
     * Writes a batch of one row, as a probe. If an earlier write has failed, also flushes, to test whether the disk
     * works again, and clears the {@link #failure()} if it does.
     */
    @SuppressWarnings("NonAtomicVolatileUpdate") // Only one thread calls this method.
    void writeProbe(WriteBatch probe) throws RocksDBException {
        write(probe);
        probeWrites++;
        if (failure != null) {
            flush();
            failure = null;
        }
    }

    /**
     * Frees the space of a key range whose rows are not needed any more. This removes files from the disk immediately.
     * Unless the removal of the range was flushed before, a crash can bring back some of its rows. RocksDB's snapshots
     * lose these rows too, so their readers go through {@link IntactRows}, unless they are {@link PinnedRanges}.
     */
    void reclaim(RowKeys.Range range) throws RocksDBException {
        if (pinnedRanges.defers(range)) {
            return;
        }
        renewableSnapshots.forEach(snapshot -> snapshot.keepFilesIfIn(range));
        db.deleteFilesInRanges(db.getDefaultColumnFamily(), List.of(range.from(), range.to()), false);
        // One of the removed files may have contained the tombstone of the range, and files that reach beyond the range
        // may still contain older rows. So the range is deleted again.
        db.deleteRange(db.getDefaultColumnFamily(), writeOptions, range.from(), range.to());
        reclaimer.reclaim(range.from(), range.to());
    }

    /**
     * Starts a full compaction in the background, to free the space of all removed rows. Does nothing if nothing was
     * written since the last full compaction, or if one is still running. Only one thread may call this method.
     */
    void compact() throws RocksDBException {
        long changes = db.getLatestSequenceNumber() - probeWrites;
        if (changes != compactedAt && !reclaimer.isReclaimingAll()) {
            // Open snapshots pin old rows on disk. If there are any, the next call compacts again.
            long done = db.getLongProperty("rocksdb.num-snapshots") == 0 ? changes : 0;
            flush();
            reclaimer.reclaimAll(() -> compactedAt = done);
        }
    }

    /** Adapts the size of new files and of compactions to a store of this size. Only one thread may call it. */
    void sizeCompactionsFor(long storeBytes) throws RocksDBException {
        var wanted = CompactionSizing.of(storeBytes);
        if (!wanted.equals(compactionSizing)) {
            // RocksDB uses new options even if it fails to save them, so a failure needs no retry.
            compactionSizing = wanted;
            db.setOptions(MutableColumnFamilyOptions.builder()
                    .setMaxCompactionBytes(wanted.bytesEach())
                    .setTargetFileSizeBase(wanted.baseFileBytes())
                    .build());
        }
    }

    /** An action on key ranges. */
    @FunctionalInterface
    interface RangeAction<T> {
        T run(List<Range> ranges) throws RocksDBException;
    }

    /** Runs an action on native copies of key ranges, which are valid only during the call. */
    static <T> T withRanges(List<RowKeys.Range> keys, RangeAction<T> work) throws RocksDBException {
        var bounds = keys.stream()
                .flatMap(range -> Stream.of(range.from(), range.to()))
                .map(Slice::new)
                .toList();
        try {
            var ranges = new ArrayList<Range>();
            for (int i = 1; i < bounds.size(); i += 2) {
                ranges.add(new Range(bounds.get(i - 1), bounds.get(i)));
            }
            return work.run(ranges);
        } finally {
            bounds.forEach(Slice::close);
        }
    }

    /**
     * The approximate size of each range in bytes, in files and in memory. The part in memory may be wrong by a fifth
     * or more.
     */
    long[] approximateSizes(List<Range> ranges) throws RocksDBException {
        return db.getApproximateSizes(
                ranges, SizeApproximationFlag.INCLUDE_FILES, SizeApproximationFlag.INCLUDE_MEMTABLES);
    }

    /** The approximate size of each range in bytes, only in files. */
    long[] approximateFileBytes(List<Range> ranges) throws RocksDBException {
        return db.getApproximateSizes(ranges, SizeApproximationFlag.INCLUDE_FILES);
    }

    /**
     * The approximate number of rows of each range in memory, including overwritten ones. Each may be wrong by a fifth
     * or more.
     */
    long[] approximateRowsInMemory(List<Range> ranges) {
        return ranges.stream()
                .mapToLong(range -> db.getApproximateMemTableStats(range).count)
                .toArray();
    }

    /**
     * The ratio of file size to raw row size across the store: below 1 for compressible data, and 1 if there are no
     * files. Once there are files, it is recomputed at most once a minute, because computing it opens some of the
     * files.
     */
    double filesToRows() throws RocksDBException {
        var known = filesToRows;
        long now = System.nanoTime();
        if (known != null && now - known.atNanos() < FILES_LOOKED_AT_NANOS) {
            return known.ratio();
        }
        var sampled = FileSample.filesToRows(db);
        sampled.ifPresent(ratio -> filesToRows = new CompressionRatio(now, ratio));
        return sampled.orElse(known == null ? 1 : known.ratio());
    }

    /** See {@link Store#backlog}. */
    double backlog() throws RocksDBException {
        double compactions = Math.max(
                L0_FILES.at(Long.parseLong(db.getProperty("rocksdb.num-files-at-level0"))),
                PENDING_COMPACTION_BYTES.at(db.getLongProperty("rocksdb.estimate-pending-compaction-bytes")));
        return Math.max(compactions, UNFLUSHED_MEMTABLES.at(db.getLongProperty("rocksdb.num-immutable-mem-table")));
    }

    StoreStatistics statistics(StoreStatistics.OfRowCache rowCache) throws RocksDBException {
        return new StoreStatistics(
                sizeBytes(),
                db.getLongProperty("rocksdb.cur-size-all-mem-tables"),
                db.getLongProperty("rocksdb.estimate-num-keys"),
                db.getLongProperty("rocksdb.num-running-compactions"),
                db.getLongProperty("rocksdb.estimate-pending-compaction-bytes"),
                db.getLongProperty("rocksdb.num-running-flushes"),
                backlog() > 0 ? 1 : 0,
                db.getLongProperty("rocksdb.background-errors"),
                db.getLongProperty("rocksdb.block-cache-usage"),
                db.getLongProperty("rocksdb.block-cache-capacity"),
                statistics.getTickerCount(TickerType.BLOCK_CACHE_HIT),
                statistics.getTickerCount(TickerType.BLOCK_CACHE_MISS),
                statistics.getTickerCount(TickerType.COMPACT_READ_BYTES),
                statistics.getTickerCount(TickerType.COMPACT_WRITE_BYTES),
                rowCache);
    }

    long sizeBytes() throws RocksDBException {
        return db.getLongProperty("rocksdb.total-sst-files-size");
    }

    /** See {@link RocksStore#skipFlushAtClose}. */
    void skipFlushAtClose() {
        flushesAtClose = false;
    }

    /** Waits for calls in progress, runs {@code first}, then flushes and closes the store. Idempotent. */
    void close(CloseGuard.Task first) {
        guard.close(() -> {
            try {
                first.run();
                if (flushesAtClose) {
                    flush();
                } else {
                    db.setDBOptions(MutableDBOptions.builder()
                            .setAvoidFlushDuringShutdown(true)
                            .build());
                }
            } finally {
                reclaimer.stop();
                db.close();
                writeOptions.close();
                readOptions.close();
                onlyCaches.close();
                flushOptions.close();
                closeAll(natives);
            }
        });
    }

    private static void closeAll(Deque<RocksObject> natives) {
        while (!natives.isEmpty()) {
            natives.pop().close();
        }
    }

    @Override
    public String toString() {
        return "the store in " + directory;
    }
}
