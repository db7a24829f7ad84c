package io.aitta.api.redis.resp;

import io.aitta.api.ApiException;
import io.aitta.kv.redis.RedisException;

/** Translates between the errors of the node and error replies. */
public final class Errors {
    private Errors() {}

    /** Translates any failure of a command. */
    public static RedisException of(Throwable failure) {
        for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
            if (cause instanceof RedisException known) {
                return known;
            }
        }
        return of(ApiException.of(failure));
    }

    public static RedisException of(ApiException error) {
        return new RedisException(error.reason(), RedisException.text(error.reason(), error.message()), error);
    }

    /** Converts an error reply for the node's metrics and logs. */
    public static ApiException toApiException(RedisException reply) {
        return reply.getCause() instanceof ApiException error
                ? error
                : ApiException.of(reply.reason(), reply.getMessage());
    }
}
