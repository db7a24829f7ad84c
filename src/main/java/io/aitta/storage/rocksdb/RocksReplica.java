package io.aitta.storage.rocksdb;

import com.google.common.collect.Iterables;
import io.aitta.common.Invariant;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.CommandTable;
import io.aitta.kv.Queries;
import io.aitta.kv.ReadTime;
import io.aitta.kv.rows.ApplyStates;
import io.aitta.kv.rows.DecodedEntry;
import io.aitta.kv.rows.RowBatch;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.space.LockedKeys;
import io.aitta.kv.space.WrongPartition;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.Effects;
import io.aitta.proto.record.v1.EntryId;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.raft.Membership;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.ReentrantLock;
import java.util.concurrent.locks.StampedLock;
import java.util.function.BiPredicate;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.stream.LongStream;
import org.jspecify.annotations.Nullable;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * The rows of one replica in RocksDB. The apply state holds the applied index, and says where the rows are
 * ({@link RowKeys}). Both are behind the row cache ({@link CachedRows}), which writes them in one batch.
 *
 * <p>One thread applies entries and stages snapshots, any thread reads. Only a split, {@link #switchTo} and {@link #drop}
 * take away rows that readers may use. They hold the write lock briefly, and a read that overlaps with them is repeated.
 */
final class RocksReplica implements ReplicaStore {
    /**
     * The maximum number of gets that are served by one multi-get. It is limited because a multi-get reads all its rows
     * before their size is known.
     */
    private static final int MAX_GETS_AT_ONCE = 256;

    private final PartitionId partition;
    private final RocksStore store;
    private final Engine engine;
    private final RowCache cache;
    private final CachedRows cached;
    private final LoadedRows loaded;
    private final Consumer<RuntimeException> onBug;
    private final StampedLock rows = new StampedLock();
    private final AtomicReference<@Nullable StagedSnapshot> staging = new AtomicReference<>();
    private volatile ExpiryIndex expiry = new ExpiryIndex();
    private volatile boolean dropped;

    /** Held while the apply state changes, except by changes that hold the write lock of {@link #rows} instead. */
    private final ReentrantLock applyLock = new ReentrantLock();

    RocksReplica(PartitionId partition, ApplyStateRecord applyState, RocksStore store, RowCache cache) {
        this.partition = partition;
        this.store = store;
        this.engine = cache.engine;
        this.cache = cache;
        onBug = bug -> ReadBugs.log(partition, bug);
        cached = cache.add(partition, applyState);
        loaded = new LoadedRows(engine, cached);
    }

    PartitionId partition() {
        return partition;
    }

    @Override
    public ApplyStateRecord applyState() {
        return loaded.applyState();
    }

    @Override
    public ApplyStateRecord prepareFlush() {
        if (loaded.hasPendingRows()) {
            withApplyLock("ingest the rows of a load", loaded::ingest);
        }
        return cached.applyState();
    }

    @Override
    public RowReader rows() {
        return new RowReader() {
            @Override
            public byte @Nullable [] get(byte[] key) {
                return cached.newest().get(key);
            }

            @Override
            public boolean visit(byte[] from, byte[] to, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
                byte[] first = lowerBound(from);
                return Arrays.compareUnsigned(first, to) < 0 && cached.newest().visit(first, to, reverse, visitor);
            }

            @Override
            public byte[] lowerBound(byte[] from) {
                return expiry.skipTombstones(from);
            }

            @Override
            public Failure corrupt(String evidence) {
                requireNotDropped();
                return cached.newest().corrupt(evidence);
            }
        };
    }

    @Override
    public boolean isInHeap(byte[] rowKey) {
        return cached.isInHeap(rowKey);
    }

    @Override
    public void prefetch(byte[] rowKey) {
        cached.prefetch(rowKey);
    }

    @Override
    public void bootstrap(SlotRange slots, boolean hasOrderedIndex) {
        withApplyLock("bootstrap a replica", () -> {
            if (applyState().getAppliedIndex() > 0) {
                throw new IllegalStateException(partition + " has applied entries, so only its log changes its slots");
            }
            writeApplyState(applyState().toBuilder()
                    .setSlots(SlotRanges.encode(slots))
                    .setOrderedIndex(hasOrderedIndex)
                    .build());
        });
    }

    @Override
    public void apply(long index, long term, DecodedEntry entry) {
        var effects = entry.effects();
        if (effects.hasSplit()) {
            engine.guard().run("split a replica", () -> split(index, term, effects));
            return;
        }
        var written = entry.completeRows(applyState());
        withApplyLock("apply an entry", () -> {
            var next = ApplyStates.advance(nextApplyState(index, term), effects).build();
            if (!effects.getRun().isEmpty()) {
                Invariant.check(written.size() == 0, "entry %d has both a run and other rows", index);
                loaded.apply(effects.getRun(), next, store.stagingSizes);
                expiry = new ExpiryIndex();
                return;
            }
            write(written, next);
            expiry.written(written);
        });
    }

    private void split(long index, long term, Effects effects) throws RocksDBException {
        var departing = RowKeys.rowsOf(
                applyState().getDataId(), SlotRanges.decode(effects.getSplit().getSlots()));
        if (!withWriteLock(() -> writeSplit(index, term, effects, departing))) {
            engine.flush();
            engine.reclaim(departing);
        }
    }

    /**
     * Writes the batch of a split, and returns whether it has created the child. If the child exists already, the batch
     * deletes this replica's rows in the child's slots instead.
     */
    private boolean writeSplit(long index, long term, Effects effects, RowKeys.Range departingRows)
            throws RocksDBException {
        var child = partition.sibling(effects.getSplit().getChild());
        var departing = SlotRanges.decode(effects.getSplit().getSlots());
        var written = RowLayout.rowsOf(effects, applyState());
        var next = ApplyStates.advance(nextApplyState(index, term), effects)
                .addSplits(EntryId.newBuilder().setIndex(index).setTerm(term))
                .build();
        try (var batch = new WriteBatch()) {
            Rows.add(written, next.getDataId(), batch);
            boolean isCreated = store.addIfAbsent(child, () -> {
                var childState = next.toBuilder()
                        .setSlots(SlotRanges.encode(departing))
                        .setForkIndex(index)
                        .clearSplits()
                        .clearLeaving()
                        .build();
                Rows.add(copyOfSessions(written.over(rows()), departing.firstBucket()), next.getDataId(), batch);
                batch.put(RowKeys.applyState(child), childState.toByteArray());
                cached.commit(batch, next);
                return childState;
            });
            if (!isCreated) {
                batch.deleteRange(departingRows.from(), departingRows.to());
                cached.commit(batch, next);
            }
            return isCreated;
        }
    }

    private RowBatch copyOfSessions(RowReader from, int toBucket) {
        var copy = new RowBatch();
        RowLayout.visitSessions(
                from,
                SlotRanges.of(applyState()),
                (key, row) -> copy.put(RowLayout.row(toBucket, RowLayout.SESSION, RowLayout.keyIn(key)), row));
        return copy;
    }

    @Override
    public void skip(long index, long term, Membership membership) {
        withApplyLock("advance the apply state", () -> {
            var nodes = io.aitta.proto.record.v1.Membership.newBuilder();
            membership.voters().forEach(voter -> nodes.addVoters(voter.value()));
            membership.learners().forEach(learner -> nodes.addLearners(learner.value()));
            writeApplyState(nextApplyState(index, term).setMembership(nodes).build());
        });
    }

    @Override
    public void leave() {
        withApplyLock(
                "mark a replica as leaving",
                () -> writeApplyState(applyState().toBuilder().setLeaving(true).build()));
    }

    private void writeApplyState(ApplyStateRecord next) throws RocksDBException {
        write(new RowBatch(), next);
    }

    private void write(RowBatch written, ApplyStateRecord next) throws RocksDBException {
        if (loaded.hasPendingRows()) {
            loaded.ingest();
        }
        cached.write(written, next);
    }

    private ApplyStateRecord.Builder nextApplyState(long index, long term) {
        if (index != applyState().getAppliedIndex() + 1) {
            throw new IllegalStateException(partition + " has applied its log up to "
                    + applyState().getAppliedIndex() + ", so the next entry is not " + index);
        }
        return applyState().toBuilder().setAppliedIndex(index).setAppliedTerm(term);
    }

    private static Optional<StoredValue> decode(byte @Nullable [] rowOrNull) {
        return Optional.ofNullable(rowOrNull).map(row -> Rows.parse(StoredValue.parser(), row));
    }

    @Override
    public List<GetOutcome> get(
            List<GetOperation> gets, CommandTable commands, ReadTime time, LockedKeys locked, Runnable onSnapshot) {
        return withOptimisticRead("read keys", isIntact -> {
            if (gets.size() > MAX_GETS_AT_ONCE || !Iterables.all(gets, Queries::needsOnlyValue)) {
                return getOneByOne(gets, commands, time, locked, onSnapshot, isIntact);
            }
            var rowKeys = new ArrayList<byte[]>(gets.size());
            var owned = SlotRanges.of(applyState());
            gets.forEach(get -> rowKeys.add(locked.check(WrongPartition.check(RowLayout.value(get.getKey()), owned))));
            var rows = cached.tryGet(rowKeys).orElse(null);
            if (rows == null) {
                return getOneByOne(gets, commands, time, locked, onSnapshot, isIntact);
            }
            var outcomes = new ArrayList<GetOutcome>(gets.size());
            onSnapshot.run();
            for (int i = 0; i < rows.size(); i++) {
                // Decoding copies the value, so release each raw row at once, to keep only one copy on the heap.
                var stored = decode(rows.set(i, null));
                if (Queries.needsChunks(gets.get(i), stored)) {
                    // The chunks must be from the same point in time as their header, so everything is read again from
                    // a snapshot.
                    return getOneByOne(gets, commands, time, locked, onSnapshot, isIntact);
                }
                outcomes.add(Queries.serve(gets.get(i), commands, stored, time, onBug));
            }
            return outcomes;
        });
    }

    /**
     * Serves the reads that a multi-get cannot, such as those that need more than their key's row. They run one after
     * the other, until their results exceed {@link Queries#maxBytes}. All rows are read as of one point in time.
     */
    private List<GetOutcome> getOneByOne(
            List<GetOperation> gets,
            CommandTable commands,
            ReadTime time,
            LockedKeys locked,
            Runnable onSnapshot,
            BooleanSupplier isIntact) {
        // Read the revision before taking the snapshot, so that the snapshot has all writes up to this revision.
        long revision = ApplyStates.revisionOf(applyState());
        return cached.atSnapshot(reader -> {
            onSnapshot.run();
            return serve(gets, commands, locked.guard(new IntactRows(reader, isIntact)), applyState(), revision, time);
        });
    }

    List<GetOutcome> serve(
            List<GetOperation> gets,
            CommandTable commands,
            RowReader reader,
            ApplyStateRecord state,
            long revision,
            ReadTime time) {
        var outcomes = new ArrayList<GetOutcome>();
        for (long bytes = 0; outcomes.size() < gets.size() && bytes <= Queries.maxBytes(gets); ) {
            var outcome = Queries.serve(
                    gets.get(outcomes.size()),
                    commands,
                    reader,
                    SlotRanges.of(state),
                    revision,
                    time,
                    store.timeLimit(),
                    store.workMemory(),
                    onBug);
            outcomes.add(outcome);
            bytes += outcome.hasValue() ? outcome.getValue().getValue().size() : outcome.getSerializedSize();
        }
        return outcomes;
    }

    @Override
    public Snapshot snapshot() {
        return withReadLock("take a snapshot", () -> {
            long stamp = rows.tryOptimisticRead();
            return cached.openSnapshot(() -> rows.validate(stamp));
        });
    }

    @Override
    public Snapshot lastingSnapshot() {
        return withReadLock("take a snapshot", () -> {
            long stamp = rows.tryOptimisticRead();
            return cached.openLastingSnapshot(() -> rows.validate(stamp));
        });
    }

    @Override
    public PinnedState pin() {
        return withReadLock("pin its state", () -> new RocksPin(this, store, engine, cached));
    }

    /** Writes the dirty rows back, and reads only RocksDB. So a view that stays open for long keeps no rows in the heap. */
    @Override
    public View view() {
        return withReadLock("begin a view", () -> {
            cached.writeBack();
            return store.viewOf(new RowSnapshot(engine, partition));
        });
    }

    @Override
    public View transferView() {
        prepareFlush();
        return withReadLock("begin a view", () -> {
            cached.writeBack();
            return store.viewOf(RowSnapshot.renewable(engine, partition));
        });
    }

    /** See {@link CachedRows#dirtyBytes}. */
    long[] dirtyBytes() {
        return cached.dirtyBytes();
    }

    @Override
    public long snapshotBytes() {
        return withReadLock(
                "estimate the size of a snapshot",
                () -> Engine.withRanges(List.of(RowKeys.rowsOf(applyState())), ranges -> {
                    long inFiles = engine.approximateFileBytes(ranges)[0];
                    long inMemory = engine.approximateSizes(ranges)[0] - inFiles;
                    return LongStream.of(dirtyBytes()).sum() + inMemory + Math.round(inFiles / engine.filesToRows());
                }));
    }

    @Override
    public OptionalLong nextExpiryMillis() {
        return withReadLock("read what expires next", () -> expiry.next(rows(), SlotRanges.of(applyState())));
    }

    @Override
    public Staging stage() {
        requireNotDropped();
        var next = new StagedSnapshot(engine, this, store.newDataId(), store.stagingSizes);
        replaceStaging(next);
        return next;
    }

    private void replaceStaging(@Nullable StagedSnapshot nextOrNull) {
        Optional.ofNullable(staging.getAndSet(nextOrNull)).ifPresent(Staging::discard);
    }

    /** Called when the store is closed. */
    void closeStagedFile() {
        Optional.ofNullable(staging.get()).ifPresent(StagedSnapshot::closeFile);
        loaded.discard();
    }

    /**
     * Installs a staged snapshot: commits its apply state, which names the staged data id, and deletes all previous
     * rows in the same batch. Called inside the guard.
     */
    void switchTo(ApplyStateRecord next) throws RocksDBException {
        withWriteLock(CloseGuard.withoutResult(() -> {
            var replaced = RowKeys.rowsOf(applyState());
            try (var batch = new WriteBatch()) {
                batch.deleteRange(replaced.from(), replaced.to());
                cached.commit(batch, next);
            }
            expiry = new ExpiryIndex();
            store.reclaimAfterFlush(replaced);
        }));
    }

    /** Deletes the replica's apply state and rows durably, and frees their space. Called inside the guard. */
    void drop() throws RocksDBException {
        var removed = withWriteLock(() -> {
            var owned = RowKeys.rowsOf(applyState());
            try (var batch = new WriteBatch()) {
                batch.delete(RowKeys.applyState(partition));
                batch.deleteRange(owned.from(), owned.to());
                engine.write(batch);
            }
            dropped = true;
            return owned;
        });
        cache.remove(cached);
        replaceStaging(null);
        engine.flush();
        engine.reclaim(removed);
    }

    /** Runs an action that writes to RocksDB directly, and excludes readers and other changes. */
    private <T> T withWriteLock(CloseGuard.Action<T> action) throws RocksDBException {
        // Do most of the write-back before taking the lock, so that readers need not wait for it.
        cached.writeBack();
        long stamp = rows.writeLock();
        try {
            requireNotDropped();
            // A generation that is being loaded does not split, so the action replaces or removes all rows.
            loaded.discard();
            return cached.writeThrough(action);
        } finally {
            rows.unlockWrite(stamp);
        }
    }

    /**
     * Runs an action inside the guard and under the read lock, so that no split, snapshot or drop removes rows
     * meanwhile. Does not block readers.
     */
    private <T> T withReadLock(String doing, CloseGuard.Action<T> action) {
        return engine.guard().call(doing, () -> {
            long stamp = rows.readLock();
            try {
                requireNotDropped();
                return action.run();
            } finally {
                rows.unlockRead(stamp);
            }
        });
    }

    /** Like {@link #withReadLock}, but also excludes concurrent changes to the apply state. */
    private void withApplyLock(String doing, CloseGuard.Task task) {
        withReadLock(doing, CloseGuard.withoutResult(() -> {
            applyLock.lock();
            try {
                task.run();
            } finally {
                applyLock.unlock();
            }
        }));
    }

    @FunctionalInterface
    private interface OptimisticRead<T> {
        /** @param isIntact false once a split, a snapshot or a drop has begun since this attempt began */
        T attempt(BooleanSupplier isIntact) throws RocksDBException;
    }

    /**
     * Runs a read without a lock. If rows were taken away meanwhile, neither the read's result nor its failure counts, and the
     * read is repeated. A read that finds corrupt data is repeated once too, so that a fresh read confirms the corruption before
     * the guard reports it.
     */
    private <T> T withOptimisticRead(String doing, OptimisticRead<T> read) {
        return engine.guard().call(doing, () -> {
            boolean suspectsCorruption = false;
            while (true) {
                long stamp = awaitStamp();
                requireNotDropped();
                try {
                    T result = read.attempt(() -> rows.validate(stamp));
                    if (rows.validate(stamp)) {
                        return result;
                    }
                } catch (RowReader.NotCached cold) {
                    throw cold;
                } catch (RowReader.Failure | RocksDBException failure) {
                    if (rows.validate(stamp)) {
                        if (suspectsCorruption || Corruption.evidenceIn(failure).isEmpty()) {
                            throw failure;
                        }
                        suspectsCorruption = true;
                    }
                }
            }
        });
    }

    /**
     * Waits until no writer holds the lock, and returns a stamp for an optimistic read. No read lock is kept, because a
     * slow read must not block the next split.
     */
    private long awaitStamp() {
        long stamp = rows.tryOptimisticRead();
        return stamp != 0 ? stamp : rows.tryConvertToOptimisticRead(rows.readLock());
    }

    boolean isDropped() {
        return dropped;
    }

    void requireNotDropped() {
        if (dropped) {
            throw new StoreException("the replica of " + partition + " was dropped from this node");
        }
    }
}
