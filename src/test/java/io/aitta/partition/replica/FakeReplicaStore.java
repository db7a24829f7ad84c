package io.aitta.partition.replica;

import com.google.protobuf.ByteString;
import io.aitta.common.SlotRange;
import io.aitta.kv.CommandTable;
import io.aitta.kv.ReadTime;
import io.aitta.kv.rows.DecodedEntry;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.space.LockedKeys;
import io.aitta.partition.replica.binlog.ChangeLog;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Effects;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.raft.Command;
import io.aitta.raft.Entry;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Membership;
import io.aitta.raft.Term;
import io.aitta.storage.journal.JournalException;
import io.aitta.storage.rocksdb.ReplicaStore;
import java.util.List;
import java.util.OptionalLong;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/** A replica's store and binlog that have only the changes of its entries. It cannot read keys or make snapshots. */
public final class FakeReplicaStore implements ReplicaStore, ChangeLog.Source {
    private final TreeMap<Long, byte[]> entries = new TreeMap<>();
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
        entries.put(++applied, EffectsCodec.encode(Effects.newBuilder().addAllChanges(List.of(changes))));
        return applied;
    }

    /** Adds an entry that was applied to another store. */
    public synchronized void apply(byte[] entry) {
        entries.put(++applied, entry);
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
    public synchronized CompletionStage<List<Entry>> entriesAfter(long after, ApplyStateRecord upTo) {
        reads++;
        if (after >= keptAfter && after < corruptTo) {
            failedReads++;
            return CompletableFuture.failedFuture(new JournalException("a row is corrupt, as the test wants it"));
        }
        return CompletableFuture.completedFuture(entries.tailMap(after, false).entrySet().stream()
                .filter(entry -> entry.getKey() <= upTo.getAppliedIndex())
                .map(entry -> new Entry(new LogIndex(entry.getKey()), new Term(1), new Command.Data(entry.getValue())))
                .toList());
    }

    @Override
    public synchronized long keptAfter() {
        return keptAfter;
    }

    @Override
    public RowReader rows() {
        throw new UnsupportedOperationException("rows");
    }

    @Override
    public void apply(long index, long term, DecodedEntry entry) {
        throw new UnsupportedOperationException();
    }

    @Override
    public void bootstrap(SlotRange slots, boolean hasOrderedIndex) {}

    @Override
    public void skip(long index, long term, Membership membership) {
        throw new UnsupportedOperationException();
    }

    @Override
    public List<GetOutcome> get(
            List<GetOperation> gets, CommandTable commands, ReadTime time, LockedKeys locked, Runnable onSnapshot) {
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
    public Snapshot snapshot() {
        throw new UnsupportedOperationException("snapshot");
    }

    @Override
    public PinnedState pin() {
        throw new UnsupportedOperationException("pin");
    }

    @Override
    public long snapshotBytes() {
        throw new UnsupportedOperationException("copyBytes");
    }

    @Override
    public OptionalLong nextExpiryMillis() {
        throw new UnsupportedOperationException();
    }

    @Override
    public Staging stage() {
        throw new UnsupportedOperationException();
    }
}
