package io.aitta.redis.port.resp;

import io.aitta.api.ApiException;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.redis.commands.RedisException;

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

    /** Whether a command was rejected because its partition has no reachable primary or majority. */
    public static boolean isOutage(RedisException error) {
        return error.reason() == ErrorReason.NO_PRIMARY || error.reason() == ErrorReason.NO_QUORUM;
    }

    /** Translates an {@linkplain #isOutage outage} on a node that has not started yet to LOADING. */
    public static RedisException whileStarting(RedisException outage) {
        return of(ApiException.of(
                ErrorReason.STARTING,
                "this node is starting: " + toApiException(outage).message()));
    }

    /** Converts an error reply for the node's metrics and logs. */
    public static ApiException toApiException(RedisException reply) {
        return reply.getCause() instanceof ApiException error
                ? error
                : ApiException.of(reply.reason(), reply.getMessage());
    }
}
