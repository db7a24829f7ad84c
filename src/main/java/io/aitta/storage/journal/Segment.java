package io.aitta.storage.journal;

import static java.nio.file.StandardOpenOption.CREATE_NEW;
import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.WRITE;
import static java.util.Objects.requireNonNull;

import io.aitta.common.CorruptDataException;
import io.aitta.common.Invariant;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.OpenOption;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.List;
import java.util.Optional;
import java.util.function.ObjLongConsumer;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/**
 * One file of a {@link SegmentLog}: a header, and {@link Frames}. One thread at a time writes. Any thread may {@link #read} what is
 * durable.
 */
final class Segment implements Closeable {
    static final int HEADER_BYTES = 24;
    /** These bits are set in every salt, so that a few flipped bits cannot turn a salt into zeros. */
    private static final long SALT_BITS = 0x0101010101010101L;
    /**
     * The maximum size of one read or write of a heap buffer. It is limited because the JDK keeps, for each thread, a
     * direct buffer as large as the thread's largest such transfer.
     */
    private static final int MAX_TRANSFER_BYTES = 1 << 20;

    /**
     * The buffer for preallocation, which writes one page at a time. Linux would cache a larger write as one folio, and
     * each small frame would then make the whole folio dirty.
     */
    private static final ByteBuffer ZEROS = ByteBuffer.allocateDirect(4096);

    private static final SecureRandom RANDOM = new SecureRandom();

    /** Opens files and directories. Tests inject disk faults here. */
    interface Disk {
        Disk REAL = FileChannel::open;

        /** See {@link Journal#openScratch}. */
        Disk SCRATCH = new Disk() {
            @Override
            public FileChannel open(Path path, OpenOption... options) throws IOException {
                return FileChannel.open(path, options);
            }

            @Override
            public boolean syncsFrames() {
                return false;
            }
        };

        FileChannel open(Path path, OpenOption... options) throws IOException;

        default boolean syncsFrames() {
            return true;
        }
    }

    final long number;
    final int previousLength;
    private final Disk disk;
    private final Path path;
    private final byte[] header;
    private final Frames frames;

    /**
     * The open segment file; null once the segment has an index file. Each read then opens the file again, so that old
     * segments need no file descriptors.
     */
    private volatile @Nullable FileChannel file;

    private volatile @Nullable SegmentIndexFile indexFile;

    /** The offset in the file at which the last durable frame ends. Invariant: it only grows, within the file. */
    private volatile int length = HEADER_BYTES;
    /** The offset of the last frame that {@link #scan} found. */
    private int lastFrame = HEADER_BYTES;

    private volatile int fileBytes;
    /** The size of the records that the {@link SegmentIndex} refers to. Invariant: positive exactly if there are any. */
    int liveBytes;

    @SuppressWarnings("ByteBufferBackingArray") // Every caller passes a heap buffer that covers its whole array.
    private Segment(Disk disk, Path path, @Nullable FileChannel file, ByteBuffer header) throws IOException {
        this.disk = disk;
        this.path = path;
        this.file = file;
        this.header = header.array();
        frames = new Frames(header.getLong(4));
        number = header.getLong(12);
        previousLength = header.getInt(20);
        fileBytes = (int) Math.min(file == null ? Files.size(path) : file.size(), Location.MAX_SEGMENT_BYTES);
    }

    /**
     * Creates an empty segment, replacing any leftover from an earlier attempt. Its directory entry is durable on
     * return.
     */
    static Segment create(Disk disk, Path path, long number, int previousLength) throws IOException {
        Files.deleteIfExists(path);
        var header = ByteBuffer.allocate(HEADER_BYTES);
        header.putLong(4, RANDOM.nextLong() | SALT_BITS).putLong(12, number).putInt(20, previousLength);
        header.putInt(0, crc(header, 0, HEADER_BYTES));
        var file = disk.open(path, CREATE_NEW, READ, WRITE);
        try (var directory = disk.open(requireNonNull(path.getParent()), READ)) {
            write(file, header, 0);
            file.force(false);
            directory.force(true);
            return new Segment(disk, path, file, header);
        } catch (IOException | RuntimeException e) {
            file.close();
            throw e;
        }
    }

