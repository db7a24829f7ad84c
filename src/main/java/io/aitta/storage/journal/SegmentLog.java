package io.aitta.storage.journal;

import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.WRITE;

import com.google.common.io.Closer;
import io.aitta.config.DataDirectory;
import io.aitta.config.DurableFile;
import io.aitta.storage.rocksdb.CorruptDataException;
import io.aitta.storage.rocksdb.Corruption;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import org.apache.pekko.persistence.SnapshotSelectionCriteria;

/**
 * An append-only log in numbered {@link Segment} files, which all binlogs of a node share, as in TiKV's raft-engine.
 * Opening reads all files, checks every checksum and builds the {@link SegmentIndex}.
 *
 * <ul>
 *   <li>The index has only durable records, so no reader sees data that a crash could lose.
 *   <li>A segment gets frames only after the {@link SegmentManifest} lists it, and is deleted only after the manifest
 *       no longer lists it. Files outside that range are left over from a crash.
 *   <li>Segments are deleted oldest first. A deletion record therefore outlives the records that it deletes.
 *   <li>After a failed write, {@link #repair} must succeed before the next one.
 * </ul>
 *
 * <p>One thread writes. Any thread may read, but must not be interrupted meanwhile, because that closes the file.
 */
final class SegmentLog implements BinlogReader {
    private static final String DIRECTORY = "segments";
    private static final String MANIFEST = "segments.manifest";
    /**
     * An fsync that changes a file's size must also commit the file system's journal. So small frames overwrite zeros.
     * Large ones simply extend the file: for them, writing each byte twice would cost more.
     */
    private static final int SMALL_FRAME_BYTES = 32 << 10;

    private static final int PREALLOCATED_BYTES = 512 << 10;
    /** The size of the test write that checks whether the disk is still full. */
    private static final int PROBE_BYTES = 4 << 20;
    /** Records at most this far apart are read with one system call. */
    private static final int MAX_GAP_BYTES = 8 << 10;

    private static final int MAX_READ_BYTES = 1 << 20;
    private static final int MAX_KEPT_BUFFER_BYTES = 8 << 20;

    private final Segment.Disk disk;
    private final Path directory;
    private final int segmentBytes;
    private final Map<Integer, Segment> bySlot = new ConcurrentHashMap<>();
    private final SegmentIndex index =
            new SegmentIndex(live -> count(live, Location.length(live)), dead -> count(dead, -Location.length(dead)));

    private FileChannel manifest;
    private Segment oldest;
    private Segment active;
    private ByteBuffer keptBuffer = ByteBuffer.allocateDirect(0);
    private long bytes;
    private long liveBytes;
    private long syncNanos;
    /** True while a durable frame is only partly indexed. The log must be reopened to recover from that. */
    private boolean isIndexBehind;

    private SegmentLog(Segment.Disk disk, Path journalDirectory, int segmentBytes) {
        this.disk = disk;
        this.directory = journalDirectory.resolve(DIRECTORY);
        this.segmentBytes = segmentBytes;
    }

    /** Whether the directory of a journal has a log, or a part of one. */
    static boolean isIn(Path journalDirectory) {
        return Files.exists(journalDirectory.resolve(MANIFEST)) || Files.exists(journalDirectory.resolve(DIRECTORY));
    }

    static boolean isOwnFile(Path file) {
        return file.endsWith(MANIFEST) || file.endsWith(DIRECTORY);
    }

    /**
     * Opens the log, or creates it. Nothing is written to one that is corrupt, unless it can do without its
     * {@link CorruptRecords}.
     *
     * @throws JournalException if it is corrupt, missing in part, of another version, or not writable
     */
    static SegmentLog open(Segment.Disk disk, Path journalDirectory, int segmentBytes) {
        return new SegmentLog(disk, journalDirectory, segmentBytes).recover(true);
    }

    /** Opens a log without writing to it. Any corrupt record that is not garbage is an error. */
    static SegmentLog openReadOnly(Path journalDirectory) {
        return new SegmentLog(Segment.Disk.REAL, journalDirectory, 0).recover(false);
    }

    // ---- recovery -----------------------------------------------------------------------------------------------

    private SegmentLog recover(boolean isWritable) {
        try {
            Path path = directory.resolveSibling(MANIFEST);
            if (isWritable && !Files.exists(path) && !hasFramesAfter(0)) {
                create(path);
            }
            if (!Files.exists(path) || !Files.exists(directory)) {
                throw JournalException.missing(Files.exists(path) ? directory : path);
            }
            manifest = isWritable ? disk.open(path, READ, WRITE) : disk.open(path, READ);
            var corrupt = load(SegmentManifest.read(manifest, path), isWritable);
            if (isWritable) {
                var replacements = corrupt.replacements(this);
                active.rewriteLastFrame();
                repair();
                if (!replacements.isEmpty()) {
                    append(replacements);
                }
            }
            corrupt.requireGarbage(index);
            return this;
        } catch (IOException | RuntimeException e) {
            var failure = explain(e);
            try {
                close();
            } catch (IOException also) {
                failure.addSuppressed(also);
            }
            throw failure;
        }
    }

