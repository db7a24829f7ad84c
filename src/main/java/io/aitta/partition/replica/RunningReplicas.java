package io.aitta.partition.replica;

import io.aitta.common.PartitionId;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.space.AffectedTurns;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Membership;
import io.aitta.raft.RaftLog;
import io.aitta.raft.Term;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.storage.rocksdb.Store;
import io.aitta.topology.ReplicaEnd;
import java.util.HashMap;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * Reports where the logs of a node's replicas end, as {@link StoppedReplicas} does, but while the replicas run.
 * Thread-safe.
 */
public record RunningReplicas(LocalReplicas replicas, Participation participation, Store store) {
    /** Whether a replica has yet to replay its binlog, so that {@link #ends} would miss entries. */
    public boolean areStarting() {
        return replicas.pendingStarts().any() || replicas.all().stream().anyMatch(LocalReplica::isStarting);
    }

    /**
     * The end of the log of each replica that has data, sorted by partition id. The result includes the children of
     * splits that are in a log but not applied yet. For a replica that is not running, only the store is consulted. The
     * stage never completes if a replica stops meanwhile.
     */
    public CompletionStage<Map<PartitionId, ReplicaEnd>> ends() {
        var ids = new TreeSet<>(store.partitions());
        replicas.all().forEach(replica -> ids.add(replica.id()));
        var asked = ids.stream().map(this::endsOf).toList();
        return CompletableFuture.allOf(asked.toArray(CompletableFuture[]::new)).thenApply(all -> {
            var ends = new TreeMap<PartitionId, ReplicaEnd>();
            // In the order of ids, so that a child's own data replaces what its parent's log says of it.
            asked.forEach(ofReplica -> ends.putAll(ofReplica.join()));
            return ends;
        });
    }

    private CompletableFuture<Map<PartitionId, ReplicaEnd>> endsOf(PartitionId id) {
        var response = new CompletableFuture<Map<PartitionId, ReplicaEnd>>();
        var replica = replicas.get(id);
        if (replica != null && replica.status().isPresent()) {
            replica.actor().tell(new ReplicaLog.ReportEnd(response));
        } else {
            response.complete(store.find(id)
                    .map(ReplicaStore::applyState)
                    .filter(applied -> applied.getAppliedIndex() > 0 && !applied.getLeaving())
                    .map(applied -> Map.of(id, endOf(applied, Membership.NONE)))
                    .orElse(Map.of()));
        }
        return response;
    }

    /**
     * The end of one replica's log, and the ends of the children that its unapplied entries split off. Call it on the
     * thread that owns the log. The entries that are not applied yet are all in memory.
     */
    static Map<PartitionId, ReplicaEnd> endsOf(PartitionId id, ApplyStateRecord applied, RaftLog log) {
        var ends = new HashMap<PartitionId, ReplicaEnd>();
        ReplicaEnd end = endOf(applied, log.membership());
        while (end.lastIndex() < log.lastIndex().value()) {
            end = StoppedReplicas.after(log.entry(new LogIndex(end.lastIndex() + 1)), id, end, ends);
        }
        if (end.lastIndex() > 0) {
            ends.put(id, end);
        }
        return ends;
    }

    private static ReplicaEnd endOf(ApplyStateRecord applied, Membership membership) {
        return new ReplicaEnd(
                SlotRanges.of(applied),
                new Term(applied.getAppliedTerm()),
                applied.getAppliedIndex(),
                applied.getTimestampMillis(),
                membership,
                AffectedTurns.stateOf(applied.getLocks()));
    }
}
