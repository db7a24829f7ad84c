package io.aitta.partition.routing;

import io.aitta.partition.replica.PartitionAccess.Response;
import io.aitta.partition.replica.PartitionAccess.Write;
import io.aitta.partition.replica.PartitionAccess.WriteReply;
import io.aitta.proto.v1.RedisReply;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Returns the elements of a blocking pop that reached no client. This node has the only copy of them, so the write has no
 * deadline, and stays in its lane through any outage. The lane applies it at most once, like any write.
 */
final class QueuedPutBack extends QueuedWrite {
    private static final Logger LOG = LoggerFactory.getLogger(QueuedPutBack.class);

    /** @param pop the blocking command, whose slots the operation has too */
    QueuedPutBack(Write pop, byte[] operation) {
        super(
                new Call(false, true, 0, QueuedPutBack::logFailure),
                0,
                new Write(pop.partition(), pop.slots(), false, operation),
                0);
    }

    @Override
    boolean hasDeadline() {
        return false;
    }

    /** The elements return to the head of their key before any later pop of this node. */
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
