package io.aitta.storage.journal;

import static java.util.Objects.requireNonNull;

import com.google.common.io.Closer;
import io.aitta.common.Invariant;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The segments of a {@link SegmentLog}, with the index of their live records. One thread changes the set; any thread may
 * look up a segment.
 */
final class SegmentSet implements Closeable {
    /**
     * This many of the newest segments get no index file, and keep their locations in the heap. Nearly all reads go to
     * these segments, and they hold the events that a restart replays.
     */
    static final int RECENT_SEGMENTS = 4;

    private static final Logger LOG = LoggerFactory.getLogger(SegmentSet.class);

    final SegmentDirectory directory;
    final SegmentIndex index = new SegmentIndex(this::count);

    /** Invariant: has each segment that the index refers to. */
    private final Map<Integer, Segment> bySlot = new ConcurrentHashMap<>();

    /** The sum of {@link Segment#liveBytes}. */
    private volatile long liveBytes;

    SegmentSet(SegmentDirectory directory) {
        this.directory = directory;
    }

    boolean isFull() {
        return bySlot.size() == Location.SLOTS;
    }

    void add(Segment segment) {
        var other = bySlot.putIfAbsent(Location.slotOf(segment.number), segment);
        Invariant.check(other == null, "segment %d takes the slot of another segment", segment.number);
    }

    /** A segment that must exist. */
    Segment get(long number) {
        return requireNonNull(inSlot(Location.slotOf(number)));
    }

    /** Null if the segment was deleted. */
    @Nullable
    Segment inSlot(int slot) {
        return bySlot.get(slot);
    }

    /** Deletes the files of a segment that the manifest no longer lists. */
    void delete(Segment dead) throws IOException {
        index.release(Location.slotOf(dead.number));
        bySlot.remove(Location.slotOf(dead.number));
        dead.delete();
        Files.deleteIfExists(directory.indexPathOf(dead.number));
    }

    /**
     * @return false if the index file could not be written. The locations then stay in the heap until the next attempt
     */
    boolean writeIndexFile(Segment segment) {
        int slot = Location.slotOf(segment.number);
        Path path = directory.indexPathOf(segment.number);
        try {
            segment.indexedBy(SegmentIndexFile.write(
                    directory.disk, path, segment, index.contentsOf(slot), index.locationsOf(slot)));
        } catch (IOException e) {
            LOG.warn("The index file {} cannot be written yet: {}", path, e.toString());
        }
        boolean isWritten = segment.indexFile() != null;
        if (isWritten) {
            index.release(slot);
        }
        return isWritten;
    }

    @SuppressWarnings("NonAtomicVolatileUpdate") // Only one thread writes.
    private void count(int slot, int change) {
        var segment = bySlot.get(slot);
        if (segment == null) {
            throw Invariant.broken("the index refers to slot %d, which has no segment", slot);
        }
        segment.liveBytes += change;
        liveBytes += change;
        Invariant.check(segment.liveBytes >= 0, "segment %d has %d live bytes", segment.number, segment.liveBytes);
    }

    /** The manifest and the segments. */
    Stream<Path> files() {
        return Stream.concat(
                Stream.of(directory.manifestPath()), bySlot.values().stream().map(Segment::path));
    }

    Stream<Path> indexFiles() {
        return bySlot.values().stream()
                .filter(segment -> segment.indexFile() != null)
                .map(segment -> directory.indexPathOf(segment.number));
    }

    long liveBytes() {
        return liveBytes;
    }

    /** The size on disk, with preallocated space. */
    long fileBytes() {
        return bySlot.values().stream().mapToLong(Segment::fileBytes).sum();
    }

    @Override
    public void close() throws IOException {
        try (var files = Closer.create()) {
            bySlot.values().forEach(files::register);
        }
    }
}