    private JournalException explain(Exception e) {
        if (e instanceof JournalException explained) {
            return explained;
        }
        return Corruption.evidenceIn(e).isPresent()
                ? JournalException.corrupt("the binlog in " + directory, e.getMessage(), e)
                : new JournalException("the binlog in " + directory + " cannot be opened: " + e, e);
    }

    private void create(Path manifestPath) throws IOException {
        Files.createDirectories(directory, DataDirectory.OF_OWNER);
        Segment.create(disk, pathOf(1), 1, 0).close();
        DurableFile.syncDirectory(directory.getParent());
        DurableFile.replace(
                manifestPath,
                new SegmentManifest(1, 1, Segment.HEADER_BYTES).encode().array());
    }

    private CorruptRecords load(SegmentManifest expected, boolean isWritable) throws IOException {
        if (hasFramesAfter(expected.last())) {
            throw new CorruptDataException("it has newer segments than " + MANIFEST + " names");
        }
        int largest = 0;
        for (long number = expected.first(); number <= expected.last(); number++) {
            active = Segment.open(disk, pathOf(number), number, isWritable && number == expected.last());
            bySlot.put(slotOf(number), active);
            largest = Math.max(largest, active.fileBytes());
        }
        oldest = segment(expected.first());
        var content = ByteBuffer.allocate(largest);
        var corrupt = new CorruptRecords();
        for (long number = expected.first(); number <= expected.last(); number++) {
            int durableLength =
                    number == expected.last() ? expected.durableLength() : segment(number + 1).previousLength;
            segment(number).scan(durableLength, content, index::apply, corrupt);
            bytes += segment(number).length();
        }
        return corrupt;
    }

    private boolean hasFramesAfter(long segmentNumber) throws IOException {
        for (long number : numbersOnDisk()) {
            if (number > segmentNumber && Files.size(pathOf(number)) > Segment.HEADER_BYTES) {
                return true;
            }
        }
        return false;
    }

    private List<Long> numbersOnDisk() throws IOException {
        if (!Files.exists(directory)) {
            return List.of();
        }
        try (var files = Files.list(directory)) {
            return files.map(file -> file.getFileName().toString())
                    .filter(name -> name.matches("[0-9a-f]{16}\\.log"))
                    .map(name -> Long.parseLong(name.substring(0, 16), 16))
                    .toList();
        }
    }

    /**
     * Rolls the files back to the last known durable state, and checks that the disk accepts writes. A failed fsync is
     * never retried, because the kernel may have dropped the dirty pages and would report success. Its frame is
     * truncated instead.
     */
    void repair() throws IOException {
        if (isIndexBehind) {
            throw new IOException("the index of the binlog in " + directory + " is incomplete; restart the node");
        }
        active.truncate();
        active.sync();
        writeManifest(oldest, active);
        for (long number : numbersOnDisk()) {
            if (number < oldest.number || number > active.number) {
                Files.delete(pathOf(number));
            }
        }
        // The cleaner does not run before the probe has succeeded, which may need this space.
        while (isOldestDead()) {
            deleteOldest();
        }
        try {
            active.preallocate(active.length() + Math.min(PROBE_BYTES, segmentBytes));
            active.sync();
        } finally {
            active.truncate();
        }
    }

    // ---- writing ------------------------------------------------------------------------------------------------

    /** Appends records atomically, with one fsync. They become visible to readers once they are durable.
     * A frame that is larger than a segment gets a file of its own. */
    void append(List<SegmentRecord> records) throws IOException {
        int maxBytes = Math.toIntExact(Segment.maxFrameBytes(records));
        if (active.length() > Segment.HEADER_BYTES && active.length() + maxBytes > segmentBytes) {
            roll();
        }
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
        isIndexBehind = true;
        for (int i = 0; i < locations.length; i++) {
            index.apply(records.get(i).key(), locations[i]);
        }
        isIndexBehind = false;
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
        return directory.toFile().getUsableSpace() > recordBytes + 2L * PREALLOCATED_BYTES;
    }

    /** How long the fsync of the last {@link #append} took. */
    long syncNanos() {
        return syncNanos;
    }

