package io.aitta.kv.coordinator;

import io.aitta.proto.record.v1.LockOutcome;
import io.aitta.proto.record.v1.LockRequest;
import io.aitta.proto.record.v1.Rows;
import io.aitta.proto.record.v1.RowsRequest;

/**
 * A request from the coordinator to a partition of its table. The caller must report exactly one {@link Response} for
 * each, a failure at the latest when {@link #timeoutNanos} has passed. Requests are idempotent.
 */
public sealed interface TurnMessage {

    /** The time for a request without a large write set. */
    long TIMEOUT_NANOS = 2_000_000_000L;

    /** The partition's number within the table. */
    int partition();

    default long timeoutNanos() {
        return TIMEOUT_NANOS;
    }

    /**
     * For the partition's primary, as an operation without a write session.
     *
     * @param mayWait see {@link io.aitta.kv.Operations#mayWait}
     */
    record SendLockRequest(int partition, LockRequest lockRequest, boolean mayWait) implements TurnMessage {
        /** Allows for a network that carries only one megabyte a second. */
        @Override
        public long timeoutNanos() {
            return TIMEOUT_NANOS + 1_000L * lockRequest.getSerializedSize();
        }
    }

    /** For any replica that has applied the log up to {@code index}, the entry with the turn's newest locks. */
    record ReadRows(int partition, long index, RowsRequest rows) implements TurnMessage {}

    /** The response to a request, or its failure. It is matched to its request by object identity. */
    sealed interface Response {
        TurnMessage request();
    }

    /** @param index the committed log entry that has the lock request's effects */
    record LockResponse(SendLockRequest request, LockOutcome outcome, long index) implements Response {}

    record RowsRead(ReadRows request, Rows rows) implements Response {}

    /** The request was rejected, or its outcome is unknown. */
    record Failed(TurnMessage request, String why) implements Response {}
}
