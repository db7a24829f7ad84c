package io.aitta.storage.rocksdb;

import io.aitta.common.SlotRange;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.SnapshotRow;
import org.rocksdb.WriteBatch;

/**
 * A snapshot that is being received, under a data id of its own. It becomes valid when one write batch makes the
 * replica's apply state name that id. One thread writes; any thread may discard it meanwhile.
 */
final class StagedSnapshot implements ReplicaStore.Staging {
    private final Engine engine;
    private final RocksReplica replica;
    private final int dataId;
    private volatile boolean isComplete;

    // Guarded by this, which is locked inside the CloseGuard.
    private boolean hasRows;
    private boolean isOver;

    StagedSnapshot(Engine engine, RocksReplica replica, int dataId) {
        this.engine = engine;
        this.replica = replica;
        this.dataId = dataId;
    }

    @Override
    public void write(ReplicaStore.Chunk chunk) {
        var received = Rows.rowsIn(chunk);
        engine.guard().inside("write a part of a snapshot", () -> {
            try (var changes = new WriteBatch()) {
                for (SnapshotRow row : received) {
                    changes.put(
                            RowKeys.row(dataId, row.getKey().toByteArray()),
                            row.getRow().toByteArray());
                }
                synchronized (this) {
                    requireCurrent();
                    hasRows = true;
                    engine.write(changes);
                }
            }
            if (chunk.isLast()) {
                // Flush now, so that the flush in install(), which blocks the replica thread, has little to do.
                engine.flush();
                isComplete = true;
            }
            return null;
        });
    }

    @Override
    public void install(ApplyStateRecord of) {
        if (!isComplete) {
            throw new IllegalStateException("the last chunk of the snapshot has not been written yet");
        }
        var next = of.toBuilder()
                .setRecordVersion(Rows.RECORD_VERSION)
                .setDataId(dataId)
                // The source may have started removing its replica.
                .clearLeaving();
        engine.guard().inside("install a snapshot", () -> {
            RowKeys.Range replaced;
            synchronized (this) {
                requireCurrent();
                replaced = replica.switchTo(next.build());
                isOver = true;
            }
            engine.flush();
            engine.reclaim(replaced);
            return null;
        });
    }

    @Override
    public void discard() {
        engine.guard().inside("discard a snapshot", () -> {
            synchronized (this) {
                boolean leavesRows = hasRows && !isOver;
                isOver = true;
                if (leavesRows) {
                    // No flush is needed: rows that a crash brings back are removed when the store is opened.
                    engine.reclaim(RowKeys.rowsOf(dataId, SlotRange.ALL));
                }
            }
            return null;
        });
    }

    private void requireCurrent() {
        replica.requireThere();
        if (isOver) {
            throw new IllegalStateException("this staging for " + replica.partition()
                    + " is over: installed, discarded, or another one was begun");
        }
    }
}
