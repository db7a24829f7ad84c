package io.aitta.api.redis;

import io.aitta.api.ApiException;
import io.aitta.common.PartitionId;
import io.aitta.kv.redis.RedisException;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RedisReply;
import io.aitta.proto.record.v1.RedisRequest;

/** The part of a command in one partition. It completes with either an outcome or an error. */
final class Step {
    final PartitionId partition;
    final RedisRequest request;

    /** Null if the step writes. */
    final GetOperation read;

    /** The command that this step belongs to; set when the command starts. */
    PendingCommand run;

    /** Null if the step is pending or has failed. */
    Outcome outcome;

    ApiException error;

    /** Whether it was sent at least once with an unknown outcome. */
    boolean isPerhapsDone;

    Step(PartitionId partition, RedisRequest request, GetOperation read) {
        this.partition = partition;
        this.request = request;
        this.read = read;
    }

    boolean isRead() {
        return read != null;
    }

    boolean mayHaveWritten() {
        return !isRead()
                && (error == null ? outcome.hasRedis() && !isError(outcome.getRedis()) : error.isOutcomeUnknown());
    }

    /** The reply of a step that has completed. Throws its error. */
    RedisReply reply() {
        if (error != null) {
            throw Errors.of(error);
        }
        if (outcome.hasRejected()) {
            throw Errors.of(ApiException.rejectedByReplica(outcome.getRejected()));
        }
        return requireNoError(outcome.getRedis());
    }

    static RedisReply requireNoError(RedisReply reply) {
        if (isError(reply)) {
            throw new RedisException(reply.getReason(), reply.getText().toStringUtf8());
        }
        return reply;
    }

    private static boolean isError(RedisReply reply) {
        return reply.getKind() == RedisReply.Kind.ERROR;
    }
}
