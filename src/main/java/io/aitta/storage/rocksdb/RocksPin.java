package io.aitta.storage.rocksdb;

import io.aitta.common.Invariant;
import io.aitta.kv.CommandTable;
import io.aitta.kv.ReadTime;
import io.aitta.kv.rows.ApplyStates;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.rocksdb.RocksDBException;

/** A replica's state at a RocksDB snapshot. Its rows stay intact, because {@link PinnedRanges} keeps their files. */
final class RocksPin implements ReplicaStore.PinnedState {
    private final RocksReplica replica;
    private final RocksStore store;
    private final Engine engine;
    private final CachedRows cached;
    private final DeferredSnapshot snapshot;
    private final AtomicInteger users = new AtomicInteger(1);

    /** The caller must prevent splits, snapshot installations and drops of the replica during this call. */
    RocksPin(RocksReplica replica, RocksStore store, Engine engine, CachedRows cached) throws RocksDBException {
        this.replica = replica;
        this.store = store;
        this.engine = engine;
        this.cached = cached;
        snapshot = cached.openDeferred();
        engine.pinnedRanges.add(this, RowKeys.rowsOf(snapshot.applyState()));
    }

    @Override
    public ApplyStateRecord applyState() {
        return snapshot.applyState();
    }

    @Override
    public ReplicaStore.View view(boolean fillsCache) {
        return engine.guard()
                .call("begin a view", () -> store.viewOf(RowSnapshot.of(cached.rowsOf(snapshot), fillsCache)));
    }

    @Override
    public List<GetOutcome> get(List<GetOperation> gets, CommandTable commands, long nowMillis) {
        var state = applyState();
        return engine.guard()
                .call(
                        "read keys",
                        () -> replica.serve(
                                gets,
                                commands,
                                cached.rowsOf(snapshot).rows(),
                                state,
                                ApplyStates.revisionOf(state),
                                ReadTime.at(nowMillis)));
    }

    @Override
    public RocksPin retain() {
        Invariant.check(users.getAndIncrement() > 0, "a pinned state is used after its release");
        return this;
    }

    @Override
    public void close() {
        if (users.decrementAndGet() == 0) {
            snapshot.close();
            engine.pinnedRanges.remove(this);
        }
    }
}
