package io.aitta.partition.routing;

import io.aitta.kv.CommandTable;
import io.aitta.partition.replica.requests.Response;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.v1.RedisReply;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A write that puts elements back into their key, after a blocking pop has taken them and its result has reached no
 * client. This node has the only copy of them, so the write has no deadline, and stays in its lane through any outage.
 * The lane applies it at most once, like any write.
 */
final class QueuedPutBack extends QueuedWrite {
    private static final Logger LOG = LoggerFactory.getLogger(QueuedPutBack.class);

    /** @param pop the blocking command that took the elements. The put-back goes to the same partition and slots */
    QueuedPutBack(Write pop, byte[] operation, CommandTable commands) {
        super(
                Call.ofLane(commands, QueuedPutBack::logFailure),
                0,
                new Write(pop.partition(), pop.slots(), false, operation),
                0);
    }

    @Override
    boolean hasDeadline() {
        return false;
    }

    /** Never deferred, so that the elements are back in their key before any later pop from this node runs. */
    @Override
    boolean mayBeDeferred() {
        return false;
    }

    private static void logFailure(Response response) {
        Object failure = response.reply();
        if (failure instanceof WriteReply.Done done) {
            var outcome = done.decode();
            if (outcome.hasRedis() && outcome.getRedis().getKind() != RedisReply.Kind.ERROR) {
                return;
            }
            failure = outcome.hasRedis()
                    ? outcome.getRedis().getText().toStringUtf8()
                    : outcome.getRejected().getMessage();
        }
        LOG.warn(
                "A blocking pop in {} took elements for a client that was gone, and they may not have been put back: {}",
                response.partition(),
                failure);
    }
}
