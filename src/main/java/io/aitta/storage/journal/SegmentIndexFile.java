package io.aitta.storage.journal;

import static java.nio.file.StandardOpenOption.CREATE_NEW;
import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.WRITE;

import com.google.common.io.ByteStreams;
import io.aitta.common.CorruptDataException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * The part of the {@link SegmentIndex} for one old segment, in a file beside that segment. With this file, the events of the
 * segment take no heap, and opening the log reads only the file's summary and not the segment.
 *
 * <pre>
 *   file     checksum (4)  version (4)  offset of the locations (4)  summary  location (8) of each event...
 *   summary  segment header  length of the segment (4)  count (4)  record...  count (4)  run...
 *   record   persistence id  kind (1)  sequence number (8)  time (8)  location (8)
 *   run      persistence id  first sequence number (8)  events (4)  bytes (4)
 * </pre>
 *
 * The checksum is the CRC-32C of everything up to the locations, and is written after the rest is durable. A corrupt
 * location is detected by the checksum of the record that it points to.
 *
 * <p>The file is only a cache: if it is missing or invalid, opening the log scans the segment.
 */
final class SegmentIndexFile {
    private static final int VERSION = 1;
    private static final int HEADER_BYTES = 12;

    /** A record that is not an event: a checkpoint or a deletion. */
    record OtherRecord(SegmentRecord.Key key, long location) {}

    /** Consecutive events of a binlog. The file has their locations in the order of the runs. */
    record EventRun(String persistenceId, long first, int count, int bytes) {}

    /**
     * @param records all records of the segment except its events, in order
     * @param runs the events that were live when the file was written, so none of {@code records} deletes them
     */
    record Contents(List<OtherRecord> records, List<EventRun> runs) {}

    /** @param length the end of the segment's last frame */
    record Summary(SegmentIndexFile file, byte[] segmentHeader, int length, Contents contents) {}

    private final Segment.Disk disk;
    private final Path path;
    private final int locationsOffset;

    private SegmentIndexFile(Segment.Disk disk, Path path, int locationsOffset) {
        this.disk = disk;
        this.path = path;
        this.locationsOffset = locationsOffset;
    }

    /** Writes the file, replacing any earlier one. A crash leaves it complete, invalid or missing. */
    static SegmentIndexFile write(Segment.Disk disk, Path path, Segment segment, Contents contents, long[] locations)
            throws IOException {
        byte[] summary = encode(segment, contents);
        int offset = HEADER_BYTES + summary.length;
        var bytes = ByteBuffer.allocate(offset + locations.length * Long.BYTES);
        bytes.putInt(0).putInt(VERSION).putInt(offset).put(summary);
        bytes.asLongBuffer().put(locations);
        Files.deleteIfExists(path);
        try (var file = disk.open(path, CREATE_NEW, WRITE)) {
            Segment.write(file, bytes.clear(), 0);
            file.force(false);
            Segment.write(file, ByteBuffer.allocate(Integer.BYTES).putInt(0, Segment.crc(bytes, 0, offset)), 0);
        }
        return new SegmentIndexFile(disk, path, offset);
    }

    private static byte[] encode(Segment segment, Contents contents) {
        var out = ByteStreams.newDataOutput();
        out.write(segment.header());
        out.writeInt(segment.length());
        out.writeInt(contents.records().size());
        for (var record : contents.records()) {
            out.writeUTF(record.key().persistenceId());
            out.writeByte(record.key().kind().ordinal());
            out.writeLong(record.key().sequenceNumber());
            out.writeLong(record.key().writtenAtMillis());
            out.writeLong(record.location());
        }
        out.writeInt(contents.runs().size());
        for (var run : contents.runs()) {
            out.writeUTF(run.persistenceId());
            out.writeLong(run.first());
            out.writeInt(run.count());
            out.writeInt(run.bytes());
        }
        return out.toByteArray();
    }

    /** Reads the summary; empty if the file is missing, invalid, truncated or of another version. */
    static Optional<Summary> read(Segment.Disk disk, Path path) throws IOException {
        if (!Files.exists(path)) {
            return Optional.empty();
        }
        try (var file = disk.open(path, READ)) {
            long size = file.size();
            if (size < HEADER_BYTES) {
                return Optional.empty();
            }
            var header = ByteBuffer.allocate(HEADER_BYTES);
            Segment.read(file, path, header, 0);
            int offset = header.getInt(8);
            if (header.getInt(4) != VERSION || offset < HEADER_BYTES || offset > size) {
                return Optional.empty();
            }
            var bytes = ByteBuffer.allocate(offset);
            Segment.read(file, path, bytes, 0);
            if (bytes.getInt(0) != Segment.crc(bytes, 0, offset)) {
                return Optional.empty();
            }
            var summary = decode(new SegmentIndexFile(disk, path, offset), bytes.array());
            long events = summary.contents().runs().stream()
                    .mapToLong(EventRun::count)
                    .sum();
            return size == offset + events * Long.BYTES ? Optional.of(summary) : Optional.empty();
        }
    }

    private static Summary decode(SegmentIndexFile file, byte[] bytes) {
        var in = ByteStreams.newDataInput(bytes, HEADER_BYTES);
        var segmentHeader = new byte[Segment.HEADER_BYTES];
        in.readFully(segmentHeader);
        int length = in.readInt();
        var kinds = SegmentRecord.Kind.values();
        var records = new ArrayList<OtherRecord>();
        for (int left = in.readInt(); left > 0; left--) {
            String id = in.readUTF();
            var key = new SegmentRecord.Key(kinds[in.readByte()], id, in.readLong(), in.readLong());
            records.add(new OtherRecord(key, in.readLong()));
        }
        var runs = new ArrayList<EventRun>();
        for (int left = in.readInt(); left > 0; left--) {
            runs.add(new EventRun(in.readUTF(), in.readLong(), in.readInt(), in.readInt()));
        }
        return new Summary(file, segmentHeader, length, new Contents(records, runs));
    }

    /**
     * The locations of the events of some slices of this file's segment, in the order of the slices. Thread-safe.
     *
     * @throws CorruptDataException if a location is outside the segment
     */
    long[] locations(Segment segment, List<SegmentIndex.Slice> slices) throws IOException {
        var found = new long[slices.stream().mapToInt(SegmentIndex.Slice::count).sum()];
        try (var file = disk.open(path, READ)) {
            int at = 0;
            for (var slice : slices) {
                var bytes = ByteBuffer.allocate(slice.count() * Long.BYTES);
                Segment.read(file, path, bytes, locationsOffset + slice.position() * Long.BYTES);
                bytes.flip().asLongBuffer().get(found, at, slice.count());
                at += slice.count();
            }
        }
        for (long location : found) {
            if (Location.slot(location) != Location.slotOf(segment.number)
                    || Location.offset(location) >= segment.length()) {
                throw new CorruptDataException(path + " has a location outside its segment");
            }
        }
        return found;
    }

    /**
     * Invalidates the file's header, so that the next start scans the segment. This process can still read the
     * locations.
     */
    void invalidate() throws IOException {
        try (var file = disk.open(path, WRITE)) {
            Segment.write(file, ByteBuffer.allocate(HEADER_BYTES), 0);
            file.force(false);
        }
    }
}
