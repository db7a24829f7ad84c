package io.aitta.tools.backup.restore;

import static java.util.Objects.requireNonNull;

import io.aitta.common.KeyHash;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.ValueType;
import io.aitta.tools.backup.BackupException;
import io.aitta.tools.backup.BackupFile;
import io.aitta.tools.backup.BackupStorage;
import io.aitta.tools.backup.Manifest.Segment;
import java.io.Closeable;
import java.io.IOException;
import java.util.List;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Reads consecutive buckets of a full backup's file. The file has two sections, each in the order of the store: the separate rows
 * of collections, and then the keys. The rows of a packed collection directly precede its key. This class has a cursor in each
 * section, whose first segment it finds by binary search. So it reads at most four segments more than the buckets take.
 * Not thread-safe.
 */
final class BucketReader implements Closeable {
    @FunctionalInterface
    interface Receiver {
        void accept(Event event) throws IOException;
    }

    /** A position in the file is the start of a section plus a bucket. */
    private static final int ELEMENTS = 0;

    private static final int KEYS = KeyHash.BUCKETS;
    private static final int END = 2 * KeyHash.BUCKETS;

    private final BackupStorage storage;
    private final BackupFile file;
    private final List<Segment> segments;
    private final LongConsumer progress;
    private final Cursor elements;
    private final Cursor keys;

    /** @param progress receives the size of each record, or 0 for a record that is skipped */
    BucketReader(BackupStorage storage, BackupFile file, int firstBucket, LongConsumer progress) throws IOException {
        this.storage = storage;
        this.file = file;
        this.segments = SegmentEvents.segmentsOf(file, false);
        this.progress = progress;
        this.elements = new Cursor(ELEMENTS + firstBucket);
        this.keys = new Cursor(KEYS + firstBucket);
    }

    /** Reads the FIELDS_CHANGED events of the next bucket's collections that are not packed. */
    void readElements(int bucket, Receiver receiver) throws IOException {
        elements.read(ELEMENTS + bucket, receiver);
    }

    /** Reads SET for each string of the next bucket, EXPIRY_CHANGED for each header, and FIELDS_CHANGED before a packed one. */
    void readKeys(int bucket, Receiver receiver) throws IOException {
        keys.read(KEYS + bucket, receiver);
    }

    /** Whether the next bucket has any events. */
    boolean hasEvents(int bucket) throws IOException {
        return elements.skipTo(ELEMENTS + bucket) || keys.skipTo(KEYS + bucket);
    }

    /** Compares the segments that were read only in part with the manifest. Until then, the events may be of another backup. */
    void verify() throws IOException {
        keys.events.verifyRest();
        if (segments.indexOf(elements.events.segment()) < keys.firstSegment) {
            elements.events.verifyRest();
        }
    }

    BackupException.Corrupt corrupt(String problem) {
        return keys.events.corrupt(problem);
    }

    private static int positionOf(@Nullable Event event) {
        if (event == null) {
            return END;
        }
        boolean isElement = event.getKind() == Event.Kind.KIND_FIELDS_CHANGED
                && event.getType() == ValueType.VALUE_TYPE_UNSPECIFIED;
        return (isElement ? ELEMENTS : KEYS) + KeyHash.bucketOf(event.getKey().toByteArray());
    }

    /** The index of the last segment that begins before a position; 0 if there is none. */
    private int segmentBefore(int position) throws IOException {
        int low = 0;
        int high = position == ELEMENTS ? 0 : segments.size() - 1;
        while (low < high) {
            int middle = (low + high + 1) >>> 1;
            try (var probe = eventsFrom(middle, bytes -> progress.accept(0))) {
                if (positionOf(probe.next()) < position) {
                    low = middle;
                } else {
                    high = middle - 1;
                }
            }
        }
        return low;
    }

    private SegmentEvents eventsFrom(int segment, LongConsumer bytesRead) {
        return new SegmentEvents(storage, file, segments.subList(segment, segments.size()), bytesRead);
    }

    @Override
    public void close() throws IOException {
        try {
            elements.events.close();
        } finally {
            keys.events.close();
        }
    }

    private final class Cursor {
        private final int firstSegment;
        private final SegmentEvents events;

        /** The next event; null before the first read, and at the end. */
        private @Nullable Event next;

        private int position = -1;

        Cursor(int start) throws IOException {
            firstSegment = segmentBefore(start);
            events = eventsFrom(firstSegment, bytes -> progress.accept(position < start ? 0 : bytes));
        }

        /** Returns whether the next event has this position. */
        boolean skipTo(int wanted) throws IOException {
            while (position < wanted) {
                advance();
            }
            return position == wanted;
        }

        void read(int wanted, Receiver receiver) throws IOException {
            while (skipTo(wanted)) {
                receiver.accept(requireNonNull(next));
                advance();
            }
        }

        private void advance() throws IOException {
            int previous = position;
            next = events.next();
            position = positionOf(next);
            if (position < previous) {
                throw events.corrupt("has rows that are out of order");
            }
        }
    }
}
