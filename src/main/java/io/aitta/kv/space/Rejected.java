package io.aitta.kv.space;

import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RejectedOutcome;
import io.aitta.proto.v1.ErrorReason;

/**
 * Thrown if an operation cannot be applied to the current state, before any of its changes are kept. It has no stack
 * trace.
 */
public final class Rejected extends Exception {
    private static final long serialVersionUID = 1L;

    private final ErrorReason reason;
    private final String message;

    public Rejected(ErrorReason reason, String message) {
        super(message, null, false, false);
        this.reason = reason;
        this.message = message;
    }

    /** The rejection of a transaction whose outcome is too large. */
    public static Rejected resultsTooLarge(int limit) {
        return new Rejected(
                ErrorReason.RESPONSE_TOO_LARGE,
                "the results of the transaction have more than " + limit + " bytes; get less");
    }

    public static Rejected replyTooLarge(int limit) {
        return new Rejected(
                ErrorReason.RESPONSE_TOO_LARGE,
                "the reply would have more than " + limit + " bytes; ask for fewer elements");
    }

    /** @param message says which limit the request exceeds */
    public static Rejected limit(ErrorReason reason, String message) {
        return new Rejected(reason, message);
    }

    /** Never null, unlike the message of other exceptions. */
    @Override
    public String getMessage() {
        return message;
    }

    public ErrorReason reason() {
        return reason;
    }

    /** Returns this rejection, annotated with the part of the request that caused it. */
    public Rejected in(String part) {
        return new Rejected(reason, part + ": " + getMessage());
    }

    public Outcome outcome() {
        return outcome(reason, getMessage());
    }

    /** The outcome of an operation that was not applied. */
    public static Outcome outcome(ErrorReason reason, String message) {
        return Outcome.newBuilder()
                .setRejected(RejectedOutcome.newBuilder().setReason(reason).setMessage(message))
                .build();
    }
}
