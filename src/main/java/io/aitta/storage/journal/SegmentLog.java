package io.aitta.storage.journal;

import com.google.common.io.Closer;
import io.aitta.common.HeapShare;
import io.aitta.common.Invariant;
import io.aitta.storage.rocksdb.Corruption;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.LongStream;
import org.apache.pekko.persistence.SnapshotSelectionCriteria;

/**
 * An append-only log in numbered {@link Segment} files, which all binlogs of a node share, as in TiKV's raft-engine.
 * This class orders the writes to the files. {@link SegmentLoader} reads them at the start, and {@link SegmentReader} later.
 *
 * <ul>
 *   <li>The index has only durable records, so no reader sees data that a crash could lose.
 *   <li>A segment gets frames only after the {@link SegmentManifest} lists it, and is deleted only after the manifest
 *       no longer lists it. Files outside that range are left over from a crash.
 *   <li>Segments are deleted oldest first. A deletion record therefore outlives the records that it deletes.
 *   <li>After a failed write, {@link #repair} must succeed before the next one.
 * </ul>
 *
 * <p>One thread at a time writes. Any thread may read, but must not be interrupted meanwhile, because that closes the file.
 */
final class SegmentLog implements BinlogReader {
    /**
     * After a frame below this size, the file is preallocated with zeros, which the next frames overwrite. That is
     * faster, because an fsync that changes a file's size must also commit the file system's journal. Larger frames
     * simply extend the file: for them, writing each byte twice would cost more.
     */
    private static final int SMALL_FRAME_BYTES = 32 << 10;

    private static final int PREALLOCATED_BYTES = 512 << 10;

    /** The size of the test write that checks whether the disk is still full. */
    private static final int PROBE_BYTES = 4 << 20;

    /**
     * The maximum heap for the index. The index has a run for each segment and each binlog with events in that segment:
     * 100 GB that 200 replicas have written evenly take 60 MB.
     */
    private static final long MAX_INDEX_BYTES = HeapShare.heapBytes() / 32;

    private static final int MAX_KEPT_BUFFER_BYTES = 8 << 20;

    /**
     * The state of the log's files. A write changes the state from {@link #WRITABLE} before it touches a file. So
     * wherever an exception interrupts the write, the state tells which repair is needed.
     */
    private enum State {
        /** The files and the index agree. Invariant: only in this state does a write begin. */
        WRITABLE,
        /** The files may have a part of a write, which {@link #repair} removes. A log is opened in this state. */
        DIRTY,
        /** A durable frame is only partly indexed. Only opening the log again recovers from that. */
        INDEX_INCOMPLETE
    }

    private final SegmentDirectory directory;
    private final SegmentSet segments;
    private final SegmentIndex index;
    private final SegmentReader reader;
    private final FileChannel manifest;
    private final int segmentBytes;

    private State state = State.DIRTY;

    /** Invariant: the set has exactly the segments from this one to {@link #active}, and the manifest lists all live ones. */
    private Segment oldest;

    private Segment active;
    private ByteBuffer keptBuffer = ByteBuffer.allocateDirect(0);
    private long bytes;
    private long syncNanos;

    private SegmentLog(SegmentSet segments, FileChannel manifest, SegmentManifest listed, int segmentBytes) {
        this.directory = segments.directory;
        this.segments = segments;
        this.index = segments.index;
        this.reader = new SegmentReader(segments);
        this.manifest = manifest;
        this.segmentBytes = segmentBytes;
        oldest = segments.get(listed.first());
        active = segments.get(listed.last());
        bytes = LongStream.rangeClosed(listed.first(), listed.last())
                .map(number -> segments.get(number).length())
                .sum();
    }

    /**
     * Opens the log, or creates it. Nothing is written to a corrupt log, unless all its {@link CorruptRecords} are
     * expendable.
     *
     * @throws JournalException if the log is corrupt, partly missing, of another version, or not writable
     */
    static SegmentLog open(Segment.Disk disk, Path journalDirectory, int segmentBytes) {
        return recover(new SegmentDirectory(disk, journalDirectory), segmentBytes, true);
    }

    /** Opens a log without writing to it, and scans all segments. Any corrupt record that is not garbage is an error. */
    static SegmentLog openReadOnly(Path journalDirectory) {
        return recover(new SegmentDirectory(Segment.Disk.REAL, journalDirectory), 0, false);
    }

