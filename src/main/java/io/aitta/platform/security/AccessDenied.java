package io.aitta.platform.security;

import io.aitta.common.Exceptions;
import io.aitta.proto.v1.ErrorReason;
import java.time.Instant;

/**
 * The caller is unknown or lacks a permission. It has no stack trace, because it is a response and not a bug. It never
 * holds a token.
 */
public final class AccessDenied extends RuntimeException {
    private static final long serialVersionUID = 1L;
    private static final String EXPIRED = "this token of '";

    private final ErrorReason reason;
    private final String logged;

    AccessDenied(ErrorReason reason, String message) {
        this(reason, message, message);
    }

    private AccessDenied(ErrorReason reason, String message, String logged) {
        super(message, null, false, false);
        this.reason = reason;
        this.logged = logged;
    }

    /** Returns this denial with another text for the logs, because its message quotes a key. */
    AccessDenied loggedAs(String withoutKey) {
        return new AccessDenied(reason, Exceptions.messageOf(this), withoutKey);
    }

    /** Returns this denial with advice for the caller, which the logs leave out. */
    public AccessDenied withAdvice(String advice) {
        return new AccessDenied(reason, Exceptions.messageOf(this) + "; " + advice, logged);
    }

    /** The message for the logs, which never quotes a key. */
    public String logged() {
        return logged;
    }

    public ErrorReason reason() {
        return reason;
    }

    /** The reason is that of an unknown token, upon which clients read their token file again. */
    static AccessDenied expired(String user, Instant at) {
        return new AccessDenied(
                ErrorReason.UNKNOWN_TOKEN,
                EXPIRED + user + "' has expired, at " + at + "; use its replacement, or ask an administrator for one");
    }

    /** Whether the token was once valid, so that its owner may be told more than that it is wrong. */
    public boolean isExpiredToken() {
        return Exceptions.messageOf(this).startsWith(EXPIRED);
    }
}
