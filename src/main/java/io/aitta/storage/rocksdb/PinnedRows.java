package io.aitta.storage.rocksdb;

import io.aitta.kv.rows.RowReader;
import io.aitta.proto.record.v1.ApplyStateRecord;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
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
        return new IntactRows(readers.get(), intact);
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
