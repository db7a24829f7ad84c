package io.aitta.storage.rocksdb;

import com.google.protobuf.ByteString;
import io.aitta.proto.record.v1.ApplyStateRecord;
import java.nio.ByteBuffer;
import java.util.Arrays;
import org.rocksdb.ReadOptions;
import org.rocksdb.RocksDBException;
import org.rocksdb.RocksIterator;
import org.rocksdb.Slice;

/**
 * The rows of a replica as of one point in time. It uses one RocksDB iterator, which sees the rows that existed when it
 * was created. It keeps their files even if the replica is dropped or replaced meanwhile (a RocksDB snapshot would not
 * survive the removal of whole files). The apply state is that of the same point.
 *
 * <p>Every method must be called inside the {@link CloseGuard}. Not thread-safe.
 */
final class RowSnapshot implements AutoCloseable {
    private final Slice end;
    private final ReadOptions options;
    private final RocksIterator rows;
    private final ApplyStateRecord applyState;
    private final byte[] generation;
    private byte[] key;
    private boolean closed;

    /** @param inBulk whether the rows are read only once; they then do not displace clients' data from the cache */
    RowSnapshot(Engine engine, int dataId, boolean inBulk) throws RocksDBException {
        end = new Slice(RowKeys.dataIdEnd(dataId));
        options = new ReadOptions().setIterateUpperBound(end).setFillCache(!inBulk);
        rows = engine.db().newIterator(options);
        try {
            var applyStateKey = RowKeys.applyState(dataId);
            rows.seek(applyStateKey);
            rows.status();
            applyState = rows.isValid() && Arrays.equals(rows.key(), applyStateKey)
                    ? Rows.parse(ApplyStateRecord.parser(), rows.value())
                    : RocksReplica.NOTHING_APPLIED;
        } catch (RocksDBException | RuntimeException e) {
            close();
            throw e;
        }
        generation = RowKeys.generationStart(dataId, applyState.getGeneration());
    }

    ApplyStateRecord applyState() {
        return applyState;
    }

    /** Moves to the first row that is not before {@code row}, which starts with the row's type. */
    void seek(byte[] row) {
        requireOpen();
        rows.seek(RowKeys.join(generation, row));
        key = null;
    }

    void seek(byte type, ByteString row) {
        var typed = new byte[1 + row.size()];
        typed[0] = type;
        row.copyTo(typed, 1);
        seek(typed);
    }

    /** Moves to the last row before {@code wholeRow}, which is a complete key as {@link RowKeys} makes it. */
    void seekBefore(byte[] wholeRow) {
        requireOpen();
        rows.seekForPrev(wholeRow);
        if (rows.isValid() && Arrays.equals(rows.key(), wholeRow)) {
            rows.prev();
        }
        key = null;
    }

    void next() {
        rows.next();
        key = null;
    }

    /**
     * Whether the iterator is positioned at a row.
     *
     * @throws RocksDBException if the disk fails, because a failed iterator would otherwise look exhausted
     */
    boolean isAtRow() throws RocksDBException {
        if (!rows.isValid()) {
            rows.status();
            return false;
        }
        return key().length > generation.length
                && Arrays.equals(key, 0, generation.length, generation, 0, generation.length);
    }

    /** Whether the iterator is positioned at a row of this type. */
    boolean isAt(byte type) throws RocksDBException {
        return isAtRow() && key[generation.length] == type;
    }

    /** The type and key of the current row. */
    ByteString typedRow() {
        return ByteString.copyFrom(key(), generation.length, key().length - generation.length);
    }

    /** The key of the current row, without its type. */
    ByteString row() {
        return ByteString.copyFrom(key(), generation.length + 1, key().length - generation.length - 1);
    }

    byte[] value() {
        return rows.value();
    }

    /** The size of the value, without copying it. */
    int valueLength() {
        return rows.value(ByteBuffer.allocate(0));
    }

    private byte[] key() {
        if (key == null) {
            key = rows.key();
        }
        return key;
    }

    private void requireOpen() {
        if (closed) {
            throw new IllegalStateException("this snapshot of the store is closed");
        }
    }

    /** Idempotent. Must not be called while another method runs. */
    @Override
    public void close() {
        if (!closed) {
            closed = true;
            rows.close();
            options.close();
            end.close();
        }
    }
}
