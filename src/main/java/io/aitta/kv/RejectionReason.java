package io.aitta.kv;

import io.aitta.common.SizeLimits;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RejectedOutcome;

/**
 * Why an operation was not applied. The names are part of the API. A rejection changes nothing, so it is never
 * remembered in a session: the same request may be accepted later.
 */
public enum RejectionReason {
    /** The bytes are not an operation, or the operation lacks its kind or a key. */
    MALFORMED_OPERATION,
    /** The key holds a hash where a value is needed, or a value where a hash is. */
    WRONG_TYPE,
    /** The value that an increment should change is not a number, or is out of range: see {@link Decimal}. */
    NOT_A_NUMBER,
    /** An increment would have left the range of numbers. */
    OVERFLOW,
    /** An append would have made a value larger than a value may be. */
    VALUE_TOO_LARGE,
    /** A transaction would have returned more than {@link TransactionExecutor#MAX_RESULT_BYTES}. */
    RESPONSE_TOO_LARGE,
    /**
     * A transaction would change more than {@link SizeLimits#TRANSACTION_CHANGES}, or read more than
     * {@link SizeLimits#ENTRY_READS}.
     */
    REQUEST_TOO_LARGE,
    /**
     * The earlier operations of the log entry have already changed {@link SizeLimits#ENTRY_CHANGES} or read {@link
     * SizeLimits#ENTRY_READS}. The operation may be tried again immediately.
     */
    OVERLOADED,
    /** The stamp lacks a client id of 1 to {@link SessionTable#MAX_CLIENT_ID_BYTES} bytes or a sequence from 1. */
    INVALID_SESSION,
    /**
     * The session, or the outcome of this sequence, may have been forgotten, so it is unknown whether the operation was
     * applied before.
     */
    SESSION_EXPIRED,
    /** The session has too many unacknowledged outcomes in this partition, or too large ones. */
    SESSION_FULL,
    /** The session's begin is too far in the future. */
    SESSION_AHEAD,
    /** The sequence and item were used before, for an operation on other keys. */
    SESSION_REUSED;

    Outcome outcome(String message) {
        return outcome(RejectedOutcome.newBuilder().setMessage(message));
    }

    Outcome outcome(RejectedOutcome.Builder details) {
        return Outcome.newBuilder().setRejected(details.setReason(name())).build();
    }
}
