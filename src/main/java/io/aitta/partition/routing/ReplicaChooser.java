package io.aitta.partition.routing;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.LocalReplica;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.partition.replica.flow.StallDetector;
import io.aitta.partition.replica.flow.StallDetector.Stall;
import io.aitta.partition.replica.reads.SnapshotId;
import io.aitta.partition.replica.requests.Placements;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.transport.RoundTrips;
import io.aitta.platform.health.ClusterHealth;
import io.aitta.platform.health.Fault;
import io.aitta.proto.v1.ErrorReason;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Chooses the replica for a request, from this node's view of primaries and health. Thread-safe, and never blocks. */
record ReplicaChooser(
        NodeId self,
        LocalReplicas replicas,
        StallDetector stalls,
        RoundTrips roundTrips,
        Placements placements,
        ClusterHealth health) {
    /**
     * Chooses the node for a request: the primary if it is known and reachable, otherwise this node's own replica, which finds
     * the primary, otherwise any reachable node. This node comes last if its replica has not started yet, or if its disk hangs.
     */
    Optional<NodeId> route(PartitionId partition) {
        var local = replicas.get(partition);
        var known = local == null ? Optional.<NodeId>empty() : local.primary();
        var primary = known.isPresent() ? known : placements.primaryOf(partition);
        if (primary.isPresent() && isWorking(primary.get(), partition)) {
            return primary;
        }
        if (networkFault().isPresent()) {
            // This node is the one that is cut off. The primary is probably working, so no new one will be elected.
            // Reject the request, so that the client tries another node.
            return Optional.empty();
        }
        if (local != null && isWorking(self, partition)) {
            return Optional.of(self);
        }
        var holders = placements.holdersOf(partition);
        return firstOther(holders, partition)
                .or(() -> Optional.of(self).filter(node -> holders.contains(node) && !isStuck(node, partition)));
    }

    /**
     * Chooses the node for a read. A read with session consistency stays on this node if the local replica will soon
     * have applied the log index that the client has seen. An eventual read without a staleness bound goes to the
     * nearest reachable node. Any other read is routed like a write.
     */
    Optional<NodeId> routeRead(PartitionId partition, ReadLevel level) {
        var local = replicas.get(partition);
        if (local != null && local.reads().permissions().isAboutToReach(level) && isWorking(self, partition)) {
            return Optional.of(self);
        }
        return ReadLevel.EVENTUAL.equals(level)
                ? firstOther(placements.nearestHoldersOf(partition, self), partition)
                        .or(() -> route(partition))
                : route(partition);
    }

    private Optional<NodeId> firstOther(List<NodeId> holders, PartitionId partition) {
        return holders.stream()
                .filter(node -> !node.equals(self) && isWorking(node, partition))
                .findFirst();
    }

    Optional<NodeId> untriedHolder(PendingRequest.BulkRead read) {
        return placements
                .nodesFor(read.partition, node -> isWorking(node, read.partition) && !read.failedAt.contains(node))
                .findFirst();
    }

    Optional<NodeId> nodeWithSnapshot(Query query) {
        return SnapshotId.parse(query.snapshot()).map(SnapshotId::node).filter(this::isReachable);
    }

    /**
     * The rejection for a request that no node can take: the partition does not exist, or its nodes are unreachable.
     */
    Rejection noRoute(PartitionId partition) {
        var holders = placements.holdersOf(partition);
        if (holders.isEmpty()) {
            return new Rejection(ErrorReason.PARTITION_NOT_FOUND, "there is no partition " + partition);
        }
        if (holders.stream().allMatch(node -> isStuck(node, partition))) {
            return new Rejection(
                    ErrorReason.NO_QUORUM, "every replica of " + partition + " is stuck; restart the nodes " + holders);
        }
        return Rejection.unreachable(
                holders.stream().filter(health::hasHungDisk).toList(),
                networkFault()
                        .map(fault -> "the primary of " + partition + " cannot be reached: " + fault.message())
                        .orElse("none of " + holders + ", the nodes that hold " + partition + ", can be reached from "
                                + self));
    }

    private Optional<Fault> networkFault() {
        return health.faultOf(self).filter(Fault::isOfNetwork);
    }

    /**
     * The longer of a batch's two round trips: to the primary, and from there to a majority. The second matters only if the
     * primary is near, and then the voters are about as far from this node as from the primary.
     */
    long roundTripNanos(PartitionId partition) {
        long toPrimary = route(partition).map(roundTrips::nanosTo).orElse(0L);
        return Math.max(toPrimary, roundTrips.nanosToMajority(placements.votersOf(partition)));
    }

    /** Whether a request must go through another node, which may not have noticed yet that the primary is lost. */
    boolean mayBeForwardedToLostPrimary(PartitionId partition) {
        return replicaUnlessStuck(partition) == null
                && !placements
                        .primaryOf(partition)
                        .map(node -> isWorking(node, partition))
                        .orElse(true);
    }

    boolean mayHaveBeenForwardedTo(NodeId node, PendingRequest request) {
        return !node.equals(self) && placements.holdersOf(request.partition).contains(node);
    }

    boolean isReachable(NodeId node) {
        return node.equals(self) || health.isReachable(node);
    }

    /** Whether the node can be reached, its disk does not hang, and its replica is not stuck. */
    boolean isWorking(NodeId node, PartitionId partition) {
        return (node.equals(self) ? stall().isEmpty() : health.isReachable(node)) && !isStuck(node, partition);
    }

    boolean isStuck(NodeId node, PartitionId partition) {
        return health.isStuck(node, partition);
    }

    @Nullable
    LocalReplica replicaUnlessStuck(PartitionId partition) {
        return stalls.stuck().contains(partition) ? null : replicas.get(partition);
    }

    Optional<Stall> stall() {
        return stalls.stall();
    }
}
