package io.aitta.partition.replica;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;

/** References to all replicas of the cluster. Thread-safe. */
@FunctionalInterface
public interface ReplicaRefs {
    /** The reference of a replica, even if it has not started or its node is down. */
    Ref of(PartitionId partition, NodeId node);

    @FunctionalInterface
    interface Ref {
        void tell(Replica.Command message);
    }
}
