package io.aitta.kv;

/** The faults that {@link TurnSimulationTest} must find. The simulator plants them around the real classes. */
enum TurnBug {
    NONE,

    // ---- the six rules of the protocol ---------------------------------------------------------------------------

    /** A partition accepts the lock request of an earlier turn. */
    NO_FENCE,
    /** A partition applies a write set whose locks it no longer holds. */
    WRITE_SET_TWICE,
    /** Only the first lock request after a commit has the write set. */
    WRITE_SET_SENT_ONCE,
    READ_IGNORES_LOCK,
    WRITE_IGNORES_LOCK,
    /** A turn without changes is answered before its commit or confirmation. */
    READ_ONLY_SKIPS_COMMIT,
    /** The same for a turn that takes a snapshot. */
    SNAPSHOT_SKIPS_CONFIRMATION,
    /** A partition releases its locks instead of asking the coordinator. */
    UNLOCK_BY_TIMEOUT,

    // ---- the cases around them -----------------------------------------------------------------------------------

    /** A new primary of the coordinator finds no stored write sets. */
    WRITE_SET_NOT_STORED,
    /** A partition never asks for a lock request, so the locks of an unfinished turn stay. */
    PARTITION_NEVER_ASKS,
    /** A write that is set aside at a lock does not hold up the later writes of its connection. */
    LOCKED_WRITE_IS_OVERTAKEN,
    /** The same at the coordinator, for a write that needs a partition which is down. */
    SET_ASIDE_WRITE_IS_OVERTAKEN,
    /** Rows are read from a replica that has not applied the locks. */
    ROWS_FROM_LAGGING_REPLICA,
    /** A further lock request of a turn returns the rows of undeclared keys, but does not lock them. */
    UNDECLARED_KEY_IS_NOT_LOCKED,
    /** WATCH compares only versions, and misses a key that was created and removed. */
    WATCH_IGNORES_HISTORY,
    /** The coordinator does not learn the partitions' revisions. */
    REVISION_IS_NOT_REPORTED,
    /** A write set does not raise its partition's time. */
    TIME_IS_NOT_RAISED,
    /** The coordinator does not find a client's earlier attempt in the partition of its first key. */
    SESSION_IS_NOT_CONSULTED,
    /** A replica serves a session read of a key that it still has locked. */
    SESSION_READ_IGNORES_LOCK,
    /** A partition pins its state, but takes further writes, so the snapshot is torn. */
    SNAPSHOT_DOES_NOT_LOCK,
    /** A turn waits for a partition that is down. */
    TURN_WAITS_FOR_EVER,
    LOCK_SPANS_SPLIT,
    EXPIRY_IGNORES_LOCK,
    FULL_DISK_REJECTS_WRITE_SET,

    // ---- forced recoveries ---------------------------------------------------------------------------------------
    /** As in release 0.3.0, a partition that holds some locks of a turn relies on holding all of them. */
    LOST_LOCK_IS_NOT_EXPECTED,
    /** A partition applies a write set from before its recovery under locks that it has taken afterwards. */
    LOST_LOCK_IS_TAKEN_AGAIN,
    /** The affected turns lack those whose write sets the coordinator has lost. */
    REPORT_IGNORES_COORDINATOR,

    // ---- reads by watermark: the four rules, and then the cases around them --------------------------------------
    WATERMARK_IGNORES_LOCKS,
    WATERMARK_IS_LEARNED_LATE,
    WATERMARK_READ_IGNORES_LOCK,
    WATERMARK_ACCEPTS_MISSING_KEY,
    /** A removal is recorded with the version of the removed value, as for WATCH. */
    WATERMARK_USES_REMOVED_VERSION,
    WATERMARK_IGNORES_EXPIRY,
    /** A new primary judges the watermarks of its predecessor, without its removals. */
    WATERMARK_SURVIVES_FAILOVER,
    /** The child of a split judges the watermarks of its parent, without its removals. */
    WATERMARK_SURVIVES_SPLIT,
    WATERMARK_IGNORES_FLUSH,
    WATERMARK_SURVIVES_RECOVERY,
    /** A removal that the history has evicted leaves no trace. */
    WATERMARK_FORGETS_REMOVAL,
    /** The reads of a pipeline go to their partitions in parallel, and are not checked. */
    WATERMARK_SKIPS_PIPELINE;

    boolean needsRecoveries() {
        return compareTo(LOST_LOCK_IS_NOT_EXPECTED) >= 0 && compareTo(REPORT_IGNORES_COORDINATOR) <= 0;
    }
}
