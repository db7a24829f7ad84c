package io.aitta.partition.replica;

import io.aitta.partition.replica.ShellTrouble.Kind;

/** Faults that a {@link ShellWorld} can have on purpose. Its checks must find each of them. */
enum ShellBug {
    NONE(null),
    /** Strong reads are not confirmed, in a world whose nodes cannot detect a suspension. */
    READS_TRUST_THE_LEASE(Kind.SUSPENSION),
    /** Disks acknowledge writes before they are durable. */
    DISKS_LIE(Kind.POWER_CUT),
    /** Some responses of replicas are lost, though no link is cut. */
    RESPONSES_LOST(null),

    /** A response that wrote nothing is sent before the entries that it read from are committed. */
    RESPONDS_BEFORE_COMMIT(Kind.ISOLATION),

    /** A failed condition is reported from the applied state, without proof that this replica is still primary. */
    FAILS_CONDITION_WITHOUT_LEASE(Kind.PAUSE_AND_ISOLATION),

    /** A primary keeps its pending effects after stepping down. */
    KEEPS_PENDING_EFFECTS(Kind.TRANSFER),

    /** A new primary evaluates before it has applied its log. */
    EVALUATES_TOO_EARLY(Kind.KILL),
    /** A checkpoint leaves rows in the row cache, so binlogs are purged before their rows are durable. */
    PURGES_BEFORE_WRITE_BACK(Kind.POWER_CUT),
    /** A snapshot transfer resumes with the rows of a later index. */
    RESUMES_ANOTHER_SNAPSHOT(Kind.ISOLATION),
    /** A purge also removes the first row of the retained history. */
    GAP_AT_START_OF_HISTORY(Kind.ISOLATION),
    /** A strong read reports an expiry that is not in the log yet. */
    READS_EXPIRE_BY_THE_CLOCK(Kind.TRANSFER),
    /** A maintenance ends when the orchestrator's time has reached its expected end. */
    MAINTENANCE_ENDS_BY_THE_CLOCK(Kind.TRANSFER),
    /** A primary takes the time of its entries from its wall clock, not from its node's clock. */
    EVALUATES_BY_THE_WALL_CLOCK(Kind.TRANSFER),
    /** A node takes the time from its own wall clock when it starts, instead of from the nodes that kept running. */
    STARTS_BY_ITS_OWN_CLOCK(Kind.KILL),
    /** A parent keeps evaluating with the slots that it had before a split. */
    PARENT_KEEPS_SLOTS(null),
    /** Versions start again after a split. */
    SPLIT_RESETS_REVISION(null),
    /** A child starts although its parent on the same node has not split yet. */
    CHILD_STARTS_BEFORE_SPLIT(null),
    /** A child writes its binlog while its split is not durable in the store. */
    CHILD_VOTES_BEFORE_FLUSH(Kind.POWER_CUT),
    /** A child does not know the writes that sessions have made in its parent. */
    CHILD_FORGETS_SESSIONS(null),
    /** Strong reads and session reads ignore the locks of transactions across partitions. */
    READS_IGNORE_LOCKS(null),
    /** A new primary starts without the locks that its predecessor has granted. */
    FAILOVER_LOSES_LOCKS(Kind.TRANSFER),
    /** The same, in a world without faults, where only moves change the primaries. */
    MOVE_LOSES_LOCKS(null),
    /** Any replica serves the read attempt of a script that may write. */
    SCRIPTS_READ_SECONDARIES(Kind.ISOLATION),
    /** A partition pins its state without the write set that has arrived with the pin, so the snapshot has half a transaction. */
    TORN_SNAPSHOT(Kind.TRANSFER),
    /** The read of a range waits only for the locked keys that exist already. */
    RANGE_MISSES_LOCKED_INSERT(Kind.TRANSFER),
    /** In place of a range's digest, a transaction compares the versions of the keys that it has read. */
    CONDITION_MISSES_PHANTOMS(Kind.TRANSFER),
    /** A child does not find the request ids that it has inherited or written. */
    CHILD_FORGETS_REQUEST_IDS(null),
    /** A partition finds its own request ids, but its table's coordinator does not. */
    COORDINATOR_IGNORES_REQUEST_IDS(null),
    /** A request id is found only within one window of the wall clock. */
    REQUEST_IDS_FOLLOW_WALL_CLOCK(null),
    /** A partition does not find the rejection of a request id, and so evaluates the request again. */
    FORGETS_REJECTIONS(null),
    /** A primary frees a lock after half of its lease. */
    LEASE_ENDS_EARLY(null),
    /** A call that was cancelled does not release the grant that it has not delivered. */
    CANCELLED_CALL_KEEPS_LOCK(null),
    /** A drop pauses no lock, so the table that takes its name grants them at once. */
    DROP_FREES_LOCK(null),
    /** A flush also releases a lock, so it is free as soon as its key is gone. */
    LOCK_ENDS_WITH_ITS_KEY(null),
    /** A node renews the places of its waiters so seldom that they are passed over. */
    WAITER_IS_OVERTAKEN(null),
    /** A call that was cancelled releases the lock although another call has been granted it since. */
    CANCELLED_CALL_RELEASES_LATER_GRANT(null),
    /** A new primary counts a lease from its grant. */
    SUCCESSOR_SHORTENS_LEASE(Kind.TRANSFER),
    /** A keep-alive is not confirmed, in a world whose nodes cannot detect a suspension. */
    DEPOSED_PRIMARY_RENEWS(Kind.SUSPENSION),
    /** The end of a lease is sent only once. */
    FAILED_END_IS_NOT_REPEATED(Kind.ISOLATION),
    /** The end of a lease with keys in several partitions leaves one of them. */
    KEY_OUTLIVES_ITS_LEASE(null);

    /** The kind of trouble that reveals the fault; null if any kind does. */
    final Kind shownBy;

    ShellBug(Kind shownBy) {
        this.shownBy = shownBy;
    }

    ShellClocks.Faults clockFaults() {
        return switch (this) {
            case REQUEST_IDS_FOLLOW_WALL_CLOCK, MAINTENANCE_ENDS_BY_THE_CLOCK -> ShellClocks.Faults.ALL_STEP;
            case EVALUATES_BY_THE_WALL_CLOCK, STARTS_BY_ITS_OWN_CLOCK -> ShellClocks.Faults.ONE_WRONG;
            default -> ShellClocks.Faults.NONE;
        };
    }

    boolean needsTimedClients() {
        return compareTo(READS_EXPIRE_BY_THE_CLOCK) >= 0 && compareTo(STARTS_BY_ITS_OWN_CLOCK) <= 0;
    }

    boolean needsRanges() {
        return compareTo(TORN_SNAPSHOT) >= 0 && compareTo(CONDITION_MISSES_PHANTOMS) <= 0;
    }

    boolean needsPlainClients() {
        return compareTo(CHILD_FORGETS_REQUEST_IDS) >= 0;
    }

    boolean needsLeases() {
        return compareTo(SUCCESSOR_SHORTENS_LEASE) >= 0;
    }

    boolean hasTransactions() {
        return this == NONE || compareTo(READS_IGNORE_LOCKS) >= 0 && !needsPlainClients();
    }

    /** The other bugs are found sooner in a single partition. */
    boolean hasSplits() {
        return this == NONE || compareTo(PARENT_KEEPS_SLOTS) >= 0;
    }
}
