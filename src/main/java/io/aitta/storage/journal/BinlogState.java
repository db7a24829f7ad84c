package io.aitta.storage.journal;

import io.aitta.proto.record.v1.HistoryChunk;
import io.aitta.raft.BinlogEvent;
import io.aitta.raft.LogIndex;
import io.aitta.raft.PersistentState;
import java.util.Optional;

/**
 * A replica's durable Raft state, and the {@link History} that finds its log entries in the journal. Every event is one
 * row of the journal, and rows are identified by their sequence numbers. So the number of events applied so far is the
 * sequence number of the last row. Changed in place, by one thread at a time.
 */
public final class BinlogState {
    private final PersistentState durable;
    private final History history;
    private long sequenceNumber;

    public BinlogState() {
        this(new PersistentState(), new History(), 0);
    }

    BinlogState(PersistentState durable, History history, long sequenceNumber) {
        this.durable = durable;
        this.history = history;
        this.sequenceNumber = sequenceNumber;
    }

    public PersistentState durable() {
        return durable;
    }

    public History history() {
        return history;
    }

    public long sequenceNumber() {
        return sequenceNumber;
    }

    public BinlogState evolve(BinlogEvent event) {
        boolean isTrusted = durable.voteLost().isEmpty();
        durable.evolve(event);
        sequenceNumber++;
        if (event instanceof BinlogEvent.SnapshotInstalled installed) {
            history.install(installed, isTrusted, durable.log().lastIndex().isAfter(installed.index()));
        } else {
            history.evolve(event, sequenceNumber);
        }
        return this;
    }

    /**
     * The sequence number of the last row that can be purged once a checkpoint of this state is durable; 0 if no row
     * can.
     */
    public long purgeableTo() {
        return Math.min(history.firstRow(), sequenceNumber) - 1;
    }

    private LogIndex flushed() {
        return LogIndex.max(durable.checkpoint(), durable.log().base());
    }

    /**
     * The part of a history chunk that begins with the first entry which the store may not have flushed; empty if the
     * store has flushed all entries.
     */
    Optional<HistoryChunk> oldestUnflushed() {
        var log = durable.log();
        return history.chunkAfter(
                flushed().value(), log.lastIndex().value(), log.lastTerm().value());
    }

    /**
     * Shortens the log and the history of a state that was read from a checkpoint, so that they refer to no row with a
     * sequence number up to {@code row}. The first entry of {@link #oldestUnflushed} must be in a later row.
     */
    void discardRowsTo(long row) {
        var flushed = flushed();
        history.discardRowsTo(row, flushed.value());
        var keepFrom = new LogIndex(Math.min(flushed.value(), history.keptAfter())).next();
        durable.evolve(new BinlogEvent.CheckpointTaken(flushed, durable.log().termAt(flushed), keepFrom));
    }
}
