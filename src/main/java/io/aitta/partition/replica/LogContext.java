package io.aitta.partition.replica;

import io.aitta.storage.journal.BinlogState;

/**
 * What the parts of one {@link ReplicaLog} share. Only the replica's actor may use it.
 *
 * @param state changed in place by each event
 */
record LogContext(
        LocalReplica local,
        InFlightWrites inFlight,
        Proposer proposer,
        LogInbox inbox,
        BinlogState state,
        BinlogWriter writer) {}
