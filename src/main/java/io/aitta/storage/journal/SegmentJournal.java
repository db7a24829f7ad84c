package io.aitta.storage.journal;

import io.aitta.platform.metrics.JournalMetrics;
import io.aitta.storage.journal.SegmentRecord.Kind;
import io.aitta.storage.rocksdb.Corruption;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.apache.pekko.persistence.SnapshotSelectionCriteria;

/**
 * Stores binlogs in a {@link SegmentLog}, translating requests from {@link SegmentJournalPlugin},
 * {@link SegmentSnapshotPlugin} and {@link Binlogs} into records. Changes to a binlog are applied in call order.
 * Thread-safe.
 */
final class SegmentJournal implements JournalEngine {
    private static final Binlogs.Plugins PLUGINS = new Binlogs.Plugins("segment-journal", "segment-snapshot-store");

    private final SegmentLog log;
    private final SegmentIndex index;
    private final SegmentWriter writer;

    /** @throws JournalException if the log cannot be opened */
    SegmentJournal(Segment.Disk disk, JournalSettings settings, JournalMetrics metrics, Corruption corruption) {
        log = SegmentLog.open(disk, settings.directory(), settings.segmentBytes());
        index = log.index();
        writer = new SegmentWriter(log, settings, metrics, corruption);
    }

    /** Writes events atomically. Fails unless their sequence numbers are higher than all earlier ones. */
    CompletableFuture<Void> append(String persistenceId, List<EventRow> events) {
        var records = new ArrayList<SegmentRecord>(events.size());
        events.forEach(event -> records.add(new SegmentRecord(Kind.EVENT, persistenceId, event)));
        return writer.submit(persistenceId, Frames.maxFrameBytes(records), frame -> {
            long highest = index.highest(persistenceId);
            for (var event : events) {
                if (event.sequenceNumber() <= highest) {
                    throw new JournalException("event " + event.sequenceNumber() + " of " + persistenceId
                            + " cannot be written: the binlog is at " + highest + " already");
                }
                highest = event.sequenceNumber();
            }
            frame.addAll(records);
            return null;
        });
    }

    /**
     * The highest sequence number ever written. Waits for pending writes, such as one from the actor's previous
     * incarnation. Fails while the journal is not writable, which keeps replicas from starting.
     */
    CompletableFuture<Long> highestSequenceNumber(String persistenceId) {
        return writer.submit(persistenceId, 0, frame -> index.highest(persistenceId));
    }

    CompletableFuture<Void> deleteEvents(String persistenceId, long toSequence) {
        return writer.submit(persistenceId, 0, frame -> {
            deleteEvents(persistenceId, Math.min(toSequence, index.highest(persistenceId)), frame);
            return null;
        });
    }

    private void deleteEvents(String persistenceId, long toSequence, List<SegmentRecord> frame) {
        if (toSequence > index.deletedTo(persistenceId)) {
            frame.add(SegmentRecord.deletion(Kind.DELETE_EVENTS, persistenceId, toSequence));
        }
    }

    /** Saves a snapshot. It replaces one with the same sequence number. */
    CompletableFuture<Void> saveSnapshot(String persistenceId, EventRow snapshot) {
        var record = new SegmentRecord(Kind.SNAPSHOT, persistenceId, snapshot);
        return writer.submit(persistenceId, record.maxBytes(), frame -> {
            frame.add(record);
            return null;
        });
    }

    CompletableFuture<Void> deleteSnapshots(String persistenceId, SnapshotSelectionCriteria criteria) {
        return writer.submit(persistenceId, 0, frame -> {
            deleteSnapshots(persistenceId, criteria, 0, frame);
            return null;
        });
    }

    private void deleteSnapshots(
            String persistenceId, SnapshotSelectionCriteria criteria, int newestKept, List<SegmentRecord> frame) {
        index.snapshots(persistenceId, criteria).stream()
                .skip(newestKept)
                .forEach(old ->
                        frame.add(SegmentRecord.deletion(Kind.DELETE_SNAPSHOT, persistenceId, old.sequenceNumber())));
    }

    @Override
    public CompletableFuture<Void> purge(String persistenceId, long toSequence) {
        return writer.submit(persistenceId, 0, frame -> {
            deleteSnapshots(persistenceId, SnapshotSelectionCriteria.latest(), 1, frame);
            deleteEvents(persistenceId, Math.min(toSequence, index.highest(persistenceId) - 1), frame);
            return null;
        });
    }

    @Override
    public CompletableFuture<Void> drop(String persistenceId) {
        return writer.submit(persistenceId, 0, frame -> {
            frame.add(SegmentRecord.deletion(Kind.DROP, persistenceId, 0));
            return null;
        });
    }

    @Override
    public Binlogs.Plugins plugins() {
        return PLUGINS;
    }

    @Override
    public SegmentLog reader() {
        return log;
    }

    SegmentWriter writer() {
        return writer;
    }

    @Override
    public long sizeBytes() {
        return log.fileBytes();
    }

    @Override
    public Status status() {
        return writer.status();
    }

    @Override
    public void close() {
        writer.close();
    }
}
