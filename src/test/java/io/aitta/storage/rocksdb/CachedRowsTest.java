package io.aitta.storage.rocksdb;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.common.Invariant;
import io.aitta.common.PartitionId;
import io.aitta.kv.rows.RowBatch;
import io.aitta.proto.record.v1.ApplyStateRecord;
import java.nio.file.Path;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/** Each invariant of {@link CachedRows} fires, and leaves the cache as it was. */
class CachedRowsTest {
    private static final PartitionId P = new PartitionId("t", 1, 0);

    @TempDir
    Path directory;

    private Engine engine;
    private RowCache cache;
    private CachedRows rows;
    private boolean skipsWriteBack;

    @BeforeEach
    void openWithOneDirtyEntry() throws RocksDBException {
        engine = Engine.open(directory, 1 << 20, 4 << 20, new Corruption());
        cache = new RowCache(engine, 256 << 10, task -> {});
        rows = new CachedRows(cache, 1, P, at(0)) {
            @Override
            void writeBack() throws RocksDBException {
                if (!skipsWriteBack) {
                    super.writeBack();
                }
            }
        };
        rows.write(new RowBatch(), at(1));
    }

    @AfterEach
    void close() {
        engine.close(() -> {});
    }

    @Test
    void entriesMustBeConsecutiveAndHaveOneDataId() throws RocksDBException {
        expectBroken(() -> rows.write(new RowBatch(), at(3)), "entry 3 follow those of entry 1");
        expectBroken(() -> rows.write(new RowBatch(), at(0)), "entry 0 follow those of entry 1");
        var moved = at(2).toBuilder().setDataId(8).build();
        expectBroken(() -> rows.write(new RowBatch(), moved), "data id 8");
    }

    @Test
    void aWriteThroughMustNotBeginWithDirtyRows() throws RocksDBException {
        skipsWriteBack = true;
        expectBroken(() -> rows.writeThrough(() -> "never run"), "dirty rows");
    }

    @Test
    void noEntryMayBeCachedDuringAWriteThrough() throws RocksDBException {
        var write = CloseGuard.withoutResult(() -> rows.write(new RowBatch(), at(2)));
        expectBroken(() -> rows.writeThrough(write), "during a write-through");
    }

    @Test
    void onlyAWriteThroughMayCommit() throws RocksDBException {
        try (var batch = new WriteBatch()) {
            expectBroken(() -> rows.commit(batch, at(2)), "outside of a write-through");
        }
    }

    private void expectBroken(ThrowingCallable misuse, String message) throws RocksDBException {
        assertThatThrownBy(misuse).isInstanceOf(Invariant.Broken.class).hasMessageContaining(message);
        assertThat(rows.applyState()).isEqualTo(at(1));
        skipsWriteBack = false;
        rows.write(new RowBatch(), at(1));
        rows.writeBack();
        assertThat(cache.statistics().dirtyBytes()).isZero();
    }

    private static ApplyStateRecord at(long index) {
        return ApplyStateRecord.newBuilder().setAppliedIndex(index).setDataId(7).build();
    }
}
