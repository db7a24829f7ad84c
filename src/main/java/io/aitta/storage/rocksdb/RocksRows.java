package io.aitta.storage.rocksdb;

import io.aitta.kv.rows.RowReader;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.BiPredicate;
import java.util.function.BooleanSupplier;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;
import org.rocksdb.Holder;
import org.rocksdb.PerfLevel;
import org.rocksdb.ReadOptions;
import org.rocksdb.ReadTier;
import org.rocksdb.RocksDBException;
import org.rocksdb.RocksIterator;

/**
 * Reads the rows of one data id, and reports the durations to {@link DiskLatency}. Must only be used by one thread at
 * a time, and while the read options are open.
 */
final class RocksRows implements RowReader {

    /**
     * The size of the buffer through which small keys and rows are read, because allocating an array in native code
     * costs more than a copy.
     */
    static final int BUFFER_BYTES = 512;

    /** The most tombstones and overwritten rows that {@link #peek} steps over to reach the next row. */
    private static final int MAX_PEEK_SKIPS = 256;

    @FunctionalInterface
    private interface Read<T> {
        T with(ReadOptions options) throws RocksDBException;
    }

    private final Engine engine;
    private final ReadOptions options;
    private final int dataId;

    RocksRows(Engine engine, ReadOptions options, int dataId) {
        this.engine = engine;
        this.options = options;
        this.dataId = dataId;
    }

    /**
     * Whether reading a row that is not in RocksDB's memtables or block cache now throws {@link NotCached}, instead of
     * reading a file: see {@link DiskLatency#withoutWaiting}.
     */
    boolean readsOnlyCaches() {
        return engine.latency().forbidsWaiting();
    }

    @Override
    public byte @Nullable [] get(byte[] key) {
        return engine.guard()
                .call(
                        "read a row",
                        () -> getAll(List.of(key), readsOnlyCaches()).get(0));
    }

    /**
     * Reads rows, with null where there is none. They are from one point in time unless {@code readsOnlyCaches}.
     * Called inside the guard. More than one key is allowed only if this reader's options are {@link Engine#newest},
     * because the multi-get ignores snapshots.
     */
    List<byte @Nullable []> getAll(List<byte[]> keys, boolean readsOnlyCaches) throws RocksDBException {
        var rows = new ArrayList<byte[]>(keys.size());
        if (keys.isEmpty()) {
            return rows;
        }
        if (readsOnlyCaches) {
            for (byte[] key : keys) {
                rows.add(lookUp(key));
            }
            return rows;
        }
        var timer = FileReadTimer.start(engine);
        try {
            byte[] first = RowKeys.row(dataId, keys.get(0));
            if (keys.size() == 1) {
                rows.add(engine.get(options, first));
                return rows;
            }
            if (timer.isRunning()) {
                // RocksDB does not time the file reads of a multiGet, so the sample is a get of one of its rows.
                engine.get(options, first);
            }
        } finally {
            timer.stop();
        }
        rows.addAll(
                engine.get(keys.stream().map(key -> RowKeys.row(dataId, key)).toList()));
        return rows;
    }

    private byte @Nullable [] lookUp(byte[] key) throws RocksDBException {
        var latency = engine.latency();
        if (latency.skipsLookup()) {
            throw new NotCached();
        }
        boolean isHit = false;
        try {
            byte[] row = getCached(RowKeys.row(dataId, key));
            isHit = true;
            return row;
        } finally {
            latency.recordLookup(isHit);
        }
    }

    /**
     * Reads a row only from RocksDB's caches, or throws {@link NotCached}. It tries keyMayExist first, because a get
     * reports a cache miss by an exception, which costs several times as much as the lookup.
     *
     * @return null if there is no such row
     */
    @SuppressWarnings("NullAway") // NullAway cannot see that fromCaches passes on the null of an absent row.
    private byte @Nullable [] getCached(byte[] stored) throws RocksDBException {
        var found = new Holder<byte[]>();
        boolean mayExist = engine.db().keyMayExist(options, stored, found);
        if (mayExist && found.getValue() == null) {
            throw new NotCached();
        }
        // The result of keyMayExist has no status, so an absent or empty row could also stand for an error. A get
        // confirms these two results.
        return mayExist && found.getValue().length > 0
                ? found.getValue()
                : fromCaches(cached -> engine.get(cached, stored));
    }

