package io.aitta.storage.journal;

import java.util.Optional;
import org.apache.pekko.persistence.SelectedSnapshot;
import org.apache.pekko.persistence.SnapshotMetadata;
import org.apache.pekko.persistence.SnapshotSelectionCriteria;
import org.apache.pekko.persistence.snapshot.japi.SnapshotStore;
import org.apache.pekko.serialization.SerializationExtension;
import scala.concurrent.Future;

/**
 * The snapshot store plugin {@code segment-snapshot-store}. Snapshots share the files and the group commits of
 * {@link SegmentJournalPlugin}, and have the size limit of events. Saving a snapshot with metadata fails, because the
 * segment files cannot store the metadata.
 */
public final class SegmentSnapshotPlugin extends SnapshotStore {
    private final Journal journal = Journal.of(context().system());
    private final SegmentJournal segments = journal.segments();
    private final Codec codec = new Codec(SerializationExtension.get(context().system()));

    @Override
    public Future<Optional<SelectedSnapshot>> doLoadAsync(String persistenceId, SnapshotSelectionCriteria criteria) {
        var found = journal.readers().submit(() -> segments.reader().records().snapshot(persistenceId, criteria));
        return Futures.toScala(
                found,
                snapshot -> snapshot.map(row -> SelectedSnapshot.create(
                        new SnapshotMetadata(persistenceId, row.sequenceNumber(), row.writtenAtMillis()),
                        codec.decode(row))));
    }

    @Override
    public Future<Void> doSaveAsync(SnapshotMetadata metadata, Object snapshot) {
        // Pekko's circuit breaker turns an exception of this method into a failed future.
        if (metadata.metadata().isDefined()) {
            throw new JournalException("snapshot " + metadata.sequenceNr() + " of " + metadata.persistenceId()
                    + " has metadata, which this journal does not keep");
        }
        var row = codec.encode(metadata.sequenceNr(), "", metadata.timestamp(), "", snapshot);
        return Futures.toScala(segments.saveSnapshot(metadata.persistenceId(), row));
    }

    @Override
    public Future<Void> doDeleteAsync(SnapshotMetadata metadata) {
        long number = metadata.sequenceNr();
        return doDeleteAsync(
                metadata.persistenceId(), SnapshotSelectionCriteria.create(number, Long.MAX_VALUE, number, 0));
    }

    @Override
    public Future<Void> doDeleteAsync(String persistenceId, SnapshotSelectionCriteria criteria) {
        return Futures.toScala(segments.deleteSnapshots(persistenceId, criteria));
    }
}
