package io.aitta.partition.replica.requests;

import io.aitta.storage.rocksdb.ReplicaStore;

/** The response to {@link PartitionAccess#count}. */
public sealed interface CountReply extends BulkReply permits CountReply.Counted, Rejection {
    record Counted(ReplicaStore.Estimate estimate, long index) implements CountReply {}
}
