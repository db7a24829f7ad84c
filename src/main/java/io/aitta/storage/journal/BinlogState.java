package io.aitta.storage.journal;

import io.aitta.common.Invariant;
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

    /** Invariant: has all entries of the Raft log. */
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

    /**
     * Checks a new event before it is applied and written. A checkpoint follows each of these events, and then rows are
     * purged, so a wrong event would lose entries for good.
     *
     * @param applied the log index of the store
     * @throws Invariant.Broken if the event would let go of entries that are still needed
     */
    public void checkNext(BinlogEvent event, long applied) {
        switch (event) {
            case BinlogEvent.CheckpointTaken taken -> {
                long index = taken.index().value();
                long keepFrom = taken.keepFrom().value();
                Invariant.check(index <= applied, "a checkpoint at entry %d, but the store is at %d", index, applied);
                Invariant.check(
                        keepFrom <= index + 1, "a checkpoint at entry %d keeps the log from %d", index, keepFrom);
            }
            case BinlogEvent.SnapshotInstalled installed -> {
                long index = installed.index().value();
                Invariant.check(index == applied, "a snapshot of entry %d, but the store is at %d", index, applied);
            }
            case BinlogEvent.HistoryTrimmed trimmed -> {
                long to = trimmed.to().value();
                long base = durable.log().base().value();
                Invariant.check(
                        to <= base, "the history is trimmed to entry %d, but the log begins after %d", to, base);
            }
            case BinlogEvent.WithEntries _,
                    BinlogEvent.BallotCast _,
                    BinlogEvent.VoteLost _,
                    BinlogEvent.Bootstrapped _ -> {}
        }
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
