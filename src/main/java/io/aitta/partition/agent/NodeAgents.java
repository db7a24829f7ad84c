package io.aitta.partition.agent;

import com.google.protobuf.ByteString;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.config.CborMessage;
import io.aitta.kv.Operations;
import io.aitta.metrics.NodeStatistics;
import io.aitta.metrics.SlowRequest;
import io.aitta.partition.replica.Declined;
import io.aitta.storage.rocksdb.ContentDigest;
import io.aitta.storage.rocksdb.DiskMonitor.Disk;
import io.aitta.topology.balancer.DiskCapacity;
import io.aitta.topology.reconciler.ClusterUsage;
import io.aitta.topology.reconciler.PartitionReport;
import io.aitta.topology.reconciler.PartitionUsage;
import io.aitta.topology.reconciler.ReplicaCommand;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;

/**
 * Reaches the replicas of any node, for the orchestrator and for the Admin service. The {@link NodeAgent} of each node
 * responds. Thread-safe. The returned stages never fail: if a node does not respond within {@code limit}, or is not a
 * member of the cluster, the result is empty. They complete on threads that must not be blocked.
 */
public interface NodeAgents {
    /** The maximum number of slow requests in one response, so that it fits a message between nodes. */
    int MAX_SLOW = 1_000;

    /** The reports of the node's primaries on their groups. Partitions with another primary are omitted. */
    CompletionStage<List<PartitionReport>> reports(NodeId node, Collection<PartitionId> partitions, Duration limit);

    /**
     * Sends commands to {@code node}, which must be the primary that all of them name.
     *
     * @return the commands that were declined or whose outcome is not known within the limit, with the reason; commands
     *     that were started are omitted
     */
    CompletionStage<List<Declined>> perform(NodeId node, List<ReplicaCommand> commands, Duration limit);

    /**
     * Describes the node's replicas, whatever their role. Replicas whose data is still being removed are included.
     *
     * @param partitions the partitions to describe; empty means all
     */
    CompletionStage<Optional<NodeReport>> describe(NodeId node, Collection<PartitionId> partitions, Duration limit);

    /** The node's report on itself, without its replicas. */
    CompletionStage<Optional<Vitals>> vitals(NodeId node, Duration limit);

    CompletionStage<Optional<Usage>> usage(NodeId node, Duration limit);

    /**
     * Asks all these nodes for their usage at once. Those that do not respond are not listed in the
     * result.
     */
    default CompletionStage<ClusterUsage> usage(Collection<NodeId> nodes, Duration limit) {
        var available = new ConcurrentHashMap<NodeId, Long>();
        var sizes = new ConcurrentHashMap<PartitionId, Long>();
        var partitions = new ConcurrentHashMap<PartitionId, PartitionUsage>();
        Set<NodeId> withIdleCore = ConcurrentHashMap.newKeySet();
        var responses = nodes.stream()
                .map(node -> usage(node, limit)
                        .thenAccept(response -> response.ifPresent(usage -> {
                            available.put(node, DiskCapacity.available(usage.bytesAboveReserve(), usage.storedBytes()));
                            usage.replicas()
                                    .forEach(replica -> sizes.merge(replica.partition(), replica.bytes(), Math::max));
                            usage.primaries().forEach(primary -> partitions.put(primary.partition(), primary));
                            if (usage.idleCore()) {
                                withIdleCore.add(node);
                            }
                        }))
                        .toCompletableFuture())
                .toArray(CompletableFuture[]::new);
        return CompletableFuture.allOf(responses)
                .thenApply(all -> new ClusterUsage(new DiskCapacity(available, sizes), partitions, withIdleCore));
    }

    /** The load and the capacity of the node. */
    CompletionStage<Optional<NodeStatistics>> statistics(NodeId node, Duration limit);

    /**
     * The last slow requests that the node received from clients, the newest first.
     *
     * @param table empty: all tables
     * @param most maximum number of requests, up to {@link #MAX_SLOW}
     */
    CompletionStage<Optional<List<SlowRequest>>> slow(NodeId node, String table, int most, Duration limit);

    /**
     * Starts a comparison. The node's replica is read as it is right after the log entry with this comparison's
     * {@link #marker}. The caller writes the marker after all nodes have responded to this call. The response comes
     * immediately. Repeated calls have no effect.
     */
    CompletionStage<Optional<Digest>> beginDigest(
            NodeId node, PartitionId partition, String comparison, Duration limit);

