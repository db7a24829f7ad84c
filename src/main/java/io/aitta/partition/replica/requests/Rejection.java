package io.aitta.partition.replica.requests;

import io.aitta.common.NodeId;
import io.aitta.proto.record.v1.RejectionCause;
import io.aitta.proto.v1.ErrorReason;
import java.util.List;

/**
 * The response to a request of any kind that has had no effect.
 *
 * @param reason what clients are told
 * @param cause distinguishes the cases that share a reason, for the node that has sent the request
 */
public record Rejection(ErrorReason reason, RejectionCause cause, String message)
        implements WriteReply,
                GetReply,
                SpanningReply,
                ScanReply,
                ChangesReply,
                CountReply,
                SearchReply,
                RunReply,
                PinnedReply {
    public Rejection(ErrorReason reason, String message) {
        this(reason, RejectionCause.SAME_AS_REASON, message);
    }

    public Rejection(RejectionCause cause, String message) {
        this(reasonFor(cause), cause, message);
    }

    /** Clients and older nodes decide by these reasons whether to retry, so they must not change. */
    private static ErrorReason reasonFor(RejectionCause cause) {
        return switch (cause) {
            case STORE_UNREADABLE, WAITERS_FORGOTTEN, RESPONSE_LOST -> ErrorReason.NO_PRIMARY;
            case LOCK_WAIT_ENDED, ATTEMPT_WITHDRAWN -> ErrorReason.DEADLINE_EXCEEDED;
            case SAME_AS_REASON, REJECTION_CAUSE_UNSPECIFIED, UNRECOGNIZED ->
                throw new IllegalArgumentException(cause + " implies no reason");
        };
    }

    /**
     * The rejection when too few nodes can be reached.
     *
     * @param stalled the unreachable nodes whose disks hang; may be empty
     * @param message says which nodes are missing
     */
    public static Rejection unreachable(List<NodeId> stalled, String message) {
        return stalled.isEmpty()
                ? new Rejection(ErrorReason.NO_QUORUM, message)
                : new Rejection(ErrorReason.DISK_STALLED, "the disks of " + stalled + " hang, so " + message);
    }
}
