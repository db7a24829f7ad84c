package io.aitta.storage.rocksdb;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.aitta.kv.rows.ApplyStates;
import io.aitta.kv.rows.OrderedIndex;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowRun;
import io.aitta.proto.record.v1.ApplyStateRecord;
import org.jspecify.annotations.Nullable;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * Applies the runs of a load to one replica. A file for each run would leave half a million files for 1 TB, so a file collects
 * many runs. Until the file is ingested, the apply state of those runs is only in this object. So RocksDB may have more rows than
 * its apply state says, which a replay writes again, but never fewer. If the disk fails, the replica falls back to RocksDB's
 * apply state, as it does after a crash.
 *
 * <p>Thread-safe. Methods that write must be called inside the {@link CloseGuard}.
 */
final class LoadedRows {
    private final Engine engine;
    private final CachedRows cached;

    /** Null unless a file has rows that are not in RocksDB yet. */
    @GuardedBy("this")
    private @Nullable IncomingRows incoming;

    /** The apply state with the rows of that file; null if there is no file. */
    private volatile @Nullable ApplyStateRecord pending;

    LoadedRows(Engine engine, CachedRows cached) {
        this.engine = engine;
        this.cached = cached;
    }

    /** The replica's newest apply state. */
    ApplyStateRecord applyState() {
        var state = pending;
        return state != null ? state : cached.applyState();
    }

    boolean hasPendingRows() {
        return pending != null;
    }

    /** Applies a run. After a load's last run, RocksDB has all its rows. */
    synchronized void apply(ByteString run, ApplyStateRecord next, IncomingRows.Sizes sizes) throws RocksDBException {
        if (incoming == null) {
            incoming = new IncomingRows(engine, next.getDataId(), sizes);
        }
        try (var ordered = new WriteBatch()) {
            incoming.write(next.getLoad().getProgress().getTotals().getBytes(), writer -> {
                for (var rows = new RowRun.Reader(run); rows.next(); ) {
                    writer.put(rows.key(), rows.row());
                    if (next.getOrderedIndex() && RowLayout.typeOf(rows.key()) == RowLayout.VALUE) {
                        ordered.put(
                                RowKeys.row(next.getDataId(), OrderedIndex.row(RowLayout.keyIn(rows.key()))),
                                rows.row());
                    }
                }
            });
            engine.write(ordered);
        } catch (RocksDBException | RuntimeException failure) {
            discard();
            throw failure;
        }
        if (incoming.hasOpenFile() && ApplyStates.isLoading(next)) {
            pending = next;
        } else {
            commit(next);
        }
    }

    /** Moves the pending rows and their apply state into RocksDB. */
    synchronized void ingest() throws RocksDBException {
        var state = pending;
        if (state != null) {
            commit(state);
        }
    }

    @GuardedBy("this")
    private void commit(ApplyStateRecord state) throws RocksDBException {
        try (var batch = new WriteBatch()) {
            requireNonNull(incoming).ingest();
            cached.writeThrough(CloseGuard.withoutResult(() -> cached.commit(batch, state)));
        } finally {
            discard();
        }
    }

    /** Forgets the pending rows and their apply state. */
    synchronized void discard() {
        var open = incoming;
        incoming = null;
        pending = null;
        if (open != null) {
            open.close();
        }
    }
}
