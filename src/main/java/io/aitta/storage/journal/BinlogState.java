package io.aitta.storage.journal;

import io.aitta.raft.BinlogEvent;
import io.aitta.raft.Entry;
import io.aitta.raft.LogIndex;
import io.aitta.raft.PersistentState;
import java.util.ArrayList;
import java.util.List;

/**
 * A replica's durable state, and the journal rows that contain its log entries. Every event is one row, so the number
 * of events is the sequence number. Changed in place, by one thread at a time.
 */
public final class BinlogState {
    private final PersistentState durable;
    private final RowIndex rows;
    private final History history;
    private long sequenceNumber;

    /** Where {@link RowIndex#thinOut} continues. It omits restored entries, of which the log knows only the average size. */
    private LogIndex thinnedTo;

    public BinlogState() {
        this(new PersistentState(), new RowIndex(), new History(), 0);
    }

    BinlogState(PersistentState durable, RowIndex rows, History history, long sequenceNumber) {
        this.durable = durable;
        this.rows = rows;
        this.history = history;
        this.sequenceNumber = sequenceNumber;
        this.thinnedTo = durable.log().lastIndex();
    }

    public PersistentState durable() {
        return durable;
    }

    RowIndex rows() {
        return rows;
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
        history.evolve(event, sequenceNumber, isTrusted);
        if (event instanceof BinlogEvent.Appended appended) {
            rows.add(appended.entries().get(0).index(), sequenceNumber);
        } else if (event instanceof BinlogEvent.SnapshotInstalled
                && durable.log().runs().isEmpty()) {
            rows.clear();
            thinnedTo = durable.log().base();
        } else if (event instanceof BinlogEvent.CheckpointTaken) {
            var log = durable.log();
            thinnedTo = rows.thinOut(log, thinnedTo, LogIndex.min(durable.checkpoint(), log.lastIndex()));
        }
        rows.trimTo(durable.log().base());
        return this;
    }

    /** The journal row at which to start reading to get this entry and the later ones. */
    public long rowOf(LogIndex index) {
        return rows.rowOf(index);
    }

    /** The last row that can be removed once a checkpoint contains this state; 0: none. */
    public long purgeableTo() {
        long first = rows.rowOf(durable.log().base().next());
        return Math.min(history.firstRow(), first == 0 ? sequenceNumber : Math.min(first, sequenceNumber)) - 1;
    }

    /**
     * Shortens the log and the history of a checkpoint, so that they refer to no row up to this one.
     *
     * @return false if that is impossible, because this checkpoint or the store lacks what these rows have
     */
    boolean discardRowsTo(long row) {
        var log = durable.log();
        var flushed = LogIndex.max(durable.checkpoint(), log.base());
        if (row >= sequenceNumber || log.lastIndex().isAfter(flushed) && rows.rowOf(flushed.next()) <= row) {
            return false;
        }
        durable.evolve(new BinlogEvent.CheckpointTaken(flushed, log.termAt(flushed), flushed.next()));
        rows.trimTo(log.base());
        history.discardRowsTo(row);
        return true;
    }

    /**
     * The log entries in a range of journal rows. Later rows replace earlier ones, and truncated entries are omitted.
     *
     * @return consecutive entries from {@code from} to {@code to} at most; empty if {@code from} is not among them
     */
    public List<Entry> entriesOf(List<EventRow> rows, LogIndex from, LogIndex to) {
        var log = durable.log();
        var found = new ArrayList<Entry>();
        for (var row : rows) {
            if (BinlogCodec.decodeEvent(row.payload()) instanceof BinlogEvent.Appended appended) {
                for (var entry : appended.entries()) {
                    boolean inLog = log.covers(entry.index())
                            && log.termAt(entry.index()).equals(entry.term());
                    boolean next = entry.index().equals(from.plus(found.size()));
                    if (inLog && next && !entry.index().isAfter(to)) {
                        found.add(entry);
                    }
                }
            }
        }
        return found;
    }
}
