package io.aitta.storage.rocksdb;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.PartitionId;
import io.aitta.kv.rows.RowLayout;
import io.aitta.proto.record.v1.ApplyStateRecord;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.rocksdb.DirectSlice;
import org.rocksdb.ReadOptions;
import org.rocksdb.RocksDBException;
import org.rocksdb.RocksIterator;
import org.rocksdb.Snapshot;

/**
 * The rows of a replica as of one point in time. It uses one RocksDB iterator, which sees the rows that existed when it
 * was created. The iterator pins the files of these rows even if the replica is dropped or replaced meanwhile (a
 * RocksDB snapshot would not survive the removal of whole files). The apply state, with the slots, is that of the same
 * point.
 *
 * <p>An iterator pins all files and memtables that the store had when the iterator was created. Over hours, compactions
 * replace most of them, which could double the size of the store. So a {@linkplain #renewable renewable} row snapshot
 * holds a RocksDB snapshot too, and replaces its iterator from time to time by one over the current files. Then only
 * the rows that were overwritten or deleted meanwhile take extra space.
 *
 * <p>Every method must be called inside the {@link CloseGuard}. Not thread-safe.
 */
final class RowSnapshot implements AutoCloseable {
    /** The longest row key that can be a bound of the iterator. */
    private static final int MAX_BOUND_BYTES = 250;

    /**
     * A bound of the iterator, which RocksDB reads in place and allows to change before a seek. Each seek sets its own
     * bounds. With fixed bounds, a step from the last row of a range would have to pass all tombstones up to the next
     * live row, such as those of expiry indexes and queues.
     */
    private static final class Bound {
        final ByteBuffer bytes = ByteBuffer.allocateDirect(RowKeys.DATA_ID_BYTES + MAX_BOUND_BYTES);
        final DirectSlice slice = new DirectSlice(bytes, 0);
        private int length;

        /** A longer key is cut off, which moves the bound down. */
        void set(byte[] key) {
            setLength(Math.min(key.length, bytes.capacity()));
            bytes.put(0, key, 0, length);
        }

        void setLength(int newLength) {
            if (newLength != length) {
                length = newLength;
                slice.setLength(length);
            }
        }
    }

    private final Bound lower = new Bound();
    private final Bound upper = new Bound();
    private final byte[] buffer = new byte[RocksRows.BUFFER_BYTES];
    private final Engine engine;
    private final ReadOptions options;
    private final ApplyStateRecord applyState;
    /**
     * The RocksDB snapshot that renewed iterators read at; null unless this object is {@linkplain #renewable
     * renewable}.
     */
    private final @Nullable Snapshot sequence;

    private RocksIterator rows;
    /** RocksDB's number for the set of files and memtables when the iterator was last renewed. */
    @GuardedBy("this")
    private long superVersion;
    /**
     * Whether files with rows of this snapshot may have been removed from the store. Only the current iterator then
     * still has them, so it must not be renewed.
     */
    @GuardedBy("this")
    private boolean keepsFiles;

    private byte @Nullable [] key;
    private boolean closed;

    /** The newest rows of RocksDB. Its reads do not fill the block cache. */
    RowSnapshot(Engine engine, PartitionId partition) throws RocksDBException {
        this(engine, partition, null);
    }

    /** The rows of a RocksDB snapshot, which must stay open until this call returns. */
    static RowSnapshot of(PinnedRows pinned, boolean fillsCache) {
        return new RowSnapshot(pinned, fillsCache);
    }

    private RowSnapshot(PinnedRows pinned, boolean fillsCache) {
        engine = pinned.engine();
        sequence = null;
        applyState = pinned.applyState();
        options = optionsAt(pinned.options().snapshot(), fillsCache);
        rows = engine.db().newIterator(options);
    }

    /**
     * Opens a snapshot that can release obsolete files: see {@link #renewIfFilesChanged}. The caller must prevent
     * splits, snapshot installations and drops of the replica during this call.
     */
    static RowSnapshot renewable(Engine engine, PartitionId partition) throws RocksDBException {
        var snapshot = new RowSnapshot(engine, partition, engine.db().getSnapshot());
        engine.renewableSnapshots.add(snapshot);
        return snapshot;
    }

    private RowSnapshot(Engine engine, PartitionId partition, @Nullable Snapshot sequence) throws RocksDBException {
        this.engine = engine;
        this.sequence = sequence;
        upper.set(RowKeys.APPLY_STATES.to());
        options = optionsAt(sequence, false);
        rows = engine.db().newIterator(options);
        try {
            byte[] applyStateKey = RowKeys.applyState(partition);
            rows.seek(applyStateKey);
            if (!isAtRow() || !Arrays.equals(rows.key(), applyStateKey)) {
                throw StoreException.corrupt("the apply state of " + partition + " is missing");
            }
            applyState = Rows.parse(ApplyStateRecord.parser(), rows.value());
        } catch (RocksDBException | RuntimeException e) {
            close();
            throw e;
        }
    }

