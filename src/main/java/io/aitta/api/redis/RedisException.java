package io.aitta.api.redis;

import io.aitta.api.ApiException;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.v1.ErrorReason;
import java.util.Locale;

/**
 * An error reply to a request. It has no stack trace, because it is a reply, not a bug. Errors of this store get the
 * codes and texts that Redis has for similar ones.
 */
final class RedisException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    private final transient ApiException problem;

    /** @param text the error text of Redis, which begins with a code, such as ERR */
    RedisException(String text) {
        this(text, ApiException.of(ErrorReason.MALFORMED_REQUEST, text));
    }

    /** @param problem for the node's metrics and logs */
    RedisException(String text, ApiException problem) {
        super(text, null, false, false);
        this.problem = problem;
    }

    static RedisException syntax() {
        return new RedisException("ERR syntax error");
    }

    static RedisException notAnInteger() {
        return new RedisException("ERR value is not an integer or out of range");
    }

    static RedisException wrongType() {
        return new RedisException("WRONGTYPE Operation against a key holding the wrong kind of value");
    }

    /** @param what names the part that is too large, such as {@code key} */
    static RedisException tooLarge(String what, int limit) {
        return new RedisException(
                String.format(Locale.ROOT, "ERR %s exceeds maximum allowed size (%,d bytes)", what, limit));
    }

    static RedisException of(ApiException problem) {
        return of(problem, Operation.newBuilder());
    }

    /** @param operation the operation that failed */
    static RedisException of(ApiException problem, Operation.Builder operation) {
        return new RedisException(text(problem, operation), problem);
    }

    /** Translates any failure of a command. */
    static RedisException of(Throwable failure) {
        for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
            if (cause instanceof RedisException known) {
                return known;
            }
        }
        return of(ApiException.of(failure));
    }

    private static String text(ApiException problem, Operation.Builder operation) {
        return switch (problem.reason()) {
            case WRONG_TYPE -> wrongType().getMessage();
            case NOT_A_NUMBER -> notANumber(operation);
            case OVERFLOW ->
                isDecimal(operation)
                        ? "ERR increment would produce NaN or Infinity"
                        : "ERR increment or decrement would overflow";
            case VALUE_TOO_LARGE -> "ERR string exceeds maximum allowed size (" + problem.message() + ")";
            // Clients of a cluster retry these.
            case NO_QUORUM, NO_PRIMARY, STOPPING, DISK_STALLED, PARTITION_NOT_FOUND ->
                "CLUSTERDOWN " + problem.message();
            case OVERLOADED, SESSION_FULL, QUOTA_EXCEEDED, TOO_STALE -> "TRYAGAIN " + problem.message();
            case DISK_FULL -> "OOM " + problem.message();
            case NO_TOKEN -> "NOAUTH Authentication required.";
            case UNKNOWN_TOKEN -> "WRONGPASS invalid username-password pair or user is disabled.";
            case PERMISSION_DENIED -> "NOPERM " + problem.message();
            case OUTCOME_UNKNOWN -> "UNKNOWN the write may or may not have been done: " + problem.message();
            default -> "ERR " + problem.message();
        };
    }

    private static String notANumber(Operation.Builder operation) {
        boolean ofField = operation.getIncrement().hasField();
        if (isDecimal(operation)) {
            return ofField ? "ERR hash value is not a float" : "ERR value is not a valid float";
        }
        return ofField ? "ERR hash value is not an integer" : "ERR value is not an integer or out of range";
    }

    private static boolean isDecimal(Operation.Builder operation) {
        return !operation.getIncrement().getDecimal().isEmpty();
    }

    ApiException problem() {
        return problem;
    }
}
