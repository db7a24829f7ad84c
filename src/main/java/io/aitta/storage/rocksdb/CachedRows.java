package io.aitta.storage.rocksdb;

import io.aitta.common.Invariant;
import io.aitta.common.KeyHash;
import io.aitta.common.PartitionId;
import io.aitta.kv.rows.RowBatch;
import io.aitta.kv.rows.RowReader;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.storage.rocksdb.RowCache.CleanRow;
import io.aitta.storage.rocksdb.RowCache.Key;
import io.aitta.storage.rocksdb.RowKeys.Range;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.BiPredicate;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;
import org.rocksdb.ReadOptions;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * The rows and the apply state of one replica, behind the write-back {@link RowCache}. A read looks at the
 * <em>dirty</em> rows (applied, but not in RocksDB yet), then at the <em>clean</em> rows (copies of RocksDB's), then
 * into RocksDB. The <em>generation</em> is a counter by which a reader detects that RocksDB's rows have changed under
 * it. Four rules keep the cache consistent:
 *
 * <ol>
 *   <li>Dirty rows reach RocksDB in one batch with their apply state, and in the order of the log. So RocksDB always
 *       has the state after some entry, and the binlog has the later entries.
 *   <li>What cannot stay in memory (a range deletion, a very large entry, a split, a snapshot, a drop) is
 *       {@link #writeThrough written through}. All dirty rows are written back before such a change, and all clean rows
 *       are invalid after it.
 *   <li>Clean rows are copies of RocksDB's, and a new generation begins before either changes. A reader uses and adds
 *       clean rows only while the generation is still the one in which it obtained its dirty rows.
 *   <li>Clean ranges serve visits of a collection without an iterator. They are never updated: each is valid only for
 *       the readers of the generation in which it was read, from its first row to its last. A write-back begins one
 *       generation before it changes RocksDB and another afterwards. In between, a range may contain any part of that
 *       change, which is harmless because the frozen rows (the dirty rows that are being written back) take precedence.
 * </ol>
 *
 * <p>One thread at a time may {@link #write}, or write through. Any thread reads and writes back. Methods that throw
 * {@link RocksDBException} must be called inside the {@link CloseGuard}.
 *
 * <p>The invariants are checked on the thread that writes, before it changes anything. So a violation fails that
 * replica's write, and leaves the cache consistent for the other replicas. A write-back checks nothing, because it runs
 * on the threads of other replicas and of the node.
 */
class CachedRows {
    /** The cache epoch while clean rows are not used: during a write-through, or if the cache is disabled. */
    private static final long BYPASS = -1;

    /** Each deferred snapshot makes a write-back look at all dirty rows once more. */
    private static final int MAX_DEFERRED = 16;

    /**
     * An immutable view of the replica's cached state. A reader keeps one for the duration of its read.
     *
     * @param active the dirty rows to which the next entry is added, with the replica's current apply state
     * @param frozen the dirty rows of earlier entries, which are being written back; empty if there are none
     * @param epoch the cache epoch: only clean rows that are tagged with it are valid. Unlike the generation, it
     *     changes only with a write-through. {@link #BYPASS} if no clean row is valid
     */
    private record State(DirtyRows active, DirtyRows frozen, long generation, long epoch) {}

    private final RowCache cache;
    private final Engine engine;
    final long id;
    private final byte[] applyStateKey;

    /** Held while the replica's rows in RocksDB change. */
    private final ReentrantLock writing = new ReentrantLock();

    /** In the order of the log, and guarded by {@link #writing}. Invariant: all are states of the rows that are written back next. */
    private final Queue<DeferredSnapshot> deferred = new ArrayDeque<>(0);

    /**
     * Replaced under this object's monitor, which is never held while RocksDB is called.
     *
     * <ul>
     *   <li>Invariant: the dirty rows are those of consecutive entries, and all have the data id of the apply state.
     *   <li>Invariant: there are no dirty rows during a write-through. Their write-back would undo its changes.
     *   <li>Invariant: RocksDB's apply state is changed directly only during a write-through, and by its thread.
     * </ul>
     */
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
        checkFollows(next);
        long maxBytes = DirtyRows.maxBytesOf(entry);
        if (!entry.deletedRanges().isEmpty() || !cache.admits(maxBytes)) {
            writeThrough(CloseGuard.withoutResult(() -> {
                try (var batch = new WriteBatch()) {
                    Rows.add(entry, next.getDataId(), batch);
                    commit(batch, next);
                }
            }));
            return;
        }
        Invariant.check(state.epoch != BYPASS, "an entry is cached during a write-through");
        cache.reserve(maxBytes);
        synchronized (this) {
            var before = state.active;
            state = new State(before.plus(entry, next), state.frozen, state.generation, state.epoch);
            cache.release(before.bytes() + maxBytes - state.active.bytes());
        }
        cache.writeBackIfDue();
    }

    private void checkFollows(ApplyStateRecord next) {
        var last = applyState();
        long step = next.getAppliedIndex() - last.getAppliedIndex();
        Invariant.check(
                step == 0 || step == 1,
                "the rows of entry %d follow those of entry %d",
                next.getAppliedIndex(),
                last.getAppliedIndex());
        Invariant.check(
                next.getDataId() == last.getDataId(),
                "rows with data id %d follow rows with data id %d",
                next.getDataId(),
                last.getDataId());
    }

    /**
     * Runs an action that changes the replica's rows in RocksDB directly. The dirty rows are written back first, and
     * the clean rows are invalidated, so the cache is bypassed during the action.
     */
    final <T> T writeThrough(CloseGuard.Action<T> action) throws RocksDBException {
        writing.lock();
        try {
            writeBack();
            checkWrittenBack();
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

    /**
     * Checks that no dirty rows remain. Tests disable this check, to prove that their model detects lost rows by
     * itself.
     */
    void checkWrittenBack() {
        var now = state;
        Invariant.check(now.active.isEmpty() && now.frozen.isEmpty(), "a write-through begins with dirty rows");
    }

    /** Writes a batch together with the next apply state. Only for the action of {@link #writeThrough}. */
    final void commit(WriteBatch batch, ApplyStateRecord next) throws RocksDBException {
        Invariant.check(
                writing.isHeldByCurrentThread() && state.epoch == BYPASS, "a commit outside of a write-through");
        batch.put(applyStateKey, next.toByteArray());
        engine.write(batch);
        synchronized (this) {
            state = new State(state.active.with(next), state.frozen, state.generation, state.epoch);
        }
    }

    /**
     * The cache epoch that begins with a generation. Generations do not repeat, so a new cache epoch invalidates all
     * clean rows at once.
     */
    long epochFrom(long generation) {
        return cache.isEnabled() ? generation : BYPASS;
    }

    private synchronized void beginGeneration(long epoch) {
        state = new State(state.active, state.frozen, state.generation + 1, epoch);
    }

    /** Writes to RocksDB all rows that were applied before the call. If the write fails, the rows stay dirty. */
    void writeBack() throws RocksDBException {
        var now = state;
        if (now.active.isEmpty() && now.frozen.isEmpty()) {
            return;
        }
        writing.lock();
        try {
            // Frozen rows are left over if the previous write-back has failed.
            writeFrozen();
            freeze();
            writeFrozen();
        } finally {
            writing.unlock();
        }
    }

    /** Returns the apply state that RocksDB has once the frozen rows are written. */
    private synchronized ApplyStateRecord freeze() {
        if (!state.active.isEmpty()) {
            state = new State(DirtyRows.none(applyState()), state.active, state.generation + 1, state.epoch);
        }
        return applyState();
    }

    private void writeFrozen() throws RocksDBException {
        var frozen = state.frozen;
        if (frozen.isEmpty()) {
            return;
        }
        int stored = 0;
        for (; !deferred.isEmpty(); deferred.remove()) {
            var rows = deferred.element().unwritten();
            if (rows != null) {
                store(rows.storedUpTo(stored));
                stored = rows.sequence();
                deferred.element().open(() -> snapshotOfStored(rows.applyState(), () -> true));
            }
        }
        if (stored < frozen.sequence()) {
            store(frozen.storedUpTo(stored));
        }

        // Update only the rows that are cached as clean already, because they were read. So the writes of a secondary
        // or of a bulk load evict nothing. Unlike computeIfPresent, compute waits for a reader that is adding the row.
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

    private static @Nullable CleanRow clean(byte[] row, long epoch) {
        return row.length > RowCache.MAX_CLEAN_ROW_BYTES ? null : new CleanRow(row, epoch);
    }

    /**
     * The size in bytes of the dirty rows with their keys, indexed by bucket. RocksDB's size estimates do not include
     * them.
     */
    final long[] dirtyBytes() {
        var now = state;
        var buckets = new long[KeyHash.BUCKETS];
        now.active.addSizesTo(buckets);
        now.frozen.addSizesTo(buckets);
        return buckets;
    }

    // ---- reading ------------------------------------------------------------------------------------------------

    /**
     * A reader of the current rows. It is a consistent snapshot only for the thread that writes, and only until that
     * thread's next write.
     */
    final RowReader newest() {
        return reader(state, engine.newest());
    }

    /** Runs a read on the rows as of one point in time, however long it takes. Called inside the guard. */
    final <T> T atSnapshot(Function<RowReader, T> read) {
        while (true) {
            var at = state;
            var snapshot = engine.db().getSnapshot();
            try (var options = new ReadOptions().setSnapshot(snapshot)) {
                // If the generation has changed, the RocksDB snapshot may be newer than the dirty rows, so the loop
                // tries again.
                if (isCurrent(at.generation)) {
                    return read.apply(reader(at, options));
                }
            } finally {
                engine.db().releaseSnapshot(snapshot);
            }
        }
    }

    /** Like {@link #atSnapshot}, for reads that continue after the call. Called inside the guard. */
    final ReplicaStore.Snapshot openSnapshot(BooleanSupplier isIntact) {
        while (true) {
            var at = state;
            var snapshot = engine.db().getSnapshot();
            // During a write-through, RocksDB's rows may be ahead of the apply state.
            if (isCurrent(at.generation) && (at.epoch != BYPASS || isUnchangedSince(at))) {
                var options = new ReadOptions().setSnapshot(snapshot);
                return new PinnedRows(engine, at.active.applyState(), options, () -> reader(at, options), isIntact);
            }
            engine.db().releaseSnapshot(snapshot);
        }
    }

    /** Writes the dirty rows back, and opens a snapshot that reads only RocksDB. Called inside the guard. */
    final PinnedRows openLastingSnapshot(BooleanSupplier isIntact) throws RocksDBException {
        writing.lock();
        try {
            writeFrozen();
            var stored = freeze();
            writeFrozen();
            return snapshotOfStored(stored, isIntact);
        } finally {
            writing.unlock();
        }
    }

    /**
     * Like {@link #openLastingSnapshot}, but writes nothing yet. The next write-back stops at this state, and takes the snapshot then.
     * Called inside the guard.
     */
    final DeferredSnapshot openDeferred() throws RocksDBException {
        writing.lock();
        try {
            deferred.removeIf(earlier -> earlier.unwritten() == null);
            if (deferred.size() == MAX_DEFERRED) {
                writeBack();
            }
            writeFrozen();
            var rows = state.active;
            var snapshot = new DeferredSnapshot(rows);
            if (rows.isEmpty()) {
                snapshot.open(() -> snapshotOfStored(rows.applyState(), () -> true));
            } else {
                deferred.add(snapshot);
            }
            return snapshot;
        } finally {
            writing.unlock();
        }
    }

    /** Called inside the guard. */
    final PinnedRows rowsOf(DeferredSnapshot snapshot) throws RocksDBException {
        if (snapshot.unwritten() != null) {
            writeBack();
        }
        return snapshot.rows();
    }

    private PinnedRows snapshotOfStored(ApplyStateRecord stored, BooleanSupplier isIntact) {
        var options = new ReadOptions().setSnapshot(engine.db().getSnapshot());
        return new PinnedRows(
                engine, stored, options, () -> new RocksRows(engine, options, stored.getDataId()), isIntact);
    }

    /** Waits for a write-through in progress, and returns whether the state is still the given one. */
    private boolean isUnchangedSince(State at) {
        writing.lock();
        try {
            return state == at;
        } finally {
            writing.unlock();
        }
    }

    /**
     * Reads rows as of one point in time, without the cost of a snapshot.
     *
     * @return a modifiable list, with null where there is no row. Empty if a write to RocksDB has begun meanwhile
     */
    final Optional<List<byte @Nullable []>> tryGet(List<byte[]> keys) throws RocksDBException {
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
        boolean readsOnlyCaches = !missing.isEmpty() && rocks.readsOnlyCaches();
        if (readsOnlyCaches && missing.size() > 1 && at.epoch == BYPASS) {
            // The rows would be read one by one, and an entry may be written through between two of them.
            return Optional.empty();
        }
        var stored = rocks.getAll(missing, readsOnlyCaches).iterator();
        if (!missing.isEmpty() && !isCurrent(at.generation)) {
            return Optional.empty();
        }
        for (int i = 0; i < rows.size(); i++) {
            rows.set(i, rows.get(i) == null ? keepIfHot(at, keys.get(i), stored.next()) : orNull(rows.get(i)));
        }
        return Optional.of(rows);
    }

    final boolean isInHeap(byte[] key) {
        return find(state, key) != null;
    }

    /**
     * Reads a row into the caches, for a request that waits for it, so the row need not be hot. By rule 3 of the class
     * comment, the row is not cached if it may have changed in RocksDB during the read.
     */
    final void prefetch(byte[] key) {
        var at = state;
        if (find(at, key) == null) {
            keep(at, new Key(id, key), fetch(at.active.applyState().getDataId(), key));
        }
    }

    byte @Nullable [] fetch(int dataId, byte[] key) {
        return new RocksRows(engine, engine.newest(), dataId).get(key);
    }

    private RowReader reader(State at, ReadOptions options) {
        var stored = new RocksRows(engine, options, at.active.applyState().getDataId());
        return new RowReader() {
            @Override
            public byte @Nullable [] get(byte[] key) {
                byte[] row = inMemory(at, key);
                return row == null ? keepIfHot(at, key, stored.get(key)) : orNull(row);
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

    /**
     * Visits the rows that RocksDB has, without the dirty rows: from clean ranges as far as these reach, and then from
     * RocksDB itself.
     */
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
        var uncached = rest;
        var start = new Key(id, reverse ? rest.to() : rest.from());
        LongConsumer tombstones = count -> cache.admission.recordTombstones(start, count);
        if (!cache.admission.hasManyTombstones(start) && !cache.admission.admitsRange(key)) {
            return stored.countingTombstones(
                    () -> stored.visit(uncached.from(), uncached.to(), reverse, visitor), tombstones);
        }
        var fill = new RangeFill(stored, collection, cache.admission.rowsAhead());
        boolean isStopped = stored.countingTombstones(() -> fill.visit(uncached, reverse, visitor), tombstones);
        fill.result().ifPresent(filled -> keep(at, key, filled));
        return isStopped;
    }

    /**
     * Whether a visit may use clean ranges. A clean range may keep the visit's bounds on the heap, so they must be
     * small.
     */
    private static boolean isCacheable(Range wanted) {
        return !wanted.isEmpty() && wanted.from().length + wanted.to().length <= RowCache.MAX_CLEAN_ROW_BYTES;
    }

    private CleanRanges validRanges(State at, RowCache.@Nullable Clean cachedOrNull) {
        return cachedOrNull instanceof CleanRanges ranges && isValidIn(at.generation, ranges)
                ? ranges
                : new CleanRanges(at.generation, List.of());
    }

    boolean isValidIn(long generation, CleanRanges ranges) {
        return ranges.generation() == generation;
    }

    /**
     * Caches a range, unless the generation has changed since the read began. The range would then be outdated or, if
     * it was read without a snapshot, could contain rows of a later generation.
     */
    private void keep(State at, Key collection, CleanRange filled) {
        cache.clean
                .asMap()
                .compute(
                        collection,
                        (same, old) ->
                                isCurrent(at.generation) ? validRanges(at, old).plus(filled) : old);
    }

    /** As {@link #find}, and counts the hit or miss. */
    private byte @Nullable [] inMemory(State at, byte[] key) {
        byte[] row = find(at, key);
        (row == null ? cache.misses : cache.hits).increment();
        return row;
    }

    /**
     * Looks a row up in the heap. Returns {@link RowBatch#TOMBSTONE} if the row is known not to exist, and null if
     * RocksDB must be read to find out.
     */
    private byte @Nullable [] find(State at, byte[] key) {
        byte[] row = at.active.get(key);
        if (row == null) {
            row = at.frozen.get(key);
        }
        if (row == null && cache.clean.getIfPresent(new Key(id, key)) instanceof CleanRow clean) {
            row = clean.epoch() == at.epoch && isCurrent(at.generation) ? clean.row() : null;
        }
        return row;
    }

    /** Returns the result of a read from RocksDB, and caches it if the row is read often. */
    private byte @Nullable [] keepIfHot(State at, byte[] rowKey, byte @Nullable [] rowOrNull) {
        var key = new Key(id, rowKey);
        if (cache.admission.admitsRow(key)) {
            keep(at, key, rowOrNull);
        }
        return rowOrNull;
    }

    /** Caches the result of a read from RocksDB, even if the row is missing. */
    private void keep(State at, Key key, byte @Nullable [] rowOrNull) {
        var clean = clean(rowOrNull == null ? RowBatch.TOMBSTONE : rowOrNull, at.epoch);
        if (clean != null && at.epoch != BYPASS) {
            // The generation is checked under the key's lock, so a later write-back is sure to find this row and
            // replace it.
            cache.clean.asMap().compute(key, (same, old) -> isCurrent(at.generation) ? clean : old);
        }
    }

    boolean isCurrent(long generation) {
        return state.generation == generation;
    }

    private static byte @Nullable [] orNull(byte[] row) {
        return row == RowBatch.TOMBSTONE ? null : row;
    }
}
