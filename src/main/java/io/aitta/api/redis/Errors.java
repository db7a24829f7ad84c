package io.aitta.api.redis;

import io.aitta.api.ApiException;
import io.aitta.kv.redis.RedisException;

/** Translates between the errors of the node and error replies. */
final class Errors {
    private Errors() {}

    /** Translates any failure of a command. */
    static RedisException of(Throwable failure) {
        for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
            if (cause instanceof RedisException known) {
                return known;
            }
        }
        return of(ApiException.of(failure));
    }

    static RedisException of(ApiException problem) {
        return new RedisException(problem.reason(), RedisException.text(problem.reason(), problem.message()), problem);
    }

    /** The error as the node's metrics and logs need it. */
    static ApiException problemOf(RedisException error) {
        return error.getCause() instanceof ApiException problem
                ? problem
                : ApiException.of(error.reason(), error.getMessage());
    }
}