    private static SegmentLog recover(SegmentDirectory directory, int segmentBytes, boolean isWritable) {
        var opened = Closer.create();
        try {
            var manifest = directory.openManifest(isWritable);
            opened.register(manifest);
            var segments = new SegmentSet(directory);
            opened.register(segments);
            var listed = SegmentManifest.read(manifest, directory.manifestPath());
            var corrupt = new SegmentLoader(segments).load(listed, isWritable);
            var log = new SegmentLog(segments, manifest, listed, segmentBytes);
            if (isWritable) {
                log.becomeWritable(corrupt.replacements(log));
            }
            corrupt.requireGarbage(segments.index);
            return log;
        } catch (IOException | RuntimeException e) {
            var failure = explain(directory, e);
            try {
                opened.close();
            } catch (IOException also) {
                failure.addSuppressed(also);
            }
            throw failure;
        }
    }

    private static JournalException explain(SegmentDirectory directory, Exception e) {
        if (e instanceof JournalException explained) {
            return explained;
        }
        return Corruption.evidenceIn(e).isPresent()
                ? JournalException.corrupt("the binlog in " + directory, e.getMessage(), e)
                : new JournalException("the binlog in " + directory + " cannot be opened: " + e, e);
    }

    private void becomeWritable(List<SegmentRecord> replacements) throws IOException {
        active.rewriteLastFrame();
        repair();
        if (!replacements.isEmpty()) {
            append(replacements);
        }
        writeIndexFiles();
    }

    /** Whether {@link #repair} can undo the write that has failed. */
    boolean isRepairable() {
        return state != State.INDEX_INCOMPLETE;
    }

    /**
     * Rolls the files back to the last known durable state, and checks that the disk accepts writes. A failed fsync is
     * never retried, because the kernel may have dropped the dirty pages and would report success. The frame of the
     * failed fsync is truncated instead.
     */
    void repair() throws IOException {
        Invariant.check(isRepairable(), "the journal is repaired by an incomplete index");
        state = State.DIRTY;
        active.truncate();
        active.sync();
        writeManifest(oldest, active);
        directory.deleteLeftovers(oldest.number, active.number);
        // Delete dead segments here: the test write below may need their space, and the cleaner does not run until that
        // write has succeeded.
        while (isOldestDead()) {
            dropOldest();
        }
        try {
            active.preallocate(active.length() + Math.min(PROBE_BYTES, segmentBytes));
            active.sync();
        } finally {
            active.truncate();
        }
        state = State.WRITABLE;
    }

    private void beginWrite() {
        Invariant.check(state == State.WRITABLE, "the journal is written before it is repaired");
        state = State.DIRTY;
    }

    /**
     * Appends records atomically, with one fsync. They become visible to readers once they are durable. A frame that is
     * larger than a segment gets a file of its own.
     */
    void append(List<SegmentRecord> records) throws IOException {
        int maxBytes = Math.toIntExact(Frames.maxFrameBytes(records));
        if (active.length() > Segment.HEADER_BYTES && active.length() + maxBytes > segmentBytes) {
            roll();
        }
        beginWrite();
        var frame = bufferFor(maxBytes);
        long[] locations = active.write(records, frame);
        int size = frame.limit();
        int end = active.length() + size;
        if (size < SMALL_FRAME_BYTES && end == active.fileBytes()) {
            active.preallocate(Math.min(end + PREALLOCATED_BYTES, segmentBytes));
        }
        long written = System.nanoTime();
        active.commit(end);
        syncNanos = System.nanoTime() - written;
        bytes += size;
        state = State.INDEX_INCOMPLETE;
        for (int i = 0; i < locations.length; i++) {
            index.apply(records.get(i).key(), locations[i]);
        }
        state = State.WRITABLE;
    }

    private ByteBuffer bufferFor(int frameBytes) {
        if (frameBytes >= MAX_KEPT_BUFFER_BYTES) {
            return ByteBuffer.allocate(frameBytes);
        }
        if (keptBuffer.capacity() < frameBytes) {
            keptBuffer = ByteBuffer.allocateDirect(Integer.highestOneBit(frameBytes) * 2);
        }
        return keptBuffer;
    }