    /** The progress of the comparison. The response comes when it has completed, or when the timeout is near. */
    CompletionStage<Optional<Digest>> digest(NodeId node, PartitionId partition, String comparison, Duration limit);

    /** The marker of a comparison: an operation to write to the log. It changes no data. */
    static byte[] marker(String comparison) {
        return Operations.marker(markerName(comparison));
    }

    static ByteString markerName(String comparison) {
        return ByteString.copyFromUtf8("comparison " + comparison);
    }

    /**
     * @param epoch the epoch of the newest topology that the node knows
     * @param clockAheadMillis how far the node's wall clock is ahead of this node's
     * @param clockUncertaintyMillis maximum error of {@code clockAheadMillis}, in either direction
     * @param disks the disks with the node's data
     * @param expiryLags the node's primaries that are latest in removing expired keys
     */
    record Vitals(
            NodeId node,
            long epoch,
            long clockAheadMillis,
            long clockUncertaintyMillis,
            List<Disk> disks,
            List<ExpiryLag> expiryLags) {}

    /** @param millis see {@link io.aitta.partition.replica.LocalReplica#expiryLagMillis} */
    record ExpiryLag(PartitionId partition, long millis) {}

    /**
     * @param bytesAboveReserve see {@link io.aitta.storage.rocksdb.DiskMonitor#bytesAboveReserve}
     * @param storedBytes the size of all replicas
     * @param replicas without those of negligible size
     * @param idleCore whether the node could run another busy partition
     */
    record Usage(
            long bytesAboveReserve,
            long storedBytes,
            List<ReplicaSize> replicas,
            List<PartitionUsage> primaries,
            boolean idleCore)
            implements CborMessage {}

    record ReplicaSize(PartitionId partition, long bytes) {}

    /**
     * The digest of a replica's content, or the reason why there is none.
     *
     * @param index the log entry after which the replica was read; 0 if the entry is not applied yet
     * @param content null unless {@code state} is DONE
     * @param message the error, if {@code state} is FAILED
     */
    record Digest(State state, long index, long term, ContentDigest.Content content, String message)
            implements CborMessage {
        public enum State {
            /** Waiting for the marker. */
            WAITING,
            READING,
            DONE,
            FAILED
        }

        public static Digest failed(String why) {
            return new Digest(State.FAILED, 0, 0, null, why);
        }
    }

    /**
     * A node's report on itself.
     *
     * @param corrupt whether the node has found its store or journal corrupt
     * @param storeBytes size of the store on disk
     * @param journalBytes size of the journal on disk
     * @param primaryTransfers durations of the last primary transfers from this node, in nanoseconds, as in
     *     {@link io.aitta.partition.replica.LocalReplicas#primaryTransfers}
     */
    record NodeReport(
            NodeId node,
            List<ReplicaReport> replicas,
            boolean corrupt,
            long storeBytes,
            long journalBytes,
            double writesPerSecond,
            double readsPerSecond,
            long uptimeMillis,
            List<Long> primaryTransfers) {
        /** Returns this report with the replicas from earlier pages prepended. */
        NodeReport after(List<ReplicaReport> earlier) {
            var all = Stream.concat(earlier.stream(), replicas.stream()).toList();
            return new NodeReport(
                    node,
                    all,
                    corrupt,
                    storeBytes,
                    journalBytes,
                    writesPerSecond,
                    readsPerSecond,
                    uptimeMillis,
                    primaryTransfers);
        }
    }

    /**
     * A node's report on one replica.
     *
     * @param primary the primary that this replica knows
     * @param failed the binlog is still being replayed or has failed; all following fields are 0 then
     * @param lastTerm term of the last log entry
     * @param receivedBytes bytes received of the snapshot that is being fetched
     * @param snapshotBytes approximate size of that snapshot; 0 if none is being fetched
     * @param slowedDown whether writes are throttled
     */
    record ReplicaReport(
            PartitionId partition,
            boolean failed,
            Role role,
            Optional<NodeId> primary,
            long term,
            long lastIndex,
            long lastTerm,
            long appliedIndex,
            long receivedBytes,
            long snapshotBytes,
            boolean transferring,
            boolean slowedDown) {}

    enum Role {
        PRIMARY,
        SECONDARY,
        LEARNER,
        /** The disk was restored to an earlier state. The replica has no vote until it has installed a snapshot. */
        DISK_RESTORED
    }
}
