package io.aitta.platform.security;

import io.aitta.proto.v1.ErrorReason;

/**
 * The caller is unknown or lacks a permission. It has no stack trace, because it is a response and not a bug. It never
 * holds a token.
 */
public final class AccessDenied extends RuntimeException {
    private static final long serialVersionUID = 1L;

    private final ErrorReason reason;

    AccessDenied(ErrorReason reason, String message) {
        super(message, null, false, false);
        this.reason = reason;
    }

    public ErrorReason reason() {
        return reason;
    }
}