    private <T> T fromCaches(Read<T> read) throws RocksDBException {
        try (var cached = new ReadOptions(options).setReadTier(ReadTier.BLOCK_CACHE_TIER)) {
            return read.with(cached);
        } catch (RocksDBException e) {
            if (Engine.isCacheMiss(e)) {
                throw new NotCached();
            }
            throw e;
        }
    }

    @Override
    public boolean visit(byte[] from, byte[] to, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
        byte[] buffer = new byte[BUFFER_BYTES];
        Read<Boolean> visit = chosen -> {
            // Only the seek is timed, because the timers make each step of an iterator take 50 % longer.
            var seek = FileReadTimer.start(engine);
            try {
                return engine.visit(chosen, RowKeys.row(dataId, from), RowKeys.row(dataId, to), reverse, row -> {
                    seek.stop();
                    return visitor.test(key(row, buffer), value(row, buffer));
                });
            } finally {
                seek.stop();
            }
        };
        return engine.guard().call("read rows", () -> readsOnlyCaches() ? fromCaches(visit) : visit.with(options));
    }

    /** Runs visits on this thread, returns their result, and reports how many tombstones they have stepped over. */
    boolean countingTombstones(BooleanSupplier visits, LongConsumer tombstones) {
        return engine.guard().call("read rows", () -> {
            // The counters and the perf level belong to the thread: see FileReadTimer.
            var counters = engine.db().getPerfContext();
            long before = counters.getInternalDeleteSkippedCount();
            boolean enables = engine.db().getPerfLevel() == PerfLevel.DISABLE;
            if (enables) {
                engine.db().setPerfLevel(PerfLevel.ENABLE_COUNT);
            }
            try {
                return visits.getAsBoolean();
            } finally {
                if (enables) {
                    engine.db().setPerfLevel(PerfLevel.DISABLE);
                }
                tombstones.accept(counters.getInternalDeleteSkippedCount() - before);
            }
        });
    }

    /**
     * As {@link #visit}, for reading ahead. It never waits for the disk: it stops before a block that is not cached, in
     * a long run of tombstones, and before a row that is too large for the row cache.
     *
     * @return whether the iteration has stopped before the end of the range, for any reason
     */
    boolean peek(RowKeys.Range keys, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
        byte[] from = RowKeys.row(dataId, keys.from());
        byte[] to = RowKeys.row(dataId, keys.to());
        byte[] buffer = new byte[BUFFER_BYTES];
        Engine.Visitor whileSmall = row ->
                row.value(buffer) <= RowCache.MAX_CLEAN_ROW_BYTES && visitor.test(key(row, buffer), value(row, buffer));
        return engine.guard().call("read rows ahead", () -> {
            try {
                return fromCaches(cached -> engine.visit(
                        cached.setMaxSkippableInternalKeys(MAX_PEEK_SKIPS), from, to, reverse, whileSmall));
            } catch (NotCached stoppedEarly) {
                return true;
            }
        });
    }

    static byte[] key(RocksIterator row, byte[] buffer) {
        int length = row.key(buffer);
        return length <= buffer.length
                ? Arrays.copyOfRange(buffer, RowKeys.DATA_ID_BYTES, length)
                : RowKeys.withoutDataId(row.key());
    }

    static byte[] value(RocksIterator row, byte[] buffer) {
        int length = row.value(buffer);
        return length <= buffer.length ? Arrays.copyOf(buffer, length) : row.value();
    }

    @Override
    public Failure corrupt(String evidence) {
        return engine.guard().reported(StoreException.corrupt(evidence));
    }
}
