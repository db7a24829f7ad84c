package io.aitta.partition.replica.requests;

/** How a lane treats the writes of one call when they cannot proceed at once. */
public enum WritePolicy {
    /** For a request whose client has chosen its deadline and can try another node, as at the gRPC port. */
    FAIL_FAST,

    /**
     * For a caller that has no other node to try, and no other writes to these partitions in progress: a pipeline
     * at the Redis port, or a blocking command. The client has set no deadline. The node applies a timeout of its
     * own, which only serves to detect a lack of progress.
     */
    KEEP_TRYING;

    /** Whether the writes are retried until their deadline during an outage, instead of failing at once. */
    public boolean waitsOutOutage() {
        return this == KEEP_TRYING;
    }

    /**
     * Whether the call yields to later calls whenever its writes have filled a log entry, so that a long pipeline
     * does not starve other clients. The timeout of the call's remaining writes then restarts.
     */
    public boolean yieldsAfterFullEntry() {
        return this == KEEP_TRYING;
    }

    /**
     * Whether the writes may exceed their deadline while the primary runs {@linkplain Write#hasScript a script}, or
     * prefetches their rows.
     */
    public boolean getsOvertime() {
        return this == KEEP_TRYING;
    }

    /** Whether the call counts as a connection of its own, whatever the {@link Write#connection} of its writes. */
    public boolean isOwnConnection() {
        return this == KEEP_TRYING;
    }

    /**
     * Whether the call's writes take effect in their order even if they belong to several partitions. They then all
     * go to the table's coordinator, if the table has one.
     */
    public boolean keepsOrderAcrossPartitions() {
        return this == KEEP_TRYING;
    }
}
