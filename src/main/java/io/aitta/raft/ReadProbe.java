package io.aitta.raft;

import io.aitta.common.PartitionId;
import java.util.List;
import java.util.Map;

/** The exchange by which a node learns that its primaries are still in office: see {@link ReadConfirmations}. */
public sealed interface ReadProbe {
    /** The most partitions in a probe, which keeps it far below the size of a message. */
    int MAX_PARTITIONS = 1024;

    long id();

    /** Asks a node for the terms of its replicas of these partitions. */
    record Request(long id, List<PartitionId> partitions) implements ReadProbe {}

    /**
     * @param id that of the request
     * @param terms for each partition of the request, the term of the node's replica after the request has arrived. The
     *     replica has sent no message of a newer term. {@link Term#ZERO} if the replica cannot tell
     */
    record Response(long id, Map<PartitionId, Term> terms) implements ReadProbe {}
}
