package io.aitta.orchestrator;

import io.aitta.platform.config.CborMessage;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.topology.Rejection;
import io.aitta.topology.balancer.SpaceShortage;
import java.util.List;
import java.util.OptionalInt;
import org.jspecify.annotations.Nullable;

/** The orchestrator's response to a request. */
public sealed interface OrchestratorReply extends CborMessage {
    /**
     * The change is done. {@link OrchestratorClient} passes this response on when its node's {@link TopologyView} has
     * reached the epoch too, unless the deadline comes first.
     *
     * @param epoch the topology epoch in which the change took effect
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
        public static Rejected of(Rejection rejection) {
            return new Rejected(rejection.reason(), rejection.message());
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
     * @param epoch the topology epoch that the plan was made for. A later epoch may need moves that the plan lacks
     * @param movesPlanned the number of planned moves that have not started; empty before the first plan
     * @param shortages the moves that are not planned for lack of disk space
     * @param balance what the balancer does about CPU time and bytes, or why it does nothing. Null before the first plan
     */
    record Status(
            long epoch,
            OptionalInt movesPlanned,
            List<SpaceShortage> shortages,
            @Nullable String balance) implements OrchestratorReply {
        public static final Status UNKNOWN = new Status(0, OptionalInt.empty(), List.of(), null);
    }
}
