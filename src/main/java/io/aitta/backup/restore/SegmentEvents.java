package io.aitta.backup.restore;

import io.aitta.backup.BackupException;
import io.aitta.backup.BackupFile;
import io.aitta.backup.BackupStorage;
import io.aitta.backup.ChunkReader;
import io.aitta.backup.Manifest.Segment;
import io.aitta.proto.v1.Event;
import java.io.IOException;
import java.util.Collections;
import java.util.Iterator;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/** Reads either the rows or the changes of a partition's file, across its segments. Not thread-safe. */
final class SegmentEvents implements EventReader {
    private final BackupStorage storage;
    private final BackupFile stored;
    private final Iterator<Segment> segments;
    private final LongConsumer progress;
    private Iterator<Event> events = Collections.emptyIterator();

    /** The segment that was opened last. {@link #next} sets it before it returns the first event. */
    @SuppressWarnings("NullAway.Init")
    private Segment segment;

    /** Null unless a segment is open. */
    private @Nullable ChunkReader reader;

    private long reportedBytes;

    /** @param progress receives the size of each record in the file */
    SegmentEvents(BackupStorage storage, BackupFile stored, boolean changes, LongConsumer progress) {
        this.storage = storage;
        this.stored = stored;
        this.segments = stored.file().segments().stream()
                .filter(one -> one.changes() == changes)
                .iterator();
        this.progress = progress;
    }

    @Override
    public @Nullable Event next() throws IOException {
        while (!events.hasNext()) {
            if (reader == null) {
                if (!segments.hasNext()) {
                    return null;
                }
                segment = segments.next();
                reader = ChunkReader.open(storage, stored, segment);
                reportedBytes = 0;
            }
            var record = reader.next();
            progress.accept(reader.position() - reportedBytes);
            reportedBytes = reader.position();
            if (record == null) {
                close();
            } else {
                events = record.iterator();
            }
        }
        return events.next();
    }

    @Override
    public BackupException.Corrupt corrupt(String problem) {
        return new BackupException.Corrupt("'" + storage.locate(stored.name(segment)) + "' " + problem);
    }

    @Override
    public void close() throws IOException {
        if (reader != null) {
            reader.close();
            reader = null;
        }
    }
}