    private ReadOptions optionsAt(@Nullable Snapshot at, boolean fillsCache) {
        return new ReadOptions()
                .setIterateLowerBound(lower.slice)
                .setIterateUpperBound(upper.slice)
                .setFillCache(fillsCache)
                .setSnapshot(at);
    }

    ApplyStateRecord applyState() {
        return applyState;
    }

    /**
     * Releases the files and memtables that RocksDB has replaced, if this snapshot is renewable.
     *
     * @return whether the position was lost, so that a {@link #seek} must follow
     */
    synchronized boolean renewIfFilesChanged() throws RocksDBException {
        requireOpen();
        if (sequence == null || keepsFiles) {
            return false;
        }
        long before = superVersion;
        superVersion = engine.db().getLongProperty("rocksdb.current-super-version-number");
        if (superVersion == before) {
            return false;
        }
        rows.close();
        rows = engine.db().newIterator(options);
        return true;
    }

    /**
     * Stops renewing the iterator if a range overlaps this replica's rows. Must be called before the files of the range
     * are removed. Any thread may call it.
     */
    synchronized void keepFilesIfIn(RowKeys.Range removed) {
        keepsFiles |= removed.overlaps(RowKeys.rowsOf(applyState));
    }

    private void requireOpen() {
        if (closed) {
            throw new IllegalStateException("this snapshot of the store is closed");
        }
    }

    /**
     * Moves to the first row at or after {@code rowKey}. Iteration ends after the last row with the same bucket and
     * type as that key.
     */
    void seek(byte[] rowKey) {
        seek(rowKey, RowLayout.bucketOf(rowKey), RowLayout.typeOf(rowKey));
    }

    /** Like {@link #seek(byte[])}, but iteration ends after the last row of {@code lastType} in {@code lastBucket}. */
    void seek(byte[] rowKey, int lastBucket, byte lastType) {
        seekFirst(rowKey, RowLayout.end(lastBucket, lastType));
    }

    /** Moves to the first row of {@code [from, to)}. If {@code to} is long, iteration may continue beyond it. */
    void seekFirst(byte[] from, byte[] to) {
        endAt(to);
        lower.setLength(0);
        rows.seek(RowKeys.row(applyState.getDataId(), from));
        key = null;
    }

    /**
     * Moves to the last row of {@code [from, to)}, for an iteration by {@link #previous}. If {@code from} is long, iteration
     * may continue beyond it.
     */
    void seekLast(byte[] from, byte[] to) throws RocksDBException {
        endAt(to);
        lower.set(RowKeys.row(applyState.getDataId(), from));
        moveBefore(to);
    }

    private void endAt(byte[] to) {
        requireOpen();
        byte[] end = to.length <= MAX_BOUND_BYTES ? to : RowLayout.end(RowLayout.bucketOf(to), RowLayout.typeOf(to));
        upper.set(RowKeys.row(applyState.getDataId(), end));
    }

    private void moveBefore(byte[] rowKey) throws RocksDBException {
        rows.seekForPrev(RowKeys.row(applyState.getDataId(), rowKey));
        key = null;
        if (isAtRow() && Arrays.equals(rowKey(), rowKey)) {
            previous();
        }
    }

    /**
     * Moves to the last row before {@code rowKey}. There must be such a row. Call this method only after a seek into
     * that row's bucket.
     */
    void seekBefore(byte[] rowKey) throws RocksDBException {
        moveBefore(rowKey);
        if (!isAtRow()) {
            throw new IllegalStateException("this snapshot of the store has no row before the given key");
        }
    }

    /** The approximate size of the rows in {@code [from, to)}, as they are now and not as of this snapshot. */
    long approximateBytes(byte[] from, byte[] to) throws RocksDBException {
        int dataId = applyState.getDataId();
        var range = new RowKeys.Range(RowKeys.row(dataId, from), RowKeys.row(dataId, to));
        return Engine.withRanges(List.of(range), engine::approximateSizes)[0];
    }

    void next() {
        rows.next();
        key = null;
    }

    void previous() {
        rows.prev();
        key = null;
    }

    /** @throws RocksDBException if the disk fails, because a failed iterator would otherwise look exhausted */
    boolean isAtRow() throws RocksDBException {
        if (!rows.isValid()) {
            rows.status();
            return false;
        }
        return true;
    }

    /** The key of the current row, as in {@link RowLayout}. */
    byte[] rowKey() {
        if (key == null) {
            key = RocksRows.key(rows, buffer);
        }
        return key;
    }

    /** Whether the snapshot has not moved since {@link #rowKey} returned this very array. */
    boolean isStillAt(byte[] rowKey) {
        return key == rowKey;
    }

    byte[] value() {
        return RocksRows.value(rows, buffer);
    }

    /** The size of the value, without copying all of it. */
    int valueLength() {
        return rows.value(buffer);
    }

    /** Idempotent. Must not be called while another method runs. */
    @Override
    public void close() {
        if (!closed) {
            closed = true;
            rows.close();
            options.close();
            lower.slice.close();
            upper.slice.close();
            if (sequence != null) {
                engine.renewableSnapshots.remove(this);
                engine.db().releaseSnapshot(sequence);
            }
        }
    }
}
