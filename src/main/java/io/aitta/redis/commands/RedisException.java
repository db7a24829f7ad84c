package io.aitta.redis.commands;

import io.aitta.common.Feature;
import io.aitta.proto.v1.ErrorReason;
import java.util.Locale;
import org.jspecify.annotations.Nullable;

/** An error reply to a Redis command. It has no stack trace, because it is a reply, not a bug. */
public final class RedisException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    private static final String CODE = "ERR ";

    private final ErrorReason reason;
    private final String message;

    /** @param text the error text of Redis, which starts with a code, such as ERR */
    public RedisException(String text) {
        this(ErrorReason.MALFORMED_REQUEST, text);
    }

    /** @param reason the category under which the node's metrics and logs record the error */
    public RedisException(ErrorReason reason, String text) {
        this(reason, text, null);
    }

    public RedisException(ErrorReason reason, String text, @Nullable Throwable cause) {
        super(text, cause, false, false);
        this.reason = reason;
        this.message = text;
    }

    public static RedisException syntax() {
        return new RedisException("ERR syntax error");
    }

    /** @param name the command, with its subcommand if it has one, as in {@code client|getname} */
    public static RedisException wrongArity(String name) {
        return new RedisException("ERR wrong number of arguments for '" + name + "' command");
    }

    /** Throws the error {@code ERR message} unless the condition holds. */
    public static void require(boolean condition, String message) {
        if (!condition) {
            throw new RedisException("ERR " + message);
        }
    }

    /** @param word the command or option that needs the feature */
    public static void requireEnabled(Feature feature, int clusterVersion, String word) {
        if (!feature.isEnabledAt(clusterVersion)) {
            throw new RedisException(ErrorReason.UPGRADE_NOT_FINALIZED, CODE + feature.notEnabled("'" + word + "'"));
        }
    }

    /** @param what names the part that is too large, such as {@code key} */
    public static RedisException tooLarge(String what, int limit) {
        return limit(String.format(Locale.ROOT, "%s exceeds maximum allowed size (%,d bytes)", what, limit));
    }

    /** @param setting what determines the limit, so that an operator can raise it */
    public static RedisException tooLarge(String what, int limit, String setting) {
        return limit(tooLarge(what, limit).withoutCode() + "; the limit is " + setting);
    }

    /**
     * The error for a limit that Redis does not have. An application written for Redis does not expect such an error,
     * and would not notice a partial result. So the error aborts the whole transaction or script, which then has no
     * effect.
     *
     * @param message the text without an error code
     */
    public static RedisException limit(String message) {
        return new RedisException(ErrorReason.REQUEST_TOO_LARGE, CODE + message);
    }

    /** The {@linkplain #limit limit} error for a read whose reply would exceed {@code limit} bytes. */
    public static RedisException replyTooLarge(int limit) {
        return new RedisException(
                ErrorReason.RESPONSE_TOO_LARGE,
                CODE
                        + String.format(
                                Locale.ROOT,
                                "the reply exceeds maximum allowed size (%,d bytes); read it in pieces: with SCAN, HSCAN, SSCAN or ZSCAN,"
                                        + " by smaller ranges, a lower COUNT, or with fewer keys. Or raise aitta.limits.request-bytes",
                                limit));
    }

    /** Never null, unlike the message of other exceptions. */
    @Override
    public String getMessage() {
        return message;
    }

    /** Whether this is a {@link #limit}. */
    boolean isLimit() {
        return reason == ErrorReason.REQUEST_TOO_LARGE || reason == ErrorReason.RESPONSE_TOO_LARGE;
    }

    /** Returns the message without its leading "ERR ". Only for errors with that code, such as a {@link #limit}. */
    public String withoutCode() {
        return getMessage().substring(CODE.length());
    }

    /** Maps an Aitta error to the code and text of the closest Redis error. */
    public static String text(ErrorReason reason, String message) {
        return switch (reason) {
            case WRONG_TYPE -> "WRONGTYPE Operation against a key holding the wrong kind of value";
            case NOT_A_NUMBER -> "ERR value is not an integer or out of range";
            case OVERFLOW -> "ERR increment or decrement would overflow";
            case VALUE_TOO_LARGE -> "ERR string exceeds maximum allowed size (" + message + ")";
            // Redis Cluster clients retry these errors.
            case NO_QUORUM, NO_PRIMARY, STOPPING, DISK_STALLED, PARTITION_NOT_FOUND -> "CLUSTERDOWN " + message;
            case OVERLOADED, SESSION_FULL, QUOTA_EXCEEDED, TOO_STALE, WRONG_PARTITION -> "TRYAGAIN " + message;
            case STARTING, TABLE_PAUSED -> "LOADING " + message;
            case DISK_FULL -> "OOM " + message;
            case CROSS_SLOT -> "CROSSSLOT " + message;
            case NO_TOKEN -> "NOAUTH Authentication required.";
            case UNKNOWN_CERTIFICATE, STALE_CERTIFICATE -> "NOAUTH " + message;
            case UNKNOWN_TOKEN -> "WRONGPASS invalid username-password pair or user is disabled.";
            case PERMISSION_DENIED -> "NOPERM " + message;
            case OUTCOME_UNKNOWN -> "UNKNOWN the write may or may not have been done: " + message;
            default -> "ERR " + message;
        };
    }

    public ErrorReason reason() {
        return reason;
    }
}
