package io.aitta.partition.replica;

import io.aitta.common.NodeId;
import java.util.Optional;

/** The states in the lifecycle of a {@link Replica}, whose class comment shows the transitions. */
sealed interface ReplicaState {
    /** The log is running, or replaying the binlog. */
    record Running(ReplicaLog log, InFlightWrites inFlight) implements ReplicaState {}

    /** The log has failed, and a restart is scheduled. */
    record LogFailed() implements ReplicaState {}

    /**
     * The replica has closed its log for good, and only forwards requests.
     *
     * @param successor the node that takes over the requests. If there is none, they are rejected when the actor stops
     * @param isRetired whether the table was dropped or the replica has moved away; otherwise the node is stopping
     */
    record Forwarding(Optional<NodeId> successor, boolean isRetired) implements ReplicaState {}
}
