package io.aitta.partition.replica.requests;

import io.aitta.proto.v1.RedisReply;

/** The response to {@link PartitionAccess#search}. */
public sealed interface SearchReply extends BulkReply permits SearchReply.Answered, Rejection {
    /** @param reply may be an error */
    record Answered(RedisReply reply) implements SearchReply {}
}
