package io.aitta.orchestrator.singleton;

import io.aitta.node.config.CborMessage;
import io.aitta.orchestrator.balancer.SpaceShortage;
import io.aitta.orchestrator.topology.Rejection;
import io.aitta.proto.v1.ErrorReason;
import java.util.List;
import java.util.OptionalInt;

/** The orchestrator's response to a request. */
public sealed interface OrchestratorReply extends CborMessage {
    /**
     * The change is done. {@link OrchestratorClient} passes this response on when its node's {@link TopologyView} has
     * reached the epoch too, unless the deadline comes first.
     *
     * @param epoch in which the change took effect
     * @param partitionsNotReady the number of partitions of a new table that had no primary at the deadline
     */
    record Done(long epoch, int partitionsNotReady) implements OrchestratorReply {
        /** The orchestrator's response. It does not wait for primaries: the client does. */
        Done(long epoch) {
            this(epoch, 0);
        }
    }

    /** Nothing happened. */
    record Rejected(ErrorReason reason, String message) implements OrchestratorReply {
        /** Translates the rejection of an admin command. The topology rules are pure, and do not know the API. */
        public static Rejected of(Rejection rejection) {
            ErrorReason reason =
                    switch (rejection.reason()) {
                        case TABLE_EXISTS -> ErrorReason.TABLE_EXISTS;
                        case BAD_TABLE_NAME -> ErrorReason.BAD_TABLE_NAME;
                        case BAD_PARTITIONS -> ErrorReason.BAD_PARTITIONS;
                        case BAD_REPLICAS -> ErrorReason.BAD_REPLICAS;
                        case NOT_ENOUGH_NODES -> ErrorReason.NOT_ENOUGH_NODES;
                        case TABLE_NOT_FOUND -> ErrorReason.TABLE_NOT_FOUND;
                        case TABLE_PROTECTED -> ErrorReason.TABLE_PROTECTED;
                        case NODE_NOT_FOUND -> ErrorReason.NODE_NOT_FOUND;
                        case NODE_NOT_UP -> ErrorReason.NODE_NOT_UP;
                        case NODE_IS_UP -> ErrorReason.NODE_IS_UP;
                        case NODE_NOT_EMPTY -> ErrorReason.NODE_NOT_EMPTY;
                        case BAD_WEIGHT -> ErrorReason.BAD_WEIGHT;
                        case BAD_ZONE -> ErrorReason.BAD_ZONE;
                        case PARTITION_NOT_FOUND -> ErrorReason.PARTITION_NOT_FOUND;
                        case NOT_A_REPLICA -> ErrorReason.NOT_A_REPLICA;
                        case ALREADY_A_REPLICA -> ErrorReason.ALREADY_A_REPLICA;
                        case MOVE_IN_PROGRESS -> ErrorReason.MOVE_IN_PROGRESS;
                        case MOVE_NOT_FOUND -> ErrorReason.MOVE_NOT_FOUND;
                        case MOVE_NOT_CANCELLABLE -> ErrorReason.MOVE_NOT_CANCELLABLE;
                        case STALE_EPOCH -> ErrorReason.STALE_EPOCH;
                        case QUORUM_AT_RISK -> ErrorReason.QUORUM_AT_RISK;
                        case RECOVERY_NOT_NEEDED -> ErrorReason.RECOVERY_NOT_NEEDED;
                        case NODE_ID_IN_USE, OTHER_CLUSTER, NODE_REMOVED ->
                            throw new IllegalArgumentException("only a joining node gets " + rejection);
                    };
            return new Rejected(reason, rejection.message());
        }

        /**
         * Returns this rejection, or {@link Unknown} if an earlier orchestrator got the request too and may still
         * execute it.
         */
        OrchestratorReply unless(boolean mayHaveHappened) {
            return mayHaveHappened
                    ? new Unknown("an earlier orchestrator may have made the change; this one rejects it: " + message)
                    : this;
        }
    }

    /** The change may have happened, or may still happen. */
    record Unknown(String message) implements OrchestratorReply {}

    /**
     * @param movesPlanned the number of planned moves that have not started; empty before the first plan
     * @param shortages the moves that are not planned for lack of disk space
     */
    record Status(OptionalInt movesPlanned, List<SpaceShortage> shortages) implements OrchestratorReply {
        public static final Status UNKNOWN = new Status(OptionalInt.empty(), List.of());
    }
}
