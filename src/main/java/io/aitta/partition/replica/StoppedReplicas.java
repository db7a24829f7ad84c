package io.aitta.partition.replica;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.space.AffectedTurns;
import io.aitta.partition.replica.binlog.BinlogHistory;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.Effects;
import io.aitta.raft.Command;
import io.aitta.raft.Entry;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Membership;
import io.aitta.raft.RaftLog;
import io.aitta.raft.Term;
import io.aitta.storage.journal.BinlogState;
import io.aitta.storage.journal.Binlogs;
import io.aitta.storage.journal.History;
import io.aitta.storage.rocksdb.Corruption;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.storage.rocksdb.Store;
import io.aitta.topology.ReplicaEnd;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.stream.Collectors;

/** The data of a node's replicas while none of them runs. All methods block. */
public record StoppedReplicas(NodeId self, Store store, Binlogs binlogs) {
    /** The partitions of which the journal has a binlog of this node. */
    public Set<PartitionId> withBinlogs() {
        String prefix = ReplicaLog.persistenceIdPrefix(self);
        return binlogs.persistenceIds().stream()
                .filter(id -> id.startsWith(prefix))
                .map(id -> PartitionId.parse(id.substring(prefix.length())))
                .collect(Collectors.toSet());
    }

    /** Removes a replica's binlog and rows, durably. */
    public void drop(PartitionId id) {
        binlogs.drop(ReplicaLog.persistenceId(self, id)).toCompletableFuture().join();
        store.drop(id);
        store.flush();
    }

    /**
     * The end of the log of each replica that has data. The result includes the children of splits that are in a log
     * but not applied yet.
     *
     * @param initialSlots the slots of a partition before its first entry; empty if the partition is not of interest
     */
    public Map<PartitionId, ReplicaEnd> ends(Function<PartitionId, Optional<SlotRange>> initialSlots) {
        var ids = new TreeSet<>(withBinlogs());
        ids.addAll(store.partitions());
        var ends = new TreeMap<PartitionId, ReplicaEnd>();
        // In the order of ids, so that a child's own data replaces what its parent's log says of it.
        ids.forEach(id -> initialSlots.apply(id).ifPresent(slots -> addEnd(id, slots, ends)));
        return ends;
    }

    private void addEnd(PartitionId id, SlotRange initialSlots, Map<PartitionId, ReplicaEnd> ends) {
        var applied = store.find(id).map(ReplicaStore::applyState).orElse(ApplyStateRecord.getDefaultInstance());
        if (applied.getLeaving()) {
            return;
        }
        var end = new ReplicaEnd(
                applied.getAppliedIndex() > 0 ? SlotRanges.of(applied) : initialSlots,
                new Term(applied.getAppliedTerm()),
                applied.getAppliedIndex(),
                applied.getTimestampMillis(),
                Membership.NONE,
                AffectedTurns.stateOf(applied.getLocks()));
        BinlogState state = binlogs.replay(ReplicaLog.persistenceId(self, id));
        var log = state.durable().log();
        var index = new LogIndex(applied.getAppliedIndex());
        // If the log does not continue from the store's last entry, the store has a snapshot that replaces the log.
        boolean continuesStore = log.covers(index) && log.termAt(index).value() == applied.getAppliedTerm();
        var history = BinlogHistory.of(state.history(), binlogs, ReplicaLog.persistenceId(self, id), new Corruption());
        while (continuesStore && end.lastIndex() < log.lastIndex().value()) {
            for (Entry entry : entriesFrom(new LogIndex(end.lastIndex() + 1), id, log, history)) {
                end = after(entry, id, end, ends);
            }
        }
        if (end.lastIndex() > 0) {
            ends.put(id, end);
        }
    }

    private static List<Entry> entriesFrom(LogIndex first, PartitionId id, RaftLog log, BinlogHistory history) {
        var entries = history.read(log, first, log.lastIndex(), History.CHUNK_BYTES)
                .toCompletableFuture()
                .join();
        if (entries.isEmpty() || !entries.get(0).index().equals(first)) {
            throw new IllegalStateException("the binlog of " + id + " lacks entry " + first);
        }
        return entries;
    }

    /**
     * The end of a replica after one more entry. The replica keeps the membership of {@code before}.
     *
     * @param children if the entry is a split, the end of the new child is added to this map
     */
    static ReplicaEnd after(Entry entry, PartitionId id, ReplicaEnd before, Map<PartitionId, ReplicaEnd> children) {
        long index = entry.index().value();
        if (!(entry.command() instanceof Command.Data data)) {
            return new ReplicaEnd(
                    before.slots(), entry.term(), index, before.lastMillis(), before.membership(), before.turns());
        }
        Effects effects = EffectsCodec.decode(data.batch());
        long millis = effects.getTimestampMillis();
        SlotRange slots = before.slots();
        var turns = effects.hasLocks() ? AffectedTurns.stateOf(effects.getLocks()) : before.turns();
        if (effects.hasSplit()) {
            SlotRange departing = SlotRanges.decode(effects.getSplit().getSlots());
            children.put(
                    id.sibling(effects.getSplit().getChild()),
                    new ReplicaEnd(departing, entry.term(), index, millis, before.membership(), turns));
            slots = new SlotRange(slots.first(), departing.first() - 1);
        }
        return new ReplicaEnd(slots, entry.term(), index, millis, before.membership(), turns);
    }
}