    static Segment open(Disk disk, Path path, long number, boolean isWritable) throws IOException {
        if (!Files.exists(path)) {
            throw new CorruptDataException(path + " is missing");
        }
        var file = isWritable ? disk.open(path, READ, WRITE) : disk.open(path, READ);
        try {
            var header = ByteBuffer.allocate(HEADER_BYTES);
            read(file, path, header, 0);
            if (header.getInt(0) != crc(header, 0, HEADER_BYTES) || header.getLong(12) != number) {
                throw new CorruptDataException("checksum mismatch in the header of " + path);
            }
            return new Segment(disk, path, file, header);
        } catch (IOException | RuntimeException e) {
            file.close();
            throw e;
        }
    }

    /**
     * Creates the object for an old segment from the summary in its index file, without reading the segment. Empty if
     * the segment's file is missing or does not match the summary.
     */
    static Optional<Segment> of(Disk disk, Path path, long number, SegmentIndexFile.Summary summary)
            throws IOException {
        if (!Files.exists(path)) {
            return Optional.empty();
        }
        var segment = new Segment(disk, path, null, ByteBuffer.wrap(summary.segmentHeader()));
        segment.length = summary.length();
        segment.indexFile = summary.file();
        return segment.number == number && segment.fileBytes >= segment.length
                ? Optional.of(segment)
                : Optional.empty();
    }

    /** The first {@link #HEADER_BYTES} of the file. The caller must not modify them. */
    byte[] header() {
        return header;
    }

    /** The segment's index file; null if it has none yet. */
    @Nullable
    SegmentIndexFile indexFile() {
        return indexFile;
    }

    /** Records that the segment, which gets no more frames, now has an index file, and closes the segment's file. */
    void indexedBy(SegmentIndexFile written) throws IOException {
        var open = openFile();
        indexFile = written;
        file = null;
        open.close();
    }

    private FileChannel openFile() {
        var open = file;
        if (open == null) {
            throw Invariant.broken("segment %d is scanned or written although it has an index file", number);
        }
        return open;
    }

    int length() {
        return length;
    }

    /** The size on disk, with preallocated space. May be called from any thread. */
    int fileBytes() {
        return fileBytes;
    }

    // ---- recovery -----------------------------------------------------------------------------------------------

    /**
     * Reads the whole file, verifies its checksums, and finds the segment's {@link #length()}.
     *
     * @param durableLength the offset up to which frames are known to have been fsynced, and so cannot be torn
     * @param content a heap buffer of at least {@link #fileBytes}
     * @param records gets the key of each record, even of a corrupt one, with its {@link Location}, in order
     * @param corrupt collects the corrupt records
     * @throws CorruptDataException if there is corruption that cannot be attributed to certain records
     */
    void scan(int durableLength, ByteBuffer content, ObjLongConsumer<SegmentRecord.Key> records, CorruptRecords corrupt)
            throws IOException {
        read(openFile(), path, content.clear().limit(fileBytes), 0);
        var end = new SegmentScanner(path, number, frames, content).scan(durableLength, records, corrupt);
        lastFrame = end.lastFrame();
        length = end.length();
    }

    /**
     * Writes the last frame again, so that the next fsync makes it durable. An earlier process may have failed to fsync
     * the frame, and the page cache can then hold it as clean data that is not on the disk.
     */
    void rewriteLastFrame() throws IOException {
        var frame = ByteBuffer.allocate(length - lastFrame);
        read(openFile(), path, frame, lastFrame);
        write(openFile(), frame.flip(), lastFrame);
    }

    /** Truncates the file after the last durable frame. The truncation is durable after the next {@link #sync}. */
    void truncate() throws IOException {
        openFile().truncate(length);
        fileBytes = length;
    }

    // ---- writing ------------------------------------------------------------------------------------------------

    /**
     * Writes a frame after the last durable one. It is durable once {@link #commit} has returned.
     *
     * @param frame a buffer of at least {@link Frames#maxFrameBytes}
     * @return the records' locations
     */
    long[] write(List<SegmentRecord> records, ByteBuffer frame) throws IOException {
        long[] locations = frames.encode(records, frame, number, length);
        write(openFile(), frame, length);
        fileBytes = Math.max(fileBytes, length + frame.limit());
        return locations;
    }

