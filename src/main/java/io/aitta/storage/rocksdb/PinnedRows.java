package io.aitta.storage.rocksdb;

import io.aitta.kv.rows.RowReader;
import io.aitta.proto.record.v1.ApplyStateRecord;
import java.util.function.BiPredicate;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.rocksdb.ReadOptions;

/**
 * A snapshot of RocksDB together with the dirty rows of the same instant.
 *
 * @param options name the RocksDB snapshot, and are closed with it
 */
record PinnedRows(
        Engine engine,
        ApplyStateRecord applyState,
        ReadOptions options,
        Supplier<RowReader> readers,
        BooleanSupplier intact)
        implements ReplicaStore.Snapshot {

    @Override
    public RowReader rows() {
        var rows = readers.get();
        return new RowReader() {
            @Override
            public byte @Nullable [] get(byte[] key) {
                byte[] row = rows.get(key);
                requireIntact();
                return row;
            }

            @Override
            public boolean visit(byte[] from, byte[] to, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
                boolean isStopped = rows.visit(from, to, reverse, visitor);
                requireIntact();
                return isStopped;
            }

            @Override
            public Failure corrupt(String evidence) {
                requireIntact();
                return rows.corrupt(evidence);
            }
        };
    }

    /** RocksDB's snapshot does not protect rows whose files are removed. */
    private void requireIntact() {
        if (!isIntact()) {
            throw new RowReader.Failure("the rows of the replica were replaced during a read", null);
        }
    }

    @Override
    public boolean isIntact() {
        return intact.getAsBoolean();
    }

    @Override
    public void close() {
        engine.guard().runIfOpen("release a snapshot", () -> engine.db().releaseSnapshot(options.snapshot()));
        options.close();
    }
}