    /** Whether the disk has space for records of this size, and for the preallocation after them. */
    boolean hasSpaceFor(int recordBytes) {
        return directory.usableBytes() > recordBytes + 2L * PREALLOCATED_BYTES;
    }

    /** How long the fsync of the last {@link #append} took, in nanoseconds. */
    long syncNanos() {
        return syncNanos;
    }

    /** Rolls over to a new segment. */
    void roll() throws IOException {
        if (segments.isFull()) {
            throw new IOException("there are " + Location.SLOTS + " segments; raise aitta.journal.segment-size");
        }
        beginWrite();
        active.truncate();
        var next =
                Segment.create(directory.disk, directory.pathOf(active.number + 1), active.number + 1, active.length());
        try {
            writeManifest(oldest, next);
        } catch (IOException | RuntimeException e) {
            next.close();
            throw e;
        }
        segments.add(next);
        bytes += next.length();
        active = next;
        state = State.WRITABLE;
        writeIndexFiles();
    }

    /** Writes the missing index files of all segments except the {@link SegmentSet#RECENT_SEGMENTS} newest. */
    private void writeIndexFiles() {
        for (long number = oldest.number; number <= active.number - SegmentSet.RECENT_SEGMENTS; number++) {
            if (segments.get(number).indexFile() == null && !segments.writeIndexFile(segments.get(number))) {
                return;
            }
        }
    }

    /** Whether the oldest segment has no live records and is not the active segment, so that it can be deleted. */
    boolean isOldestDead() {
        return oldest != active && oldest.liveBytes == 0;
    }

    /** Deletes the oldest segment, which must be {@link #isOldestDead dead}. */
    void deleteOldest() throws IOException {
        beginWrite();
        dropOldest();
        state = State.WRITABLE;
    }

    private void dropOldest() throws IOException {
        var dead = oldest;
        // Deleting a segment cannot be undone, so check the index as well as the count of live bytes.
        Invariant.check(
                isOldestDead() && !index.beginsIn(Location.slotOf(dead.number)),
                "segment %d is deleted although it has live records",
                dead.number);
        writeManifest(segments.get(dead.number + 1), active);
        oldest = segments.get(dead.number + 1);
        bytes -= dead.length();
        segments.delete(dead);
    }

    /** Records the length of the log, so that later corruption of its tail is detected. */
    void markEnd() throws IOException {
        writeManifest(oldest, active);
    }

    private void writeManifest(Segment first, Segment last) throws IOException {
        new SegmentManifest(first.number, last.number, last.length()).write(manifest);
    }

    Segment oldest() {
        return oldest;
    }

    Segment active() {
        return active;
    }

    /** The total length of all segments in bytes, including garbage but not preallocated space. */
    long bytes() {
        return bytes;
    }

    long liveBytes() {
        return segments.liveBytes();
    }

    /**
     * The maximum size of the live records that the log should hold, in bytes. The log must not run out of
     * {@link Location#SLOTS} even if half of it is garbage and its segments are half empty, and its index must fit into
     * {@link #MAX_INDEX_BYTES}. May be called from any thread.
     */
    long maxLiveBytes() {
        long bySlots = (long) Location.SLOTS * segmentBytes / 4;
        double indexUse = (double) index.heapBytes() / MAX_INDEX_BYTES;
        // Extrapolate from the index only when it has used half of its limit, because a small index says nothing about
        // how it will grow.
        return indexUse < 0.5 ? bySlots : Math.min(bySlots, (long) (liveBytes() / indexUse));
    }

    SegmentSet segments() {
        return segments;
    }

    SegmentIndex index() {
        return index;
    }

    SegmentReader records() {
        return reader;
    }

    /** The size on disk, with preallocated space. */
    long fileBytes() {
        return segments.fileBytes();
    }

    @Override
    public Set<String> persistenceIds() {
        return index.persistenceIds();
    }

    @Override
    public List<EventRow> events(String persistenceId, long from, long to, long maxBytes) throws IOException {
        return reader.events(persistenceId, from, to, maxBytes);
    }

    @Override
    public Optional<EventRow> newestSnapshot(String persistenceId) throws IOException {
        return reader.snapshot(persistenceId, SnapshotSelectionCriteria.latest());
    }

    @Override
    public void close() throws IOException {
        try (var files = Closer.create()) {
            files.register(manifest);
            files.register(segments);
        }
    }
}
