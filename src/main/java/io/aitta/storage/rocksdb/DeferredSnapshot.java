package io.aitta.storage.rocksdb;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.Invariant;
import io.aitta.proto.record.v1.ApplyStateRecord;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * A state of a replica that gets its RocksDB snapshot only when its dirty rows are written back: see {@link CachedRows#openDeferred}.
 * So it never keeps rows on the heap that the cache has released, and costs nothing if it is closed before. Thread-safe.
 */
final class DeferredSnapshot implements AutoCloseable {
    private final ApplyStateRecord applyState;

    /** Null once the snapshot is open or closed. */
    @GuardedBy("this")
    private @Nullable DirtyRows unwritten;

    @GuardedBy("this")
    private @Nullable PinnedRows opened;

    DeferredSnapshot(DirtyRows rows) {
        applyState = rows.applyState();
        unwritten = rows;
    }

    ApplyStateRecord applyState() {
        return applyState;
    }

    /** The rows that RocksDB must get before the snapshot can {@link #open}; null if it is open or closed. */
    synchronized @Nullable DirtyRows unwritten() {
        return unwritten;
    }

    /** Does nothing if the snapshot is closed. */
    synchronized void open(Supplier<PinnedRows> current) {
        if (unwritten != null) {
            opened = current.get();
            unwritten = null;
        }
    }

    synchronized PinnedRows rows() {
        if (opened == null) {
            throw Invariant.broken("a snapshot is read before its rows are written back");
        }
        return opened;
    }

    @Override
    public void close() {
        PinnedRows released;
        synchronized (this) {
            released = opened;
            opened = null;
            unwritten = null;
        }
        if (released != null) {
            released.close();
        }
    }
}
