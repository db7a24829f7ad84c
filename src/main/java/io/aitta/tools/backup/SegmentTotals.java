package io.aitta.tools.backup;

import io.aitta.proto.v1.BackupBegin;
import io.aitta.proto.v1.BackupEnd;
import io.aitta.proto.v1.Event;
import java.util.List;

/** Counts and hashes the events of one segment, while it is written or read. Not thread-safe. */
final class SegmentTotals {
    private final BackupBegin begin;
    private long events;
    private long keysOrChanges;
    private long digest;

    SegmentTotals(BackupBegin begin) {
        this.begin = begin;
    }

    /**
     * Returns the number of changes among these events or, in a segment of rows, of keys. The rows that hold the elements of a
     * collection or the chunks of a large string do not count as keys.
     */
    long add(List<Event> more) {
        long counted = more.size();
        if (begin.getWhole()) {
            for (Event event : more) {
                digest += RowDigest.of(event);
                counted -= event.getKind() == Event.Kind.KIND_FIELDS_CHANGED ? 1 : 0;
            }
        }
        events += more.size();
        keysOrChanges += counted;
        return counted;
    }

    long events() {
        return events;
    }

    ChunkReader.Summary summary(int number, long fileBytes, long checksum, BackupEnd end) {
        var segment = new Manifest.Segment(
                number,
                !begin.getWhole(),
                keysOrChanges,
                fileBytes,
                Long.toHexString(checksum),
                begin.getWhole() ? Long.toHexString(digest) : "");
        return new ChunkReader.Summary(segment, begin, end);
    }
}