    /** Extends the file to this size, with zeros. */
    @SuppressWarnings("NonAtomicVolatileUpdate") // Only one thread writes.
    void preallocate(int size) throws IOException {
        while (fileBytes < size) {
            int bytes = Math.min(size - fileBytes, ZEROS.capacity());
            write(openFile(), ZEROS.slice(0, bytes), fileBytes);
            fileBytes += bytes;
        }
    }

    /** Makes the frame that was written durable. */
    void commit(int frameEnd) throws IOException {
        Invariant.check(
                length < frameEnd && frameEnd <= fileBytes,
                "the bytes from %d to %d are committed, but were not written",
                length,
                frameEnd);
        sync();
        length = frameEnd;
    }

    void sync() throws IOException {
        if (disk.syncsFrames()) {
            openFile().force(false);
        }
    }

    static void write(FileChannel file, ByteBuffer bytes, int offset) throws IOException {
        while (bytes.hasRemaining()) {
            int at = bytes.position();
            int count = bytes.isDirect() ? bytes.remaining() : Math.min(bytes.remaining(), MAX_TRANSFER_BYTES);
            bytes.position(at + file.write(bytes.slice(at, count), offset + at));
        }
    }

    // ---- reading ------------------------------------------------------------------------------------------------

    /**
     * Reads the records at {@code locations[from]} to {@code locations[to - 1]} with one system call, and adds them to
     * a list. The locations must be in ascending order.
     */
    void read(long[] locations, int from, int to, List<SegmentRecord> records) throws IOException {
        int start = Location.offset(locations[from]);
        var bytes = ByteBuffer.allocate(Math.min(Location.end(locations[to - 1]), length) - start);
        readAt(bytes, start);
        frames.toggleSalt(bytes, start);
        for (int i = from; i < to; i++) {
            int at = Location.offset(locations[i]) - start;
            if (!frames.isIntactRecord(
                    bytes, at, Math.min(at + Location.length(locations[i]), bytes.limit()), start + at)) {
                throw checksumMismatch(path, start + at);
            }
            int size = bytes.getInt(at + 4);
            records.add(SegmentRecord.decode(
                    bytes.slice(at + Frames.RECORD_HEADER_BYTES, size - Frames.RECORD_HEADER_BYTES)));
        }
    }

    private void readAt(ByteBuffer bytes, int offset) throws IOException {
        var open = file;
        if (open != null) {
            try {
                read(open, path, bytes, offset);
                return;
            } catch (ClosedChannelException e) {
                if (file != null) {
                    throw e;
                }
                // The file was closed because the segment has just got its index file. Open it again below.
            }
        }
        try (var reopened = disk.open(path, READ)) {
            read(reopened, path, bytes.clear(), offset);
        }
    }

    /** Fills a buffer whose position is 0. */
    static void read(FileChannel file, Path path, ByteBuffer bytes, int offset) throws IOException {
        while (bytes.hasRemaining()) {
            int at = bytes.position();
            int count = file.read(bytes.slice(at, Math.min(bytes.remaining(), MAX_TRANSFER_BYTES)), offset + at);
            if (count < 0) {
                throw new CorruptDataException(
                        path + " has fewer than the " + (offset + bytes.limit()) + " bytes written");
            }
            bytes.position(at + count);
        }
    }

    static CorruptDataException checksumMismatch(Path path, int offset) {
        return new CorruptDataException("checksum mismatch at byte " + offset + " of " + path);
    }

    /** The CRC of a structure without its first four bytes, which are for the checksum. */
    static int crc(ByteBuffer bytes, int at, int size) {
        var crc = new CRC32C();
        crc.update(bytes.slice(at + Integer.BYTES, size - Integer.BYTES));
        return (int) crc.getValue();
    }

    @Override
    public void close() throws IOException {
        var open = file;
        if (open != null) {
            open.close();
        }
    }

    Path path() {
        return path;
    }

    void delete() throws IOException {
        close();
        Files.deleteIfExists(path);
    }
}
