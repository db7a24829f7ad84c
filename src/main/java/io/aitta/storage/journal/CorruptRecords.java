package io.aitta.storage.journal;

import io.aitta.common.CorruptDataException;
import io.aitta.proto.record.v1.HistoryChunk;
import io.aitta.storage.journal.SegmentRecord.Kind;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The corrupt records that opening a {@link SegmentLog} has found, and whether the log can do without them. Most of a
 * log is garbage, or history that only watches, incremental backups and lagging replicas read. Losing that must not
 * stop a node, which may have the only copy of its data.
 *
 * <p>A row is expendable if two conditions hold: the binlog's checkpoint, which has the term, the vote and the
 * membership, is newer than the row, and the store has flushed the row's entries. The binlog is then purged up to this
 * row, as retention would do later. So readers of the lost history get the usual error for purged history.
 */
final class CorruptRecords {
    private static final Logger LOG = LoggerFactory.getLogger(CorruptRecords.class);

    /** @param key the key of the corrupt record. It can be trusted, because it has a checksum of its own */
    record CorruptRecord(SegmentRecord.Key key, long location, CorruptDataException evidence) {}

    private final List<CorruptRecord> found = new ArrayList<>();

    void add(CorruptRecord record) {
        found.add(record);
    }

    boolean isEmpty() {
        return found.isEmpty();
    }

    /** @throws CorruptDataException if any of the corrupt records is still live */
    void requireGarbage(SegmentIndex index) throws CorruptDataException {
        for (var record : found) {
            if (index.isLive(record.key(), record.location())) {
                throw record.evidence();
            }
        }
    }

    /**
     * The records to append so that all corrupt records become garbage. They must be appended atomically.
     *
     * @throws CorruptDataException if a corrupt record is live and not expendable
     */
    List<SegmentRecord> replacements(SegmentLog log) throws IOException {
        var replacements = new ArrayList<SegmentRecord>();
        var newestRows = new TreeMap<String, CorruptRecord>();
        for (var record : found) {
            var key = record.key();
            if (!log.index().isLive(key, record.location())) {
                LOG.warn(
                        "Ignoring a corrupt record that is no longer used: {}",
                        record.evidence().getMessage());
            } else if (key.kind() == Kind.DELETE_EVENTS) {
                LOG.warn(
                        "Writing a corrupt deletion record again: {}",
                        record.evidence().getMessage());
                replacements.add(SegmentRecord.deletion(key.kind(), key.persistenceId(), key.sequenceNumber()));
            } else if (key.kind() == Kind.EVENT) {
                newestRows.merge(
                        key.persistenceId(),
                        record,
                        (one, other) -> one.key().sequenceNumber() > other.key().sequenceNumber() ? one : other);
            } else {
                throw record.evidence();
            }
        }
        for (var row : newestRows.values()) {
            replacements.addAll(purgeTo(row, log));
        }
        newestRows.forEach((id, row) -> LOG.error(
                "Row {} of the binlog {} is corrupt ({}). The store has its data, so the history up to it is discarded:"
                        + " watches cannot resume from there, and the next backup may be a full one. Check the disk",
                row.key().sequenceNumber(),
                id,
                row.evidence().getMessage()));
        return replacements;
    }

    private static List<SegmentRecord> purgeTo(CorruptRecord corrupt, SegmentLog log) throws IOException {
        String id = corrupt.key().persistenceId();
        long row = corrupt.key().sequenceNumber();
        var checkpoint = log.newestSnapshot(id).orElseThrow(corrupt::evidence);
        var state = BinlogCodec.decodeState(checkpoint.payload());
        var unflushed = state.oldestUnflushed();
        if (row >= state.sequenceNumber() || unflushed.isPresent() && !beginsAfter(row, unflushed.get(), id, log)) {
            throw corrupt.evidence();
        }
        state.discardRowsTo(row);
        var shortened = new EventRow(
                checkpoint.sequenceNumber(),
                checkpoint.writer(),
                checkpoint.writtenAtMillis(),
                checkpoint.adapterManifest(),
                checkpoint.serializerId(),
                checkpoint.serializerManifest(),
                BinlogCodec.encode(state));
        return List.of(
                new SegmentRecord(Kind.SNAPSHOT, id, shortened), SegmentRecord.deletion(Kind.DELETE_EVENTS, id, row));
    }

    /** Whether the first entry of a history chunk is in a row after {@code corruptRow}. */
    private static boolean beginsAfter(long corruptRow, HistoryChunk chunk, String id, SegmentLog log)
            throws IOException {
        if (chunk.getFirstRow() > corruptRow) {
            return true;
        }
        for (long row = corruptRow + 1; row <= chunk.getLastRow(); row++) {
            for (var found : log.events(id, row, row, 0)) {
                var entries = History.entriesIn(found);
                if (!entries.isEmpty()) {
                    return entries.get(0).index().value() <= chunk.getFirstIndex();
                }
            }
        }
        return false;
    }
}
