package io.aitta.partition.replica;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.health.ClusterHealth;
import io.aitta.metrics.ReplicaMetrics;
import io.aitta.partition.replica.requests.Placements;
import io.aitta.partition.replica.snapshot.SnapshotLimits;
import io.aitta.partition.replica.snapshot.SnapshotTransport;
import io.aitta.raft.Jitter;
import io.aitta.raft.RaftConfig;
import io.aitta.raft.Term;
import io.aitta.storage.journal.Binlogs;
import io.aitta.storage.rocksdb.Store;
import java.time.Duration;
import java.util.function.BiConsumer;
import java.util.function.Predicate;

/** The node's services that its replicas use. */
public record ReplicaContext(
        NodeId self,
        LocalReplicas replicas,
        Placements placements,
        Tuning tuning,
        Storage storage,
        Peers peers,
        Observers observers) {
    /** The dispatcher for replicas and for the rest of the write path. */
    public static final String DISPATCHER = "aitta.replica-dispatcher";

    /** The dispatcher for bulk reads and writes of the store. */
    public static final String BULK_DISPATCHER = "aitta.bulk-dispatcher";

    /** @param jitter random numbers for election delays */
    public record Tuning(RaftConfig replication, Jitter jitter, ReplicaLimits limits, SnapshotLimits snapshots) {}

    public record Storage(Store store, Binlogs binlogs, BulkReader bulkReads) {}

    /** The health of other nodes, and the transports to their replicas. */
    public record Peers(ClusterHealth health, ReplicaRefs refs, RaftTransport raft, SnapshotTransport snapshots) {}

    /** @param onPrimary called for every term in which a replica of this node became primary with a majority */
    public record Observers(BiConsumer<PartitionId, Term> onPrimary, ReplicaMetrics metrics) {}

    public ReplicaLimits limits() {
        return tuning.limits();
    }

    public Store store() {
        return storage.store();
    }

    public Binlogs binlogs() {
        return storage.binlogs();
    }

    public ClusterHealth health() {
        return peers.health();
    }

    public ReplicaMetrics metrics() {
        return observers.metrics();
    }

    public LocalSplits splits() {
        return new LocalSplits(this);
    }

    /** Whether {@code node} is a reachable node other than this node. */
    public boolean reaches(NodeId node) {
        return !node.equals(self) && health().isReachable(node);
    }

    /** Selects the other nodes to which requests for a partition can be sent. */
    public Predicate<NodeId> reachesReplicaOf(PartitionId partition) {
        return node -> reaches(node) && !health().isStuck(node, partition);
    }

    /**
     * Per-replica limits.
     *
     * @param queuedWrites the maximum number of operations that wait to be written to the log
     * @param queuedReads the maximum number of reads that wait for the lease or a primary
     * @param batchOperations the maximum number of operations in one log entry
     * @param batchBytes the maximum bytes of operations in one log entry; a larger operation gets its own entry
     * @param executionTime how long one command, transaction or script may run
     */
    public record ReplicaLimits(
            int queuedWrites, int queuedReads, int batchOperations, int batchBytes, Duration executionTime) {}
}
