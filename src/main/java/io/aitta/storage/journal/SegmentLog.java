package io.aitta.storage.journal;

import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.WRITE;
import static java.util.Objects.requireNonNull;

import com.google.common.io.Closer;
import com.google.common.util.concurrent.Uninterruptibles;
import io.aitta.common.CorruptDataException;
import io.aitta.common.HeapShare;
import io.aitta.config.DataDirectory;
import io.aitta.config.DurableFile;
import io.aitta.storage.rocksdb.Corruption;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.regex.Pattern;
import java.util.stream.LongStream;
import org.apache.pekko.persistence.SnapshotSelectionCriteria;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * An append-only log in numbered {@link Segment} files, which all binlogs of a node share, as in TiKV's raft-engine.
 * Opening builds the {@link SegmentIndex}. It scans the newest segments and checks their checksums. Of each older segment it
 * reads only the summary in its {@link SegmentIndexFile}, so corruption there is found when the record is read.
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
     * After a frame below this size, the file is preallocated with zeros, which the next frames overwrite. That is
     * faster, because an fsync that changes a file's size must also commit the file system's journal. Larger frames
     * simply extend the file: for them, writing each byte twice would cost more.
     */
    private static final int SMALL_FRAME_BYTES = 32 << 10;

    private static final int PREALLOCATED_BYTES = 512 << 10;
    /** The size of the test write that checks whether the disk is still full. */
    private static final int PROBE_BYTES = 4 << 20;
    /** Records at most this far apart are read with one system call. */
    private static final int MAX_GAP_BYTES = 8 << 10;

    /**
     * This many of the newest segments get no index file, and keep their locations in the heap. Nearly all reads go to
     * these segments, and they hold the events that a restart replays.
     */
    private static final int RECENT_SEGMENTS = 4;

    /** Opening reads this many index files at a time, because a cloud volume needs a millisecond for each read. */
    private static final int PARALLEL_INDEX_READS = 32;

    /**
     * The maximum heap for the index. The index has a run for each segment and each binlog with events in that segment:
     * 100 GB that 200 replicas have written evenly take 60 MB.
     */
    private static final long MAX_INDEX_BYTES = HeapShare.heapBytes() / 32;

    private static final Logger LOG = LoggerFactory.getLogger(SegmentLog.class);
    private static final String SEGMENT_SUFFIX = ".log";
    private static final String INDEX_SUFFIX = ".index";
    private static final int MAX_READ_BYTES = 1 << 20;
    private static final int MAX_KEPT_BUFFER_BYTES = 8 << 20;

    private final Segment.Disk disk;
    private final Path directory;
    private final int segmentBytes;
    private final Map<Integer, Segment> bySlot = new ConcurrentHashMap<>();
    private final SegmentIndex index = new SegmentIndex(this::count);

    private FileChannel manifest;
    private Segment oldest;
    private Segment active;
    private ByteBuffer keptBuffer = ByteBuffer.allocateDirect(0);
    private long bytes;
    private volatile long liveBytes;
    private long syncNanos;
    /** True while a durable frame is only partly indexed. The log must be reopened to recover from that. */
    private boolean isIndexBehind;

    @SuppressWarnings("NullAway.Init") // recover sets the manifest and the segments.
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
     * Opens the log, or creates it. Nothing is written to a corrupt log, unless all its {@link CorruptRecords} are
     * expendable.
     *
     * @throws JournalException if the log is corrupt, partly missing, of another version, or not writable
     */
    static SegmentLog open(Segment.Disk disk, Path journalDirectory, int segmentBytes) {
        return new SegmentLog(disk, journalDirectory, segmentBytes).recover(true);
    }

    /** Opens a log without writing to it, and scans all segments. Any corrupt record that is not garbage is an error. */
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
                writeIndexFiles();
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
        DurableFile.syncParent(directory);
        DurableFile.replace(
                manifestPath,
                new SegmentManifest(1, 1, Segment.HEADER_BYTES).encode().array());
    }

    private CorruptRecords load(SegmentManifest expected, boolean isWritable) throws IOException {
        if (hasFramesAfter(expected.last())) {
            throw new CorruptDataException("it has newer segments than " + MANIFEST + " names");
        }
        var corrupt = new CorruptRecords();
        var content = ByteBuffer.allocate(0);
        var summaries = Map.<Long, SegmentIndexFile.Summary>of();
        for (long number = expected.first(); number <= expected.last(); number++) {
            if ((number - expected.first()) % PARALLEL_INDEX_READS == 0) {
                summaries = readSummaries(number, Math.min(number + PARALLEL_INDEX_READS, expected.last()));
            }
            boolean isLast = number == expected.last();
            boolean isIndexed = add(number, summaries.get(number), isWritable && isLast);
            if (content.capacity() < active.fileBytes() && !(isIndexed && isWritable)) {
                content = ByteBuffer.allocate(active.fileBytes());
            }
            if (!isIndexed) {
                active.scan(isLast ? expected.durableLength() : sealedLength(number), content, index::apply, corrupt);
                // Write the index file right away, because the locations of all segments' events might not fit into the
                // heap.
                if (isWritable && corrupt.isEmpty() && number <= expected.last() - RECENT_SEGMENTS) {
                    writeIndexFile(active);
                }
            } else if (!isWritable) {
                verify(number, content, corrupt);
            }
            bytes += active.length();
        }
        oldest = segment(expected.first());
        return corrupt;
    }

    /**
     * Adds the next segment during recovery, and makes it the active segment.
     *
     * @param summary null if the segment has no valid index file
     * @return whether the index has the segment's records now; otherwise the caller must scan the segment
     */
    private boolean add(long number, SegmentIndexFile.@Nullable Summary summary, boolean isWritable)
            throws IOException {
        var indexed = summary == null ? Optional.<Segment>empty() : Segment.of(disk, pathOf(number), number, summary);
        active = indexed.isPresent() ? indexed.get() : Segment.open(disk, pathOf(number), number, isWritable);
        bySlot.put(slotOf(number), active);
        if (summary != null && indexed.isPresent()) {
            index.load(slotOf(number), summary.contents());
        }
        return indexed.isPresent();
    }

    /**
     * Reads in parallel the index file summaries of the segments from {@code first} to {@code end} (exclusive), by
     * segment number. Segments without a valid index file are left out.
     */
    private Map<Long, SegmentIndexFile.Summary> readSummaries(long first, long end) {
        var reads = new HashMap<Long, FutureTask<Optional<SegmentIndexFile.Summary>>>();
        for (long number = first; number < end; number++) {
            Path path = indexPathOf(number);
            if (Files.exists(path)) {
                reads.put(number, new FutureTask<>(() -> SegmentIndexFile.read(disk, path)));
                new Thread(reads.get(number), "aitta-journal-opener").start();
            }
        }
        var summaries = new HashMap<Long, SegmentIndexFile.Summary>();
        reads.forEach((number, read) -> {
            try {
                requireNonNull(Uninterruptibles.getUninterruptibly(read))
                        .ifPresent(summary -> summaries.put(number, summary));
            } catch (ExecutionException e) {
                LOG.warn("{} cannot be read, so its segment is scanned", indexPathOf(number), e.getCause());
            }
        });
        return summaries;
    }

    /** The length of a segment other than the last, which is recorded in the header of the following segment. */
    private int sealedLength(long number) throws IOException {
        try (var next = Segment.open(disk, pathOf(number + 1), number + 1, false)) {
            return next.previousLength;
        }
    }

    /** Checks all checksums of a segment whose records are in the index already. */
    private void verify(long number, ByteBuffer content, CorruptRecords corrupt) throws IOException {
        try (var segment = Segment.open(disk, pathOf(number), number, false)) {
            segment.scan(sealedLength(number), content, (key, location) -> {}, corrupt);
        }
    }

    private boolean hasFramesAfter(long segmentNumber) throws IOException {
        for (long number : numbersOnDisk(SEGMENT_SUFFIX)) {
            if (number > segmentNumber && Files.size(pathOf(number)) > Segment.HEADER_BYTES) {
                return true;
            }
        }
        return false;
    }

    private List<Long> numbersOnDisk(String suffix) throws IOException {
        if (!Files.exists(directory)) {
            return List.of();
        }
        try (var files = Files.list(directory)) {
            return files.map(file -> file.getFileName().toString())
                    .filter(Pattern.compile("[0-9a-f]{16}" + Pattern.quote(suffix))
                            .asMatchPredicate())
                    .map(name -> Long.parseLong(name.substring(0, 16), 16))
                    .toList();
        }
    }

    /**
     * Rolls the files back to the last known durable state, and checks that the disk accepts writes. A failed fsync is
     * never retried, because the kernel may have dropped the dirty pages and would report success. The frame of the
     * failed fsync is truncated instead.
     */
    void repair() throws IOException {
        if (isIndexBehind) {
            throw new IOException("the index of the binlog in " + directory + " is incomplete; restart the node");
        }
        active.truncate();
        active.sync();
        writeManifest(oldest, active);
        for (long number : numbersOnDisk(SEGMENT_SUFFIX)) {
            if (number < oldest.number || number > active.number) {
                Files.delete(pathOf(number));
            }
        }
        for (long number : numbersOnDisk(INDEX_SUFFIX)) {
            if (number < oldest.number || number >= active.number) {
                Files.delete(indexPathOf(number));
            }
        }
        // Delete dead segments here: the test write below may need their space, and the cleaner does not run until that
        // write has succeeded.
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

    /** How long the fsync of the last {@link #append} took, in nanoseconds. */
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
        writeIndexFiles();
    }

    /** Writes the missing index files of all segments except the {@link #RECENT_SEGMENTS} newest. */
    private void writeIndexFiles() {
        for (long number = oldest.number; number <= active.number - RECENT_SEGMENTS; number++) {
            if (segment(number).indexFile() == null && !writeIndexFile(segment(number))) {
                return;
            }
        }
    }

    /**
     * @return false if the index file could not be written. The locations then stay in the heap until the next attempt
     */
    private boolean writeIndexFile(Segment segment) {
        int slot = slotOf(segment.number);
        Path path = indexPathOf(segment.number);
        try {
            segment.indexedBy(
                    SegmentIndexFile.write(disk, path, segment, index.contentsOf(slot), index.locationsOf(slot)));
        } catch (IOException e) {
            LOG.warn("The index file {} cannot be written yet: {}", path, e.toString());
        }
        boolean isWritten = segment.indexFile() != null;
        if (isWritten) {
            index.release(slot);
        }
        return isWritten;
    }

    /** Whether the oldest segment has no live records and is not the active segment, so that it can be deleted. */
    boolean isOldestDead() {
        return oldest != active && oldest.liveBytes == 0;
    }

    /** Deletes the oldest segment, which must be {@link #isOldestDead dead}. */
    void deleteOldest() throws IOException {
        var dead = oldest;
        writeManifest(segment(dead.number + 1), active);
        oldest = segment(dead.number + 1);
        bytes -= dead.length();
        index.release(slotOf(dead.number));
        bySlot.remove(slotOf(dead.number)).delete();
        Files.deleteIfExists(indexPathOf(dead.number));
    }

    /** Records the length of the log, so that later corruption of its tail is detected. */
    void markEnd() throws IOException {
        writeManifest(oldest, active);
    }

    private void writeManifest(Segment first, Segment last) throws IOException {
        new SegmentManifest(first.number, last.number, last.length()).write(manifest);
    }

    @SuppressWarnings("NonAtomicVolatileUpdate") // Only one thread writes.
    private void count(int slot, int change) {
        requireNonNull(bySlot.get(slot)).liveBytes += change;
        liveBytes += change;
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
        return liveBytes;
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
        return indexUse < 0.5 ? bySlots : Math.min(bySlots, (long) (liveBytes / indexUse));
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
                        segment, new CorruptDataException(indexPathOf(segment.number) + " has a wrong location"));
            }
        }
        return records.stream().map(SegmentRecord::row).toList();
    }

    @Override
    public Optional<EventRow> newestSnapshot(String persistenceId) throws IOException {
        return snapshot(persistenceId, SnapshotSelectionCriteria.latest());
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
            }
        }
    }

    /**
     * Rethrows a read failure unless its segment was deleted since the lookup. In that case the index has the new
     * locations of the segment's live records, and the caller retries.
     */
    private void requireDeleted(int slot, IOException failure) throws IOException {
        if (bySlot.containsKey(slot)) {
            throw failure;
        }
    }

    /** The locations of a segment's live records, in ascending order. Only for the thread that writes. */
    long[] liveIn(Segment segment) throws IOException {
        int slot = slotOf(segment.number);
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
        var segment = bySlot.get(slot);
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

    private Segment segment(long number) {
        return requireNonNull(bySlot.get(slotOf(number)));
    }

    static int slotOf(long number) {
        return (int) (number % Location.SLOTS);
    }

    private Path pathOf(long number) {
        return directory.resolve(HexFormat.of().toHexDigits(number) + SEGMENT_SUFFIX);
    }

    private Path indexPathOf(long number) {
        return directory.resolve(HexFormat.of().toHexDigits(number) + INDEX_SUFFIX);
    }

    @Override
    public void close() throws IOException {
        try (var files = Closer.create()) {
            files.register(manifest);
            bySlot.values().forEach(files::register);
        }
    }
}
