package io.aitta.tools.inspect;

import io.aitta.common.Exceptions;
import io.aitta.common.PartitionId;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.Effects;
import io.aitta.raft.BinlogEvent;
import io.aitta.raft.Command;
import io.aitta.raft.Entry;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Term;
import io.aitta.storage.journal.BinlogCodec;
import io.aitta.storage.journal.BinlogState;
import io.aitta.storage.journal.EventRow;
import io.aitta.storage.journal.JournalException;
import io.aitta.storage.journal.JournalFormatException;
import io.aitta.storage.journal.OfflineBinlog;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.BiConsumer;

/**
 * Checks the binlog of one replica. From the newest checkpoint on, every row must have the right checksum and follow
 * from the rows before it. The log must also agree with what the store has applied. Older rows, which are kept for
 * watches and for replicas that lag behind, are only decoded.
 */
final class BinlogInspection {
    /** The id of Pekko's byte array serializer, which is used for all rows. */
    private static final int BYTE_ARRAYS = 4;

    private static final int MAX_PROBLEMS = 100;

    private final OfflineBinlog binlog;
    private final OfflineBinlog.Replica replica;
    private final String partition;
    private final BiConsumer<EventRow, BinlogEvent> observer;
    private final List<Defect> problems = new ArrayList<>();

    private BinlogState state = new BinlogState();
    /**
     * Whether {@link #state} still tracks the rows. Cleared when a required row is missing or corrupt; from then on,
     * the state is no longer updated.
     */
    private boolean isStateTracked = true;

    private long rows;
    private long bytes;
    private long firstRow;
    private long lastRow;

    private BinlogInspection(
            OfflineBinlog binlog, OfflineBinlog.Replica replica, BiConsumer<EventRow, BinlogEvent> observer) {
        this.binlog = binlog;
        this.replica = replica;
        this.partition = partition(replica);
        this.observer = observer;
    }

    /** The name of the partition, such as {@code users@3/0}. */
    static String partition(OfflineBinlog.Replica replica) {
        return partitionId(replica).map(PartitionId::toString).orElseGet(() -> encodedPartition(replica));
    }

    private static String encodedPartition(OfflineBinlog.Replica replica) {
        String id = replica.persistenceId();
        return id.substring(id.indexOf('|') + 1);
    }

    /** The partition of a binlog; empty if the binlog does not belong to a partition. */
    static Optional<PartitionId> partitionId(OfflineBinlog.Replica replica) {
        try {
            return Optional.of(PartitionId.parse(encodedPartition(replica)));
        } catch (IllegalArgumentException e) {
            return Optional.empty();
        }
    }

    /**
     * Checks a binlog. It never fails: whatever cannot be read is reported as a problem.
     *
     * @param applyState the store's apply state for the replica, which names the last applied entry; empty if it is not
     *     known
     * @param observer receives every row that can be decoded, in order
     */
    static BinlogReport of(
            OfflineBinlog binlog,
            OfflineBinlog.Replica replica,
            Optional<ApplyStateRecord> applyState,
            BiConsumer<EventRow, BinlogEvent> observer) {
        return new BinlogInspection(binlog, replica, observer).run(applyState);
    }

    private BinlogReport run(Optional<ApplyStateRecord> applyState) {
        long checkpointRow = 0;
        try {
            checkpointRow = begin();
            readRows(checkpointRow);
        } catch (JournalException corrupt) {
            isStateTracked = false;
            problem(lastRow, Exceptions.messageOf(corrupt));
        }
        var log = state.durable().log();
        if (isStateTracked) {
            applyState.ifPresent(this::compare);
        }
        return new BinlogReport(
                replica.persistenceId(),
                partition,
                rows,
                bytes,
                firstRow,
                lastRow,
                checkpointRow,
                log.base().value(),
                log.lastIndex().value(),
                state.durable().term().value(),
                state.durable().checkpoint().value(),
                applyState.map(ApplyStateRecord::getAppliedIndex).orElse(-1L),
                List.copyOf(problems));
    }

    /**
     * Records a defect, unless too many have been recorded.
     *
     * @param row the sequence number of the affected row; 0 if the problem does not concern a single row
     */
    private void problem(long row, String what) {
        if (problems.size() < MAX_PROBLEMS) {
            problems.add(new Defect(partition, row == 0 ? "binlog" : "row " + row, what));
        }
    }

