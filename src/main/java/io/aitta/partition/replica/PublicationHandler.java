package io.aitta.partition.replica;

import io.aitta.common.PartitionId;
import io.aitta.proto.record.v1.Publication;
import io.aitta.raft.Entry;

/** Connects the replicas of a node to Redis's publish and subscribe. Called on their threads, so it must not block. */
public interface PublicationHandler {
    /** The number of subscriptions in the cluster that would get a message. */
    int subscribersOf(String table, Publication message);

    /** Called for every entry that a replica applies, with or without messages. */
    void applied(PartitionId partition, Entry entry, boolean isPrimary);
}
