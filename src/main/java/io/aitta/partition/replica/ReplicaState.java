package io.aitta.partition.replica;

import io.aitta.common.NodeId;
import io.aitta.raft.Status;
import java.util.Optional;

/** The states in the lifecycle of a {@link Replica}, whose class comment shows the transitions. */
sealed interface ReplicaState {
    /** The last status of this replica as primary, if its peers must be told that it has resigned. */
    default Optional<Status> resigned() {
        return Optional.empty();
    }

    /** The state after the log has published a status. That status supersedes an earlier resignation. */
    default ReplicaState afterStatus() {
        return this;
    }

    /** Whether the table was dropped or the replica moved away. */
    default boolean isRetired() {
        return false;
    }

    /** The log is running, or replaying the binlog for the first time. */
    record Running() implements ReplicaState {}

    /** The log has failed, and a restart is scheduled. */
    record LogFailed(Optional<Status> resigned) implements ReplicaState {}

    /** The log was started again after a failure, but has not published a status yet. */
    record LogRestarting(Optional<Status> resigned) implements ReplicaState {
        @Override
        public ReplicaState afterStatus() {
            return new Running();
        }
    }

    /** The replica no longer proposes writes or waits for a primary, and never will again. */
    sealed interface Forwarding extends ReplicaState {
        /**
         * The node that takes over the requests. If there is no such node, the requests are rejected when the actor
         * stops.
         */
        Optional<NodeId> successor();
    }

    /** The replica waits for its log to stop. */
    record Stopping(StopCause cause, Optional<NodeId> successor, Optional<Status> resigned) implements Forwarding {
        /** The state after another signal to stop. */
        Stopping alsoFor(StopCause other) {
            return other == cause ? this : new Stopping(StopCause.RETIRE_AND_STOP, successor, resigned);
        }

        @Override
        public ReplicaState afterStatus() {
            return new Stopping(cause, successor, Optional.empty());
        }

        @Override
        public boolean isRetired() {
            return cause != StopCause.STOP;
        }
    }

    /** The replica is retired and its log has stopped. It forwards requests from nodes that do not know this yet. */
    record Lingering(Optional<NodeId> successor) implements Forwarding {
        @Override
        public boolean isRetired() {
            return true;
        }
    }

    /**
     * The signals that a stopping replica has received, in any order. After STOP, the shard waits for the actor to
     * terminate.
     */
    enum StopCause {
        RETIRE,
        STOP,
        RETIRE_AND_STOP
    }
}
