package io.aitta.partition.replica;

import com.google.protobuf.ByteString;
import io.aitta.kv.KeySpan;
import io.aitta.kv.RowReader;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.StoredChanges;
import io.aitta.raft.Membership;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.storage.rocksdb.StoreException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.TreeMap;

/** A replica's store that has only the changes of its entries. It cannot read keys or make snapshots. */
public final class FakeReplicaStore implements ReplicaStore {
    private final TreeMap<Long, StoredChanges> entries = new TreeMap<>();
    private long applied;
    private long keptAfter;
    private long corruptTo;
    private int reads;
    private int failedReads;

    public synchronized long set(String key, String value) {
        return apply(Change.newBuilder()
                .setKind(Change.Kind.SET)
                .setKey(ByteString.copyFromUtf8(key))
                .setValue(ByteString.copyFromUtf8(value))
                .setVersion(applied + 1)
                .build());
    }

    public synchronized long apply(Change... changes) {
        entries.put(
                ++applied,
                StoredChanges.newBuilder()
                        .setRecordVersion(1)
                        .addAllChanges(List.of(changes))
                        .build());
        return applied;
    }

    /** Copies the entries of another store, up to an index. */
    public synchronized void follow(FakeReplicaStore other, long to) {
        synchronized (other) {
            for (long index = applied + 1; index <= to; index++) {
                if (other.entries.containsKey(index)) {
                    entries.put(index, other.entries.get(index));
                }
            }
            applied = to;
        }
    }

    public synchronized void forgetUpTo(long index) {
        entries.headMap(index, true).clear();
        keptAfter = index;
    }

    /** From now on, the changes up to this index cannot be read. */
    public synchronized void corruptUpTo(long index) {
        corruptTo = index;
    }

    public synchronized int failedReads() {
        return failedReads;
    }

    public synchronized int reads() {
        return reads;
    }

    @Override
    public synchronized ApplyStateRecord applyState() {
        return ApplyStateRecord.newBuilder().setAppliedIndex(applied).build();
    }

    @Override
    public synchronized Optional<Changes> changes(long afterIndex, KeySpan span, int maxBytes) {
        reads++;
        if (afterIndex < keptAfter) {
            return Optional.empty();
        }
        if (afterIndex < corruptTo) {
            failedReads++;
            throw new StoreException("a block is corrupt, as the test wants it");
        }
        var found = new ArrayList<Changed>();
        long bytes = 0;
        for (Map.Entry<Long, StoredChanges> entry :
                entries.tailMap(afterIndex, false).entrySet()) {
            var changed = new Changed(entry.getKey(), entry.getValue()).within(span);
            if (changed.changes().getChangesCount() > 0) {
                found.add(changed);
                bytes += changed.changes().getSerializedSize();
                if (bytes >= maxBytes) {
                    return Optional.of(new Changes(found, entry.getKey()));
                }
            }
        }
        return Optional.of(new Changes(found, Math.max(applied, afterIndex)));
    }

    @Override
    public synchronized long changesAfter() {
        return keptAfter;
    }

    @Override
    public RowReader rows() {
        throw new UnsupportedOperationException("rows");
    }

    @Override
    public void apply(long index, long term, byte[] entry) {
        throw new UnsupportedOperationException();
    }

    @Override
    public void skip(long index, long term, Membership membership) {
        throw new UnsupportedOperationException();
    }

    @Override
    public List<GetOutcome> get(List<GetOperation> gets, long nowMillis) {
        throw new UnsupportedOperationException();
    }

    @Override
    public void leave() {
        throw new UnsupportedOperationException("leave");
    }

    @Override
    public View view() {
        throw new UnsupportedOperationException();
    }

    @Override
    public long snapshotBytes() {
        throw new UnsupportedOperationException("copyBytes");
    }

    @Override
    public Estimate estimate(KeySpan span, long nowMillis) {
        throw new UnsupportedOperationException();
    }

    @Override
    public OptionalLong nextExpiryMillis() {
        throw new UnsupportedOperationException();
    }

    @Override
    public void trimChanges(long keepBytes) {
        throw new UnsupportedOperationException();
    }

    @Override
    public Staging stage() {
        throw new UnsupportedOperationException();
    }
}