    /** Rolls over to a new segment. */
    void roll() throws IOException {
        if (bySlot.size() == Location.SLOTS) {
            throw new IOException("there are " + Location.SLOTS + " segments; raise aitta.journal.segment-size");
        }
        active.truncate();
        var next = Segment.create(disk, pathOf(active.number + 1), active.number + 1, active.length());
        try {
            writeManifest(oldest, next);
        } catch (IOException | RuntimeException e) {
            next.close();
            throw e;
        }
        bySlot.put(slotOf(next.number), next);
        bytes += next.length();
        active = next;
    }

    /** Whether the oldest segment has no live records, and will get none. */
    boolean isOldestDead() {
        return oldest != active && oldest.liveBytes == 0;
    }

    /** Deletes the oldest segment, which must be {@link #isOldestDead dead}. */
    void deleteOldest() throws IOException {
        var dead = oldest;
        writeManifest(segment(dead.number + 1), active);
        oldest = segment(dead.number + 1);
        bytes -= dead.length();
        bySlot.remove(slotOf(dead.number)).delete();
    }

    /** Records the length of the log, so that later corruption of its tail is detected. */
    void markEnd() throws IOException {
        writeManifest(oldest, active);
    }

    private void writeManifest(Segment first, Segment last) throws IOException {
        new SegmentManifest(first.number, last.number, last.length()).write(manifest);
    }

    private void count(long location, int change) {
        bySlot.get(Location.slot(location)).liveBytes += change;
        liveBytes += change;
    }

    Segment oldest() {
        return oldest;
    }

    Segment active() {
        return active;
    }

    /** The length of all segments. */
    long bytes() {
        return bytes;
    }

    long liveBytes() {
        return liveBytes;
    }

    // ---- reading ------------------------------------------------------------------------------------------------

    SegmentIndex index() {
        return index;
    }

    /** The size on disk, with preallocated space. */
    long fileBytes() {
        return bySlot.values().stream().mapToLong(Segment::fileBytes).sum();
    }

    @Override
    public Set<String> persistenceIds() {
        return index.persistenceIds();
    }

    @Override
    public List<EventRow> events(String persistenceId, long from, long to, long maxBytes) throws IOException {
        return rows(() -> index.events(persistenceId, from, to, maxBytes));
    }

    @Override
    public Optional<EventRow> newestSnapshot(String persistenceId) throws IOException {
        return snapshot(persistenceId, SnapshotSelectionCriteria.latest());
    }

    Optional<EventRow> snapshot(String persistenceId, SnapshotSelectionCriteria criteria) throws IOException {
        Supplier<long[]> newest = () -> index.snapshots(persistenceId, criteria).stream()
                .limit(1)
                .mapToLong(SegmentIndex.Snapshot::location)
                .toArray();
        return rows(newest).stream().findFirst();
    }

    private List<EventRow> rows(Supplier<long[]> lookup) throws IOException {
        while (true) {
            long[] locations = lookup.get();
            var records = new ArrayList<SegmentRecord>(locations.length);
            try {
                while (records.size() < locations.length) {
                    readSome(locations, records.size(), records);
                }
                return records.stream().map(SegmentRecord::row).toList();
            } catch (ClosedChannelException e) {
                // If the segment was deleted since the lookup, the index now has the new locations of its records.
                if (bySlot.containsKey(Location.slot(locations[records.size()]))) {
                    throw e;
                }
            }
        }
    }

    /** Adds the record at {@code locations[from]} to a list, and those that follow it closely in the same file. */
    void readSome(long[] locations, int from, List<SegmentRecord> records) throws IOException {
        var segment = bySlot.get(Location.slot(locations[from]));
        if (segment == null) {
            throw new ClosedChannelException();
        }
        int to = from + 1;
        while (to < locations.length
                && isCloseAfter(locations[to - 1], locations[to])
                && Location.end(locations[to]) - Location.offset(locations[from]) <= MAX_READ_BYTES) {
            to++;
        }
        segment.read(locations, from, to, records);
    }

    private static boolean isCloseAfter(long location, long next) {
        int gap = Location.offset(next) - Location.end(location);
        return Location.slot(next) == Location.slot(location)
                && Location.offset(next) > Location.offset(location)
                && gap <= MAX_GAP_BYTES;
    }

    private Segment segment(long number) {
        return bySlot.get(slotOf(number));
    }

    static int slotOf(long number) {
        return (int) (number % Location.SLOTS);
    }

    private Path pathOf(long number) {
        return directory.resolve(HexFormat.of().toHexDigits(number) + ".log");
    }

    @Override
    public void close() throws IOException {
        try (var files = Closer.create()) {
            files.register(manifest);
            bySlot.values().forEach(files::register);
        }
    }
}
