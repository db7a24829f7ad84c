package io.aitta.partition.load;

import io.aitta.partition.replica.requests.Rejection;
import io.aitta.proto.v1.ErrorReason;

/** A step of a load was rejected, or its outcome is unknown. Every step may be repeated. */
public final class LoadFailure extends RuntimeException {
    private static final long serialVersionUID = 1L;

    private final ErrorReason reason;

    public LoadFailure(ErrorReason reason, String message) {
        super(message, null, false, false);
        this.reason = reason;
    }

    LoadFailure(Rejection rejection) {
        this(rejection.reason(), rejection.message());
    }

    public ErrorReason reason() {
        return reason;
    }
}
