package io.aitta.storage.rocksdb;

import io.aitta.common.PartitionId;
import io.aitta.kv.EffectsCodec;
import io.aitta.kv.KeySpan;
import io.aitta.kv.Queries;
import io.aitta.kv.RowBatch;
import io.aitta.kv.RowLayout;
import io.aitta.kv.RowReader;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.SnapshotRow;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.raft.Membership;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.locks.ReentrantLock;
import java.util.concurrent.locks.StampedLock;
import java.util.function.BiPredicate;
import org.rocksdb.ReadOptions;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * The rows of one replica in RocksDB. The apply state ({@code ApplyStateRecord}) holds the applied index and the
 * generation of the valid rows. It is written in the same write batch as the data. A snapshot is written under the next
 * generation, and becomes valid when one write batch changes the apply state.
 *
 * <p>One thread applies entries and stages snapshots, any thread reads. Only {@link Snapshot#install} and {@link #drop}
 * remove rows that readers may use. They hold the write lock briefly, and a read that overlaps with them is repeated.
 */
final class RocksReplica implements ReplicaStore {
    static final ApplyStateRecord NOTHING_APPLIED =
            ApplyStateRecord.newBuilder().setRecordVersion(Rows.RECORD_VERSION).build();

    private final PartitionId partition;
    private final int dataId;
    private final Engine engine;
    private final Set<RowSnapshot> openSnapshots;
    private final StampedLock rows = new StampedLock();
    private volatile ApplyStateRecord applyState;
    private volatile boolean dropped;

    private volatile Snapshot staging;

    private final ExpiryIndex expiry = new ExpiryIndex();
    /** Held while the apply state changes, and while a snapshot is staged. */
    private final ReentrantLock applyLock = new ReentrantLock();

    /** Deletes any rows left over from an incomplete snapshot. The caller must be inside the {@link CloseGuard}. */
    RocksReplica(PartitionId partition, int dataId, Engine engine, Set<RowSnapshot> openSnapshots)
            throws RocksDBException {
        this.partition = partition;
        this.dataId = dataId;
        this.engine = engine;
        this.openSnapshots = openSnapshots;

        var row = engine.get(RowKeys.applyState(dataId));
        applyState = row == null ? NOTHING_APPLIED : Rows.parse(ApplyStateRecord.parser(), row);
        if (applyState.getRecordVersion() != Rows.RECORD_VERSION) {
            throw new StoreException(engine + " has an apply state of record version "
                    + Integer.toUnsignedString(applyState.getRecordVersion()) + " for " + partition
                    + "; this release knows "
                    + Rows.RECORD_VERSION);
        }
        removeLeftovers();
    }

    private void removeLeftovers() throws RocksDBException {
        var from = RowKeys.generationEnd(dataId, applyState.getGeneration());
        var to = RowKeys.dataIdEnd(dataId);
        if (engine.visit(engine.newest(), from, to, row -> false)) {
            removeRange(from, to);
        }
    }

    /** The id that prefixes all of this replica's row keys. */
    int dataId() {
        return dataId;
    }

    @Override
    public ApplyStateRecord applyState() {
        return applyState;
    }

    @Override
    public RowReader rows() {
        return new GenerationReader(
                engine, engine.newest(), RowKeys.generationStart(dataId, applyState.getGeneration())) {
            @Override
            public boolean visit(byte[] from, byte[] to, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
                byte[] first = expiry.skipTombstones(from);
                return Arrays.compareUnsigned(first, to) < 0 && super.visit(first, to, reverse, visitor);
            }
        };
    }

    @Override
    public void apply(long index, long term, byte[] entry) {
        var effects = EffectsCodec.decode(entry);
        var rows = RowLayout.rowsOf(effects);
        withApplyLock("apply an entry", () -> {
            var next = nextApplyState(index, term)
                    .setTimestampMillis(effects.getTimestampMillis())
                    .setRevision(effects.getRevision())
                    .setSessionFloorMillis(effects.getSessionFloorMillis())
                    .build();
            try (var batch = new WriteBatch()) {
                batch.put(RowKeys.applyState(dataId), next.toByteArray());
                add(rows, batch);
                engine.write(batch);
            }
            rows.rows()
                    .subMap(RowLayout.start(RowLayout.EXPIRY), RowLayout.end(RowLayout.EXPIRY))
                    .forEach((key, row) -> expiry.changed(key, row == RowBatch.TOMBSTONE));
            applyState = next;
            return null;
        });
    }

    private void add(RowBatch rows, WriteBatch batch) throws RocksDBException {
        byte[] prefix = RowKeys.generationStart(dataId, applyState.getGeneration());
        for (var range : rows.deletedRanges().entrySet()) {
            batch.deleteRange(RowKeys.join(prefix, range.getKey()), RowKeys.join(prefix, range.getValue()));
        }
        for (var row : rows.rows().entrySet()) {
            byte[] key = RowKeys.join(prefix, row.getKey());
            if (row.getValue() == RowBatch.TOMBSTONE) {
                batch.delete(key);
            } else {
                batch.put(key, row.getValue());
            }
        }
    }

    @Override
    public void skip(long index, long term, Membership membership) {
        withApplyLock("advance the apply state", () -> {
            var nodes = io.aitta.proto.record.v1.Membership.newBuilder();
            membership.voters().forEach(voter -> nodes.addVoters(voter.value()));
            membership.learners().forEach(learner -> nodes.addLearners(learner.value()));
            move(nextApplyState(index, term).setMembership(nodes).build());
            return null;
        });
    }

    @Override
    public void leave() {
        withApplyLock("mark a replica as leaving", () -> {
            move(applyState.toBuilder().setLeaving(true).build());
            return null;
        });
    }

    private void move(ApplyStateRecord next) throws RocksDBException {
        try (var changes = new WriteBatch()) {
            changes.put(RowKeys.applyState(dataId), next.toByteArray());
            engine.write(changes);
        }
        applyState = next;
    }

    private ApplyStateRecord.Builder nextApplyState(long index, long term) {
        if (index != applyState.getAppliedIndex() + 1) {
            throw new IllegalStateException(partition + " has applied its log up to " + applyState.getAppliedIndex()
                    + ", so the next entry is not " + index);
        }
        return applyState.toBuilder().setAppliedIndex(index).setAppliedTerm(term);
    }

    private static Optional<StoredValue> decode(byte[] rowOrNull) {
        return Optional.ofNullable(rowOrNull).map(row -> Rows.parse(StoredValue.parser(), row));
    }

    @Override
    public List<GetOutcome> get(List<GetOperation> gets, long nowMillis) {
        return reading("read keys", () -> {
            if (!gets.stream().allMatch(Queries::needsOnlyValue)) {
                return getOneByOne(gets, nowMillis);
            }
            int generation = applyState.getGeneration();
            var rowKeys = new ArrayList<byte[]>(gets.size());
            gets.forEach(get -> rowKeys.add(RowKeys.row(dataId, generation, RowLayout.VALUE, get.getKey())));
            var outcomes = new ArrayList<GetOutcome>(gets.size());
            var rows = new ArrayList<>(engine.get(rowKeys));
            for (int i = 0; i < rows.size(); i++) {
                // Decoding copies the value, so each row is dropped at once.
                byte[] row = rows.set(i, null);
                outcomes.add(Queries.serve(gets.get(i), decode(row), nowMillis));
            }
            return outcomes;
        });
    }

    /**
     * Serves reads that need further rows, or do not return the value. They run one after the other, so only one
     * value is in memory at a time. All rows are read as of one point in time. The RocksDB snapshot does not protect
     * rows whose files are removed, but {@link #reading} then repeats the read.
     */
    private List<GetOutcome> getOneByOne(List<GetOperation> gets, long nowMillis) throws RocksDBException {
        int generation = applyState.getGeneration();
        var snapshot = engine.db().getSnapshot();
        try (var options = new ReadOptions().setSnapshot(snapshot)) {
            var reader = new GenerationReader(engine, options, RowKeys.generationStart(dataId, generation));
            return gets.stream()
                    .map(get -> Queries.serve(get, reader, nowMillis))
                    .toList();
        } finally {
            engine.db().releaseSnapshot(snapshot);
        }
    }

    @Override
    public View view() {
        return changing("begin a view", () -> {
            var snapshot = new RowSnapshot(engine, dataId, true);
            openSnapshots.add(snapshot);
            return new RocksView(engine.guard(), snapshot, openSnapshots::remove);
        });
    }

    @Override
    public Estimate estimate(KeySpan span, long nowMillis) {
        return changing("estimate a size", () -> {
            try (var snapshot = rowSnapshot()) {
                return SpanEstimate.of(engine, dataId, snapshot, span, nowMillis);
            }
        });
    }

    @Override
    public long snapshotBytes() {
        return changing("estimate the size of a snapshot", () -> {
            int generation = applyState.getGeneration();
            return Engine.between(
                    List.of(RowKeys.generationStart(dataId, generation), RowKeys.generationEnd(dataId, generation)),
                    ranges -> {
                        long inFiles = engine.approximateFileBytes(ranges)[0];
                        long inMemory = engine.approximateSizes(ranges)[0] - inFiles;
                        return inMemory + Math.round(inFiles / engine.filesToRows());
                    });
        });
    }

    @Override
    public OptionalLong nextExpiryMillis() {
        if (expiry.isExact()) {
            return expiry.next();
        }
        return withApplyLock("read what expires next", () -> {
            try (var snapshot = rowSnapshot()) {
                expiry.find(snapshot);
            }
            return expiry.next();
        });
    }

    /** A short-lived snapshot. */
    private RowSnapshot rowSnapshot() throws RocksDBException {
        return new RowSnapshot(engine, dataId, false);
    }

    @Override
    public Staging stage() {
        return withApplyLock("begin to stage a snapshot", () -> {
            if (staging != null) {
                removeRange(stagedStart(), stagedEnd());
            }
            staging = new Snapshot();
            return staging;
        });
    }

    /** A snapshot that is being received. Its rows have the replica's next generation. Used by one thread. */
    private final class Snapshot implements Staging {
        private boolean isComplete;
        private boolean hasRows;

        @Override
        public void write(Chunk chunk) {
            var received = Rows.rowsIn(chunk);
            // A new staging area can replace this one at any time. The lock keeps our rows from ending up in it.
            withApplyLock("write a part of a snapshot", () -> {
                requireCurrent();
                hasRows = true;
                var prefix = stagedStart();
                try (var changes = new WriteBatch()) {
                    for (SnapshotRow row : received) {
                        changes.put(
                                RowKeys.join(prefix, row.getKey().toByteArray()),
                                row.getRow().toByteArray());
                    }
                    engine.write(changes);
                }
                return null;
            });
            if (chunk.isLast()) {
                // Flush now, so that the flush in install(), which blocks the replica thread, has little to do.
                engine.guard().inside("flush a snapshot", () -> {
                    engine.flush();
                    return null;
                });
                isComplete = true;
            }
        }

        @Override
        public void install(ApplyStateRecord of) {
            if (!isComplete) {
                throw new IllegalStateException("the last chunk of the snapshot has not been written yet");
            }
            engine.guard().inside("install a snapshot", () -> {
                requireThere();
                requireCurrent();
                int old = applyState.getGeneration();
                var oldStart = RowKeys.generationStart(dataId, old);
                var oldEnd = RowKeys.generationEnd(dataId, old);
                switchTo(of.toBuilder()
                        .setRecordVersion(Rows.RECORD_VERSION)
                        .setGeneration(old + 1)
                        // The source may have started removing its replica.
                        .clearLeaving()
                        .build());
                engine.flush();
                engine.reclaim(oldStart, oldEnd);
                return null;
            });
        }

        @Override
        public void discard() {
            withApplyLock("discard a snapshot", () -> {
                if (staging == this) {
                    if (hasRows) {
                        // No flush is needed: rows that a crash brings back are removed when the store is opened.
                        engine.reclaim(stagedStart(), stagedEnd());
                    }
                    staging = null;
                }
                return null;
            });
        }

        private void requireCurrent() {
            if (staging != this) {
                throw new IllegalStateException(
                        "this staging for " + partition + " is over: installed, discarded, or another one was begun");
            }
        }
    }

    private void switchTo(ApplyStateRecord next) throws RocksDBException {
        long stamp = rows.writeLock();
        try (var changes = new WriteBatch()) {
            requireThere();
            changes.put(RowKeys.applyState(dataId), next.toByteArray());
            changes.deleteRange(
                    RowKeys.generationStart(dataId, applyState.getGeneration()),
                    RowKeys.generationEnd(dataId, applyState.getGeneration()));
            engine.write(changes);
            applyState = next;

            staging = null;
            expiry.forget();
        } finally {
            rows.unlockWrite(stamp);
        }
    }

    /** Called inside the guard. {@code changes} removes the partition's name; the rows go in the same write batch. */
    void drop(WriteBatch changes) throws RocksDBException {
        var from = RowKeys.dataIdStart(dataId);
        var to = RowKeys.dataIdEnd(dataId);
        long stamp = rows.writeLock();
        try {
            changes.deleteRange(from, to);
            engine.write(changes);
            dropped = true;
        } finally {
            rows.unlockWrite(stamp);
        }
        engine.flush();
        engine.reclaim(from, to);
    }

    private byte[] stagedStart() {
        return RowKeys.generationStart(dataId, applyState.getGeneration() + 1);
    }

    private byte[] stagedEnd() {
        return RowKeys.generationEnd(dataId, applyState.getGeneration() + 1);
    }

    private void removeRange(byte[] from, byte[] to) throws RocksDBException {
        try (var changes = new WriteBatch()) {
            changes.deleteRange(from, to);
            engine.write(changes);
        }
    }

    /** Runs an action while preventing the rows from being removed. Does not block readers. */
    private <T> T changing(String doing, CloseGuard.Action<T> action) {
        return engine.guard().inside(doing, () -> {
            long stamp = rows.readLock();
            try {
                requireThere();
                return action.run();
            } finally {
                rows.unlockRead(stamp);
            }
        });
    }

    /** Like {@link #changing}, but also excludes concurrent changes to the apply state. */
    private <T> T withApplyLock(String doing, CloseGuard.Action<T> action) {
        return changing(doing, () -> {
            applyLock.lock();
            try {
                return action.run();
            } finally {
                applyLock.unlock();
            }
        });
    }

    private <T> T reading(String doing, CloseGuard.Action<T> action) {
        return engine.guard().inside(doing, () -> {
            long stamp = rows.tryOptimisticRead();
            if (stamp != 0) {
                requireThere();
                T result = action.run();
                if (rows.validate(stamp)) {
                    return result;
                }
            }
            stamp = rows.readLock();
            try {
                requireThere();
                return action.run();
            } finally {
                rows.unlockRead(stamp);
            }
        });
    }

    boolean isDropped() {
        return dropped;
    }

    private void requireThere() {
        if (dropped) {
            throw new StoreException("the replica of " + partition + " was dropped from this node");
        }
    }
}
