package io.aitta.redis.search.service;

import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RowReader;
import io.aitta.partition.replica.LocalReplica;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.raft.Entry;
import io.aitta.redis.search.indexer.ReplicaView;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.storage.rocksdb.ReplicaStore.Page;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;

/** The snapshot of one step of an indexer. The step and each of its searches and cursors close it once. Thread-safe. */
final class SharedSnapshot implements ReplicaView, AutoCloseable {

    private static final int PAGE_BYTES = 1 << 20;

    private final LocalReplica replica;
    private final ReplicaStore.Snapshot snapshot;
    private final BooleanSupplier hasDiskSpace;
    private final AtomicInteger users = new AtomicInteger(1);

    SharedSnapshot(LocalReplica replica, ReplicaStore.Snapshot snapshot, BooleanSupplier hasDiskSpace) {
        this.replica = replica;
        this.snapshot = snapshot;
        this.hasDiskSpace = hasDiskSpace;
    }

    SharedSnapshot retain() {
        users.incrementAndGet();
        return this;
    }

    boolean isIntact() {
        return snapshot.isIntact();
    }

    @Override
    public ApplyStateRecord applied() {
        return snapshot.applyState();
    }

    @Override
    public RowReader rows() {
        return snapshot.rows();
    }

    /** The log's time, so that a document that a search has found expired stays missing: see {@code ReadGate.waitsForEntry}. */
    @Override
    public long nowMillis() {
        return applied().getTimestampMillis();
    }

    @Override
    public Optional<Page> logAfter(long index) {
        return replica.changes()
                .changes(index, applied(), KeySpan.ALL, PAGE_BYTES)
                .map(found -> new Page(
                        found.entries().stream()
                                .map(entry ->
                                        new Entry(entry.index(), entry.changes().getChangesList()))
                                .toList(),
                        found.lookedAtTo()));
    }

    @Override
    public boolean hasDiskSpace() {
        return hasDiskSpace.getAsBoolean();
    }

    @Override
    public void close() {
        if (users.decrementAndGet() == 0) {
            snapshot.close();
        }
    }
}
