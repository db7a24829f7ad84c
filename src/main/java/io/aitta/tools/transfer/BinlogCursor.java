package io.aitta.tools.transfer;

import io.aitta.common.Fingerprint;
import io.aitta.common.Invariant;
import io.aitta.proto.v1.BackupBegin;
import io.aitta.proto.v1.BackupEnd;
import io.aitta.proto.v1.BackupEvents;
import io.aitta.proto.v1.BackupPosition;
import io.aitta.proto.v1.BackupRecord;
import io.aitta.proto.v1.ReadPartitionRequest;
import io.aitta.proto.v1.TurnNumber;
import java.io.IOException;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Supplier;

/**
 * A place in the binlog of a partition, from which a tool reads the changes that follow. The continuous backup and the
 * export to Redis both follow a table with cursors: {@link #request} asks for the changes, and {@link #read} decodes
 * the response and says where to continue. The caller stores the new position together with the changes.
 *
 * @param tableEpoch the topology epoch in which the table was created, which tells the table from a dropped one of the
 *     same name
 * @param position the last log entry that the caller has
 */
public record BinlogCursor(String table, long tableEpoch, int partition, Position position) {
    /**
     * A position in one history of a partition's binlog. The node rejects it in any other history: the term shows a
     * forced recovery, and the {@link Fingerprint} a disk that was put back.
     */
    public record Position(long index, long term, long fingerprint) {
        /** A position whose fingerprint is unknown. */
        public Position(long index, long term) {
            this(index, term, Fingerprint.UNKNOWN);
        }

        /** The position up to which a stream of rows or changes is complete. */
        public static Position of(BackupEnd end) {
            var head = end.getPosition();
            return end.hasLastIndex()
                    ? new Position(end.getLastIndex(), head.getTerm(), end.getLastFingerprint())
                    : new Position(head.getIndex(), head.getTerm(), head.getFingerprint());
        }

        /** Where the binlog of a child begins, if the changes that end at this position have its split. */
        public Position ofChild(long splitIndex) {
            return new Position(splitIndex, term);
        }
    }

    /** Receives changes in the order in which they happened, in parts that are not empty. */
    public interface Sink {
        void accept(BackupEvents changes) throws IOException;
    }

    public sealed interface Outcome {}

    /**
     * The sink has received all changes up to {@code end}, in whole log entries.
     *
     * @param splits the splits among the changes: for each child, the index after which its own binlog continues
     * @param headIndex the partition's newest log index at the time of the read
     * @param newestTurn the newest turn that had reached the partition at that time: see {@link Turns}
     * @param isLocked whether that turn held locks, so that its changes may follow although the partition is idle
     */
    public record Advanced(
            Position end, Map<Integer, Long> splits, long headIndex, TurnNumber newestTurn, boolean isLocked)
            implements Outcome {
        /** Whether a limit of the request has ended the read before the newest log entry. */
        public boolean isCutOff() {
            return end.index() < headIndex;
        }
    }

    /**
     * The binlog does not have the changes after the position.
     *
     * @param isFork whether the position is known to be of another history, rather than too old for the binlog
     */
    public record Lost(boolean isFork) implements Outcome {}

    /** The table was dropped and created again. */
    public record TableReplaced() implements Outcome {}

    /** A request for about {@code maxBytes} of changes, or for one log entry if that is larger. */
    public ReadPartitionRequest.Builder request(long maxBytes) {
        return ReadPartitionRequest.newBuilder()
                .setTable(table)
                .setPartition(partition)
                .setMaxBytes(maxBytes)
                .setAfter(BackupPosition.newBuilder()
                        .setTableEpoch(tableEpoch)
                        .setIndex(position.index())
                        .setTerm(position.term())
                        .setFingerprint(position.fingerprint()));
    }

    /**
     * Decodes the response to a {@link #request}. Unless the outcome is {@link Advanced}, the caller must discard what
     * the sink has received, and likewise after an exception.
     *
     * @param records returns the next record of the response, or throws
     */
    public Outcome read(Supplier<BackupRecord> records, Sink sink) throws IOException {
        BackupBegin begin = records.get().getBegin();
        if (begin.getTableEpoch() != tableEpoch) {
            return new TableReplaced();
        } else if (begin.getWhole()) {
            return new Lost(begin.getForked());
        }
        Invariant.check(
                begin.getAfterIndex() == position.index(),
                "the changes begin after index %d, but the cursor is at %d",
                begin.getAfterIndex(),
                position.index());
        // A change outside the two positions would be stored twice: with this read, and with the previous or the next
        // one.
        long reached = position.index();
        BackupRecord record = records.get();
        for (; !record.hasEnd(); record = records.get()) {
            for (var change : record.getEvents().getEventsList()) {
                long index = change.getIndex();
                Invariant.check(
                        index > position.index() && index >= reached,
                        "a change of entry %d follows entry %d",
                        index,
                        reached);
                reached = index;
            }
            if (record.getEvents().getEventsCount() > 0) {
                sink.accept(record.getEvents());
            }
        }
        BackupEnd end = record.getEnd();
        var next = Position.of(end);
        Invariant.check(next.index() >= reached, "the changes end at index %d, before %d", next.index(), reached);
        return new Advanced(
                next,
                new TreeMap<>(end.getSplitsMap()),
                end.getPosition().getIndex(),
                end.getNewestTurn(),
                end.getLocked());
    }
}
