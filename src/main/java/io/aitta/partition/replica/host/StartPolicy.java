package io.aitta.partition.replica.host;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.partition.replica.LocalSplits;
import io.aitta.partition.replica.Participation;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.requests.Placements;
import io.aitta.proto.v1.ErrorReason;

/** Decides whether the replica of a partition may start on this node, now or soon. Thread-safe. */
record StartPolicy(
        NodeId self, Placements placements, LocalReplicas replicas, Participation participation, LocalSplits splits) {
    /**
     * Whether the node may start the replica. If the node had a replica of the partition before, that replica must have
     * been removed completely.
     */
    boolean mayBegin(PartitionId id) {
        return placements.isHeldBy(self, id)
                && !replicas.leaving().contains(id)
                && !participation.isSuspended()
                && splits.mayStart(id);
    }

    /** Whether the topology assigns the partition to this node or is about to, and its replica may start soon. */
    boolean isExpectedHere(PartitionId id) {
        return (splits.isUnannounced(id) || placements.holdersOf(id).contains(self)) && !participation.isSuspended();
    }

    /** Rejects a request for a partition that is not {@linkplain #isExpectedHere expected here}. */
    void rejectUnexpected(PartitionId id, Replica.Request request) {
        var reason = placements.isGone(id) ? ErrorReason.PARTITION_NOT_FOUND : ErrorReason.NO_PRIMARY;
        String why = participation.isSuspended() ? " has corrupt data, and runs" : " holds";
        request.reject(reason, "node " + self + why + " no replica of " + id);
    }
}
