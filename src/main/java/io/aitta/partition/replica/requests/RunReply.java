package io.aitta.partition.replica.requests;

import io.aitta.proto.record.v1.RunResponse;

/** The response to {@link PartitionAccess#readRun}. */
public sealed interface RunReply extends BulkReply permits RunReply.Read, Rejection {
    record Read(RunResponse response) implements RunReply {}
}
