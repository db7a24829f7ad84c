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

/**
 * The node's services that its replicas use.
 *
 * @param onPrimary called for every term in which a replica of this node became primary with a majority
 * @param jitter random numbers for election delays
 */
public record ReplicaContext(
        NodeId self,
        RaftConfig replication,
        ReplicaLimits limits,
        SnapshotLimits snapshotLimits,
        Store store,
        Binlogs binlogs,
        LocalReplicas replicas,
        BulkReader bulkReads,
        ClusterHealth health,
        SnapshotTransport snapshots,
        Placements placements,
        ReplicaRefs refs,
        RaftTransport transport,
        BiConsumer<PartitionId, Term> onPrimary,
        Jitter jitter,
        ReplicaMetrics metrics) {
    /** The dispatcher for replicas and for the rest of the write path. */
    public static final String DISPATCHER = "aitta.replica-dispatcher";

    /** The dispatcher for bulk reads and writes of the store. */
    public static final String BULK_DISPATCHER = "aitta.bulk-dispatcher";

    public LocalSplits splits() {
        return new LocalSplits(this);
    }

    /** Whether {@code node} is a reachable node other than this node. */
    public boolean reaches(NodeId node) {
        return !node.equals(self) && health.isReachable(node);
    }

    /** Selects the other nodes to which requests for a partition can be sent. */
    public Predicate<NodeId> reachesReplicaOf(PartitionId partition) {
        return node -> reaches(node) && !health.isStuck(node, partition);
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
