package io.aitta.tools.backup.restore;

import com.google.common.collect.Iterators;
import io.aitta.proto.v1.Event;
import io.aitta.tools.backup.BackupException;
import io.aitta.tools.backup.BackupFile;
import io.aitta.tools.backup.BackupStorage;
import io.aitta.tools.backup.ChunkReader;
import io.aitta.tools.backup.Manifest.Segment;
import java.io.IOException;
import java.util.Collections;
import java.util.Iterator;
import java.util.List;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/** Reads either the rows or the changes of a partition's file, across its segments, and verifies each at its end. Not thread-safe. */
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
        this(storage, stored, segmentsOf(stored, changes), progress);
    }

    SegmentEvents(BackupStorage storage, BackupFile stored, List<Segment> segments, LongConsumer progress) {
        this.storage = storage;
        this.stored = stored;
        this.segments = segments.iterator();
        this.progress = progress;
    }

    static List<Segment> segmentsOf(BackupFile stored, boolean changes) {
        return stored.file().segments().stream()
                .filter(one -> one.changes() == changes)
                .toList();
    }

    /** The segment of the last event; the last segment after the end. */
    Segment segment() {
        return segment;
    }

    /** Verifies the open segment, if there is one, and closes it. */
    void verifyRest() throws IOException {
        if (reader != null) {
            reader.verifyRest(segment);
            close();
        }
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
                verifyRest();
            } else {
                long untilMillis = stored.originOf(segment).untilMillis();
                events = Iterators.filter(record.iterator(), event -> event.getTimestampMillis() <= untilMillis);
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
