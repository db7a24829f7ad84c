package io.aitta.partition.replica;

import io.aitta.raft.BinlogEvent;
import io.aitta.raft.Ready;
import java.util.List;

/** What the {@link ReplicaLog} actor must do to complete a command. It handles no other command before that. */
sealed interface LogAction {
    LogAction DONE = new Done();

    record Done() implements LogAction {}

    /** @param whenDurable runs when the events are on disk, and not at all if the journal fails */
    record Persist(List<BinlogEvent> events, Runnable whenDurable) implements LogAction {}

    /**
     * The store has a new snapshot, which must be durable before the binlog records it.
     *
     * @param rest is passed to {@link RaftDriver#recordSnapshot} after the flush
     */
    record FlushStore(Ready rest) implements LogAction {}
}
