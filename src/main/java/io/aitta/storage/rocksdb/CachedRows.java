package io.aitta.storage.rocksdb;

import io.aitta.common.KeyHash;
import io.aitta.common.PartitionId;
import io.aitta.kv.RowBatch;
import io.aitta.kv.RowReader;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.storage.rocksdb.RowCache.CleanRow;
import io.aitta.storage.rocksdb.RowCache.Key;
import io.aitta.storage.rocksdb.RowKeys.Range;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.BiPredicate;
import java.util.function.Function;
import org.rocksdb.ReadOptions;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * The rows and the apply state of one replica, behind the write-back {@link RowCache}. A read looks at the dirty rows,
 * then at the clean ones, then into RocksDB. Four rules keep that consistent:
 *
 * <ol>
 *   <li>Dirty rows reach RocksDB in one batch with their apply state, and in the order of the log. So RocksDB always has
 *       the state after some entry, and the binlog has the rest.
 *   <li>What cannot stay in memory (a range deletion, a very large entry, a split, a snapshot, a drop) is
 *       {@link #writeThrough written through}. It finds no dirty rows, and leaves no clean ones.
 *   <li>Clean rows are copies of RocksDB's, and a new generation begins before either changes. A reader uses and adds
 *       clean rows only while the generation is that of its dirty rows.
 *   <li>Clean ranges serve visits of a collection without an iterator. They are never updated: each is valid only for the
 *       readers of the generation in which it was read, from its first row to its last. A write-back begins one generation
 *       before it changes RocksDB and another afterwards. In between, the frozen rows cover whatever a range has or lacks
 *       of that change.
 * </ol>
 *
 * <p>One thread at a time may {@link #write}, or write through. Any thread reads and writes back. Methods that throw
 * {@link RocksDBException} must be called inside the {@link CloseGuard}.
 */
class CachedRows {
    /** The epoch while clean rows are not used. */
    private static final long BYPASS = -1;

    /**
     * @param active takes the next entry, and has the replica's apply state
     * @param frozen the entries before those, which are being written back; empty if there are none
     * @param epoch that of the valid clean rows, or {@link #BYPASS}
     */
    private record State(DirtyRows active, DirtyRows frozen, long generation, long epoch) {}

    private final RowCache cache;
    private final Engine engine;
    private final long id;
    private final byte[] applyStateKey;

    /** Held while the replica's rows in RocksDB change. */
    private final ReentrantLock writing = new ReentrantLock();

    /** Replaced under this object's monitor, which is never held while RocksDB is called. */
    private volatile State state;

    CachedRows(RowCache cache, long id, PartitionId partition, ApplyStateRecord applyState) {
        this.cache = cache;
        this.engine = cache.engine;
        this.id = id;
        applyStateKey = RowKeys.applyState(partition);
        state = new State(DirtyRows.none(applyState), DirtyRows.none(applyState), 0, epochFrom(0));
    }

    final ApplyStateRecord applyState() {
        return state.active.applyState();
    }

    // ---- writing ------------------------------------------------------------------------------------------------

    /** Applies an entry's rows with the next apply state. If it fails, neither has changed. */
    final void write(RowBatch entry, ApplyStateRecord next) throws RocksDBException {
        long bytes = DirtyRows.bytesOf(entry);
        if (!entry.deletedRanges().isEmpty() || !cache.admits(bytes)) {
            writeThrough(() -> {
                try (var batch = new WriteBatch()) {
                    Rows.add(entry, next.getDataId(), batch);
                    commit(batch, next);
                }
                return null;
            });
            return;
        }
        cache.reserve(bytes);
        synchronized (this) {
            state = new State(state.active.plus(entry, bytes, next), state.frozen, state.generation, state.epoch);
        }
        cache.writeBackIfDue();
    }

    /** Runs an action that changes the replica's rows in RocksDB directly. Meanwhile the cache has none of them. */
    final <T> T writeThrough(CloseGuard.Action<T> action) throws RocksDBException {
        writing.lock();
        try {
            writeBack();
            beginGeneration(BYPASS);
            try {
                return action.run();
            } finally {
                beginGeneration(epochFrom(state.generation));
            }
        } finally {
            writing.unlock();
        }
    }

    /** Writes a batch together with the next apply state. Only for the action of {@link #writeThrough}. */
    final void commit(WriteBatch batch, ApplyStateRecord next) throws RocksDBException {
        batch.put(applyStateKey, next.toByteArray());
        engine.write(batch);
        synchronized (this) {
            state = new State(state.active.with(next), state.frozen, state.generation, state.epoch);
        }
    }

    /** Generations do not repeat, so a new epoch invalidates all clean rows at once. */
    long epochFrom(long generation) {
        return cache.isEnabled() ? generation : BYPASS;
    }

    private synchronized void beginGeneration(long epoch) {
        state = new State(state.active, state.frozen, state.generation + 1, epoch);
    }

    /** Gives RocksDB all that was applied before the call. If it fails, the rows stay dirty. */
    void writeBack() throws RocksDBException {
        var now = state;
        if (now.active.isEmpty() && now.frozen.isEmpty()) {
            return;
        }
        writing.lock();
        try {
            // These are left if the last attempt has failed.
            writeFrozen();
            freeze();
            writeFrozen();
        } finally {
            writing.unlock();
        }
    }

    private synchronized void freeze() {
        if (!state.active.isEmpty()) {
            state = new State(DirtyRows.none(applyState()), state.active, state.generation + 1, state.epoch);
        }
    }

    private void writeFrozen() throws RocksDBException {
        var frozen = state.frozen;
        if (frozen.isEmpty()) {
            return;
        }
        store(frozen);
        // Only rows that were read are kept, so a secondary and a bulk load displace nothing. Unlike computeIfPresent,
        // compute waits for a reader that is adding the row.
        long epoch = state.epoch;
        frozen.forEach((key, row) ->
                cache.clean.asMap().compute(new Key(id, key), (same, old) -> old == null ? null : clean(row, epoch)));
        synchronized (this) {
            state = new State(state.active, DirtyRows.none(frozen.applyState()), state.generation + 1, state.epoch);
        }
        cache.release(frozen.bytes());
    }

    void store(DirtyRows rows) throws RocksDBException {
        try (var batch = new WriteBatch()) {
            rows.addTo(batch, engine);
            batch.put(applyStateKey, rows.applyState().toByteArray());
            engine.write(batch);
        }
    }

    private static CleanRow clean(byte[] row, long epoch) {
        return row.length > RowCache.MAX_CLEAN_ROW_BYTES ? null : new CleanRow(row, epoch);
    }

    /** By bucket, the size of the keys and rows that RocksDB's estimates lack. */
    final long[] dirtyBytes() {
        var now = state;
        var buckets = new long[KeyHash.BUCKETS];
        now.active.addSizesTo(buckets);
        now.frozen.addSizesTo(buckets);
        return buckets;
    }

    // ---- reading ------------------------------------------------------------------------------------------------

    /** The rows as they are now. Only for the thread that writes is this a snapshot, and only until it writes. */
    final RowReader newest() {
        return reader(state, engine.newest());
    }

    /** Runs a read on the rows as of one point in time, however long it takes. Called inside the guard. */
    final <T> T atSnapshot(Function<RowReader, T> read) {
        while (true) {
            var at = state;
            var snapshot = engine.db().getSnapshot();
            try (var options = new ReadOptions().setSnapshot(snapshot)) {
                // Otherwise the snapshot may be ahead of the dirty rows.
                if (isCurrent(at.generation)) {
                    return read.apply(reader(at, options));
                }
            } finally {
                engine.db().releaseSnapshot(snapshot);
            }
        }
    }

    /**
     * Reads rows as of one point in time, without the cost of a snapshot.
     *
     * @return a modifiable list, with null where there is no row. Empty if a write to RocksDB has begun meanwhile
     */
    final Optional<List<byte[]>> tryGet(List<byte[]> keys) throws RocksDBException {
        var at = state;
        var rows = new ArrayList<byte[]>(keys.size());
        var missing = new ArrayList<byte[]>();
        for (byte[] key : keys) {
            byte[] row = inMemory(at, key);
            rows.add(row);
            if (row == null) {
                missing.add(key);
            }
        }
        var rocks =
                new RocksRows(engine, engine.newest(), at.active.applyState().getDataId());
        if (rocks.readsOnlyCaches && missing.size() > 1 && at.epoch == BYPASS) {
            // The rows would be read one by one, and an entry may be written through between two of them.
            return Optional.empty();
        }
        var stored = rocks.getAll(missing).iterator();
        if (!missing.isEmpty() && !isCurrent(at.generation)) {
            return Optional.empty();
        }
        for (int i = 0; i < rows.size(); i++) {
            rows.set(i, rows.get(i) == null ? keep(at, keys.get(i), stored.next()) : orNull(rows.get(i)));
        }
        return Optional.of(rows);
    }

    final boolean isInHeap(byte[] key) {
        return find(state, key) != null;
    }

    /** Brings a row into the caches. By rule 3 it is not kept if RocksDB's row may have changed during the read. */
    final void load(byte[] key) {
        var at = state;
        if (find(at, key) == null) {
            keep(at, key, fetch(at.active.applyState().getDataId(), key));
        }
    }

    byte[] fetch(int dataId, byte[] key) {
        return new RocksRows(engine, engine.newest(), dataId).get(key);
    }

    private RowReader reader(State at, ReadOptions options) {
        var stored = new RocksRows(engine, options, at.active.applyState().getDataId());
        return new RowReader() {
            @Override
            public byte[] get(byte[] key) {
                byte[] row = inMemory(at, key);
                return row == null ? keep(at, key, stored.get(key)) : orNull(row);
            }

            @Override
            public boolean visit(byte[] from, byte[] to, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
                return at.active.visit(
                        from,
                        to,
                        reverse,
                        visitor,
                        older -> at.frozen.visit(
                                from,
                                to,
                                reverse,
                                older,
                                oldest -> visitStored(at, stored, new Range(from, to), reverse, oldest)));
            }

            @Override
            public Failure corrupt(String evidence) {
                return stored.corrupt(evidence);
            }
        };
    }

    /** Visits the rows beneath the dirty ones: in clean ranges as far as those reach, and then in RocksDB. */
    private boolean visitStored(
            State at, RocksRows stored, Range wanted, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
        var collection = at.epoch != BYPASS && isCacheable(wanted) ? RowKeys.collectionAround(wanted) : null;
        if (collection == null) {
            return stored.visit(wanted.from(), wanted.to(), reverse, visitor);
        }
        var key = new Key(id, collection.from());
        var known = validRanges(at, cache.clean.getIfPresent(key));
        var rest = wanted;
        for (var range = known.atStartOf(rest, reverse); range != null; range = known.atStartOf(rest, reverse)) {
            boolean isStopped = range.visit(rest, reverse, visitor);
            rest = range.restOf(rest, reverse);
            if (isStopped || rest.isEmpty()) {
                cache.admission.recordHit(key);
                return isStopped;
            }
        }
        if (!cache.admission.admitsMiss(key)) {
            return stored.visit(rest.from(), rest.to(), reverse, visitor);
        }
        var load = new RangeLoad(stored, collection, cache.admission.rowsAhead());
        boolean isStopped = load.visit(rest, reverse, visitor);
        load.result().ifPresent(loaded -> keep(at, key, loaded));
        return isStopped;
    }

    /** A clean range may keep these bounds, so they must be small. */
    private static boolean isCacheable(Range wanted) {
        return !wanted.isEmpty() && wanted.from().length + wanted.to().length <= RowCache.MAX_CLEAN_ROW_BYTES;
    }

    private CleanRanges validRanges(State at, RowCache.Clean cachedOrNull) {
        return cachedOrNull instanceof CleanRanges ranges && isValidIn(at.generation, ranges)
                ? ranges
                : new CleanRanges(at.generation, List.of());
    }

    boolean isValidIn(long generation, CleanRanges ranges) {
        return ranges.generation() == generation;
    }

    /** Caches a range, unless it is outdated, or was read without a snapshot and may have rows of a later generation. */
    private void keep(State at, Key collection, CleanRange loaded) {
        cache.clean
                .asMap()
                .compute(
                        collection,
                        (same, old) ->
                                isCurrent(at.generation) ? validRanges(at, old).plus(loaded) : old);
    }

    /** As {@link #find}, and counts the hit or miss. */
    private byte[] inMemory(State at, byte[] key) {
        byte[] row = find(at, key);
        (row == null ? cache.misses : cache.hits).increment();
        return row;
    }

    /** The row, {@link RowBatch#TOMBSTONE} if there is none, or null if only RocksDB knows. */
    private byte[] find(State at, byte[] key) {
        byte[] row = at.active.get(key);
        if (row == null) {
            row = at.frozen.get(key);
        }
        if (row == null && cache.clean.getIfPresent(new Key(id, key)) instanceof CleanRow clean) {
            row = clean.epoch() == at.epoch && isCurrent(at.generation) ? clean.row() : null;
        }
        return row;
    }

    /** Caches what RocksDB has returned, and returns it. */
    private byte[] keep(State at, byte[] key, byte[] rowOrNull) {
        var clean = clean(rowOrNull == null ? RowBatch.TOMBSTONE : rowOrNull, at.epoch);
        if (clean != null && at.epoch != BYPASS) {
            // Checked under the key's lock: a later write-back then finds this row, and replaces it.
            cache.clean.asMap().compute(new Key(id, key), (same, old) -> isCurrent(at.generation) ? clean : old);
        }
        return rowOrNull;
    }

    boolean isCurrent(long generation) {
        return state.generation == generation;
    }

    private static byte[] orNull(byte[] row) {
        return row == RowBatch.TOMBSTONE ? null : row;
    }
}