    // ---- rows ---------------------------------------------------------------------------------------------------

    /** Loads the state from the newest checkpoint, and returns the checkpoint's row; 0 if there is no checkpoint. */
    private long begin() {
        var checkpoint = binlog.checkpoint(replica);
        if (checkpoint.isEmpty()) {
            return 0;
        }
        long row = checkpoint.get().sequenceNumber();
        try {
            state = BinlogCodec.decodeState(payload(checkpoint.get()));
            if (state.sequenceNumber() != row) {
                problem(row, "the checkpoint names row " + state.sequenceNumber() + " instead of this one");
            }
        } catch (JournalFormatException | IllegalArgumentException | IllegalStateException corrupt) {
            isStateTracked = false;
            problem(row, "the checkpoint: " + corrupt.getMessage());
        }
        return row;
    }

    private static byte[] payload(EventRow row) {
        if (row.serializerId() != BYTE_ARRAYS) {
            throw new JournalFormatException(
                    "it was written by serializer " + row.serializerId() + ", which Aitta does not use");
        }
        return row.payload();
    }

    private void readRows(long checkpointRow) {
        long next = 0;
        List<EventRow> some = binlog.rows(replica, next);
        while (!some.isEmpty()) {
            for (EventRow row : some) {
                count(row, checkpointRow);
                read(row, checkpointRow);
                next = row.sequenceNumber() + 1;
            }
            some = binlog.rows(replica, next);
        }
        if (lastRow < checkpointRow) {
            problem(lastRow, "the last row is " + lastRow + ", but there was a row " + checkpointRow);
        }
    }

    private void count(EventRow row, long checkpointRow) {
        long number = row.sequenceNumber();
        long expected = 1 + (rows == 0 ? checkpointRow : lastRow);
        if (number > expected) {
            isStateTracked &= number <= checkpointRow;
            problem(number, "rows " + expected + " to " + (number - 1) + " before it are missing");
        }
        firstRow = rows == 0 ? number : firstRow;
        rows++;
        bytes += row.payload().length;
        lastRow = number;
    }

    private void read(EventRow row, long checkpointRow) {
        boolean isNew = row.sequenceNumber() > checkpointRow;
        try {
            var event = BinlogCodec.decodeEvent(payload(row));
            checkEntries(event);
            if (isNew && isStateTracked) {
                state.evolve(event);
            }
            observer.accept(row, event);
        } catch (JournalFormatException | IllegalArgumentException | IllegalStateException corrupt) {
            isStateTracked &= !isNew;
            problem(row.sequenceNumber(), Exceptions.messageOf(corrupt));
        }
    }

    private static void checkEntries(BinlogEvent event) {
        if (!(event instanceof BinlogEvent.WithEntries appended)) {
            return;
        }
        LogIndex before = null;
        for (Entry entry : appended.entries()) {
            if (before != null && !entry.index().equals(before.next())) {
                throw new JournalFormatException("entry " + entry.index() + " follows entry " + before);
            }
            before = entry.index();
            if (entry.command() instanceof Command.Data data) {
                effects(entry, data);
            }
        }
    }

    /** @throws JournalFormatException if the data of the entry cannot be decoded */
    static Effects effects(Entry entry, Command.Data data) {
        try {
            return EffectsCodec.decode(data.batch());
        } catch (IllegalArgumentException e) {
            throw new JournalFormatException("entry " + entry.index() + ": " + e.getMessage());
        }
    }

    // ---- the store ----------------------------------------------------------------------------------------------

    private void compare(ApplyStateRecord applyState) {
        var log = state.durable().log();
        var applied = new LogIndex(applyState.getAppliedIndex());
        if (applied.isAfter(log.lastIndex())) {
            problem(
                    0,
                    "the store has applied entry " + applied + ", and the log ends at " + log.lastIndex()
                            + ": its end is lost, or the node was killed while it received a snapshot");
        } else if (log.base().isAfter(applied)) {
            problem(0, "the store has applied entries up to " + applied + ", and the log begins after " + log.base());
        } else if (log.covers(applied) && !log.termAt(applied).equals(new Term(applyState.getAppliedTerm()))) {
            problem(
                    0,
                    "the store has applied entry " + applied + " of term " + applyState.getAppliedTerm()
                            + ", and the log has one of term " + log.termAt(applied) + " there");
        }
    }
}
