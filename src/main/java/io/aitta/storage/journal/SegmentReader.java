package io.aitta.storage.journal;

import static java.util.Objects.requireNonNull;

import io.aitta.common.CorruptDataException;
import io.aitta.common.Invariant;
import java.io.IOException;
import java.nio.channels.ClosedChannelException;
import java.nio.file.NoSuchFileException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.stream.LongStream;
import org.apache.pekko.persistence.SnapshotSelectionCriteria;

/**
 * Reads the live records of a {@link SegmentSet}, while the writer may move and delete them. Any thread may read, but must
 * not be interrupted meanwhile, because that closes the file.
 */
final class SegmentReader {
    /** Records at most this far apart are read with one system call. */
    private static final int MAX_GAP_BYTES = 8 << 10;

    private static final int MAX_READ_BYTES = 1 << 20;

    private final SegmentSet segments;
    private final SegmentIndex index;

    SegmentReader(SegmentSet segments) {
        this.segments = segments;
        this.index = segments.index;
    }

    /** See {@link Binlogs#read}. */
    List<EventRow> events(String persistenceId, long from, long to, long maxBytes) throws IOException {
        var rows = new ArrayList<EventRow>();
        long left = maxBytes;
        for (long next = from; ; ) {
            var slice = index.events(persistenceId, next, to, left).orElse(null);
            // Also stop if the next rows were purged during the read: continuing after them would leave a gap in the
            // result.
            if (slice == null || !rows.isEmpty() && (left <= 0 || next <= index.deletedTo(persistenceId))) {
                return rows;
            }
            try {
                long[] locations = locationsOf(slice.slot(), List.of(slice));
                int fitting = 0;
                long bytes = 0;
                while (fitting < locations.length
                        && (bytes + Location.length(locations[fitting]) <= left || rows.isEmpty() && fitting == 0)) {
                    bytes += Location.length(locations[fitting++]);
                }
                rows.addAll(readEvents(persistenceId, slice, Arrays.copyOf(locations, fitting)));
                left = fitting < locations.length ? 0 : left - bytes;
                next = slice.first() + fitting;
            } catch (ClosedChannelException | NoSuchFileException e) {
                requireDeleted(slice.slot(), e);
                Invariant.check(
                        index.events(persistenceId, next, to, 0)
                                .filter(now -> now.slot() == slice.slot())
                                .isEmpty(),
                        "the index has an event in a deleted segment");
            }
        }
    }

    private List<EventRow> readEvents(String persistenceId, SegmentIndex.Slice slice, long[] locations)
            throws IOException {
        var records = new ArrayList<SegmentRecord>(locations.length);
        while (records.size() < locations.length) {
            readSome(locations, records.size(), records);
        }
        for (int i = 0; i < records.size(); i++) {
            var key = records.get(i).key();
            if (key.sequenceNumber() != slice.first() + i
                    || !key.persistenceId().equals(persistenceId)) {
                var segment = existing(slice.slot());
                throw scanAtNextStart(
                        segment,
                        new CorruptDataException(
                                segments.directory.indexPathOf(segment.number) + " has a wrong location"));
            }
        }
        return records.stream().map(SegmentRecord::row).toList();
    }

    Optional<EventRow> snapshot(String persistenceId, SnapshotSelectionCriteria criteria) throws IOException {
        while (true) {
            var snapshots = index.snapshots(persistenceId, criteria);
            if (snapshots.isEmpty()) {
                return Optional.empty();
            }
            long location = snapshots.get(0).location();
            try {
                var records = new ArrayList<SegmentRecord>();
                readSome(new long[] {location}, 0, records);
                return Optional.of(records.get(0).row());
            } catch (ClosedChannelException | NoSuchFileException e) {
                requireDeleted(Location.slot(location), e);
                Invariant.check(
                        !index.snapshots(persistenceId, criteria).contains(snapshots.get(0)),
                        "the index has a checkpoint in a deleted segment");
            }
        }
    }

    /**
     * Rethrows a read failure unless its segment was deleted since the lookup. In that case the index has the new
     * locations of the segment's live records, and the caller retries.
     */
    private void requireDeleted(int slot, IOException failure) throws IOException {
        if (segments.inSlot(slot) != null) {
            throw failure;
        }
    }

    /** The locations of a segment's live records, in ascending order. Only for the thread that writes. */
    long[] liveIn(Segment segment) throws IOException {
        int slot = Location.slotOf(segment.number);
        return LongStream.concat(LongStream.of(locationsOf(slot, index.eventsIn(slot))), index.othersIn(slot))
                .sorted()
                .toArray();
    }

    /**
     * @param slices all in the segment with this slot, and from one lookup in the index, so that either all or none of
     *     them have their locations in the heap
     */
    private long[] locationsOf(int slot, List<SegmentIndex.Slice> slices) throws IOException {
        if (slices.isEmpty() || slices.get(0).locations() != null) {
            return slices.stream()
                    .flatMapToLong(slice -> LongStream.of(slice.locations()))
                    .toArray();
        }
        var segment = existing(slot);
        try {
            return requireNonNull(segment.indexFile()).locations(segment, slices);
        } catch (CorruptDataException e) {
            throw scanAtNextStart(segment, e);
        }
    }

    /** Adds the record at {@code locations[from]} to a list, and those that follow it closely in the same file. */
    void readSome(long[] locations, int from, List<SegmentRecord> records) throws IOException {
        var segment = existing(Location.slot(locations[from]));
        int to = from + 1;
        while (to < locations.length
                && isCloseAfter(locations[to - 1], locations[to])
                && Location.end(locations[to]) - Location.offset(locations[from]) <= MAX_READ_BYTES) {
            to++;
        }
        try {
            segment.read(locations, from, to, records);
        } catch (CorruptDataException e) {
            throw scanAtNextStart(segment, e);
        }
    }

    private Segment existing(int slot) throws ClosedChannelException {
        var segment = segments.inSlot(slot);
        if (segment == null) {
            throw new ClosedChannelException();
        }
        return segment;
    }

    /**
     * Invalidates the segment's index file, so that the next start scans the segment, and returns {@code evidence} for
     * the caller to throw. Only a scan finds the {@link CorruptRecords} of a segment, and can discard the expendable
     * ones.
     */
    private static CorruptDataException scanAtNextStart(Segment segment, CorruptDataException evidence) {
        try {
            if (segment.indexFile() != null) {
                segment.indexFile().invalidate();
            }
        } catch (IOException also) {
            evidence.addSuppressed(also);
        }
        return evidence;
    }

    private static boolean isCloseAfter(long location, long next) {
        int gap = Location.offset(next) - Location.end(location);
        return Location.slot(next) == Location.slot(location)
                && Location.offset(next) > Location.offset(location)
                && gap <= MAX_GAP_BYTES;
    }
}
