package io.aitta.storage.rocksdb;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.aitta.common.SlotRange;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.SnapshotRow;
import java.util.List;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * A snapshot that is being received, under a data id of its own. It becomes valid when one write batch makes the
 * replica's apply state name that id. Until then its rows are garbage, which the store removes after a crash.
 *
 * <p>One thread writes; any thread may discard it meanwhile.
 */
final class StagedSnapshot implements ReplicaStore.Staging {
    private enum State {
        RECEIVING,
        COMPLETE,
        /** A write has failed, so rows may be missing. The snapshot can only be discarded. */
        FAILED,
        /** Installed or discarded. */
        OVER
    }

    private final Engine engine;
    private final RocksReplica replica;
    private final int dataId;

    // This object's monitor is taken only inside the CloseGuard.
    @GuardedBy("this")
    private State state = State.RECEIVING;

    @GuardedBy("this")
    private ByteString lastKey = ByteString.EMPTY;

    @GuardedBy("this")
    private long bytes;

    @GuardedBy("this")
    private final IncomingRows incoming;

    StagedSnapshot(Engine engine, RocksReplica replica, int dataId, IncomingRows.Sizes sizes) {
        this.engine = engine;
        this.replica = replica;
        this.dataId = dataId;
        this.incoming = new IncomingRows(engine, dataId, sizes);
    }

    @Override
    public void write(ReplicaStore.Chunk chunk) {
        var rows = Rows.rowsIn(chunk);
        engine.guard().run("write a part of a snapshot", () -> write(rows, chunk.rows().length, chunk.isLast()));
    }

    private synchronized void write(List<SnapshotRow> rows, int chunkBytes, boolean isLast) throws RocksDBException {
        require(State.RECEIVING, "the last chunk of the snapshot has been written already");
        lastKey = requireAscending(rows);
        // This state remains if a write below throws.
        state = State.FAILED;
        bytes += chunkBytes;
        incoming.write(bytes, writer -> {
            for (SnapshotRow row : rows) {
                writer.put(row.getKey().toByteArray(), row.getRow().toByteArray());
            }
        });
        if (isLast) {
            incoming.ingest();
        }
        state = isLast ? State.COMPLETE : State.RECEIVING;
    }

    /** Checks that the rows continue in ascending key order, and returns the highest key so far. */
    @GuardedBy("this")
    private ByteString requireAscending(List<SnapshotRow> rows) {
        var order = ByteString.unsignedLexicographicalComparator();
        var previous = lastKey;
        for (SnapshotRow row : rows) {
            if (order.compare(previous, row.getKey()) >= 0) {
                throw new IllegalArgumentException("a chunk has a row that does not follow the rows before it");
            }
            previous = row.getKey();
        }
        // A copy, because the key would keep its whole chunk in the heap.
        return ByteString.copyFrom(previous.toByteArray());
    }

    /** Closes and deletes the file that is being written, if any. Also called when the store is closed. */
    synchronized void closeFile() {
        incoming.close();
    }

    @Override
    public void install(ApplyStateRecord of) {
        var next = of.toBuilder()
                .setRecordVersion(Rows.RECORD_VERSION)
                .setDataId(dataId)
                // The source may have started removing its replica.
                .clearLeaving();
        engine.guard().run("install a snapshot", () -> {
            synchronized (this) {
                require(State.COMPLETE, "the last chunk of the snapshot has not been written yet");
                replica.switchTo(next.build());
                state = State.OVER;
            }
        });
    }

    @Override
    public void discard() {
        engine.guard().run("discard a snapshot", () -> {
            synchronized (this) {
                if (state != State.OVER) {
                    state = State.OVER;
                    closeFile();
                    removeRows();
                }
            }
        });
    }

    /** No flush is needed: rows that a crash brings back are removed when the store is opened. */
    @GuardedBy("this")
    private void removeRows() throws RocksDBException {
        var rows = RowKeys.rowsOf(dataId, SlotRange.ALL);
        if (incoming.needsFiles(bytes)) {
            engine.reclaim(rows);
        } else if (bytes > 0) {
            try (var batch = new WriteBatch()) {
                batch.deleteRange(rows.from(), rows.to());
                engine.write(batch);
            }
        }
    }

    @GuardedBy("this")
    private void require(State expected, String otherwise) {
        replica.requireNotDropped();
        if (state == State.OVER || state == State.FAILED) {
            throw new IllegalStateException("this staging for " + replica.partition()
                    + " is over: it was installed or discarded, a write has failed, or another one was begun");
        } else if (state != expected) {
            throw new IllegalStateException(otherwise);
        }
    }
}
