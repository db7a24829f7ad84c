package io.aitta.storage.journal;

import static java.nio.file.StandardOpenOption.CREATE_NEW;
import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.WRITE;
import static java.util.Objects.requireNonNull;

import io.aitta.common.CorruptDataException;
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
import java.util.function.BooleanSupplier;
import java.util.function.ObjLongConsumer;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One file of a {@link SegmentLog}. A frame is one group commit, and is atomic.
 *
 * <pre>
 *   file     header  frame...  zeros
 *   header   checksum (4)  salt (8)  number (8)  length of the previous segment (4)
 *   frame    checksum (4)  low half of the salt (4)  length (4)  record...  zeros up to a multiple of 8 bytes
 *   record   checksum (4)  length (4)  CRC-32C of the rest (4)  {@link SegmentRecord}
 * </pre>
 *
 * A checksum is the CRC-32C of the rest of the header, of the frame's first 12 bytes, or of the record up to the end of
 * its {@link SegmentRecord.Key}. So recovery can tell which record is corrupt. The checksums of frames and records are
 * XORed with their offset and the low half of the file's random salt, so that neither misplaced data nor a user's value
 * can pass for a frame.
 *
 * <p>Finally, wherever a frame covers the first 8 bytes of a sector, they are XORed with the salt. A frame's part of a
 * sector thus always has the salt in it, and does not look unwritten even if its data is all zeros.
 *
 * <p>One thread writes. Any thread may {@link #read} what is durable.
 */
final class Segment implements Closeable {
    static final int HEADER_BYTES = 24;
    private static final int FRAME_HEADER_BYTES = 12;
    private static final int RECORD_HEADER_BYTES = 12;
    /**
     * Frames begin and end at multiples of this many bytes, so that a frame's part of a sector is never shorter than
     * the salt.
     */
    private static final int ALIGNMENT = Long.BYTES;
    /** These bits are set in every salt, so that a few flipped bits cannot turn a salt into zeros. */
    private static final long SALT_BITS = 0x0101010101010101L;
    /** The unit that a disk writes atomically. */
    private static final int SECTOR_BYTES = 512;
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

    private static final Logger LOG = LoggerFactory.getLogger(Segment.class);
    private static final SecureRandom RANDOM = new SecureRandom();

    /** Opens files and directories. Tests inject disk faults here. */
    interface Disk {
        Disk REAL = FileChannel::open;

        FileChannel open(Path path, OpenOption... options) throws IOException;
    }

    final long number;
    final int previousLength;
    private final Disk disk;
    private final Path path;
    private final byte[] header;
    private final long salt;

    /**
     * The open segment file; null once the segment has an index file. Each read then opens the file again, so that old
     * segments need no file descriptors.
     */
    private volatile @Nullable FileChannel file;

    private volatile @Nullable SegmentIndexFile indexFile;

    /** The offset in the file at which the last durable frame ends. */
    private volatile int length = HEADER_BYTES;
    /** The offset of the last frame that {@link #scan} found. */
    private int lastFrame = HEADER_BYTES;

    private volatile int fileBytes;
    /** The total size of this segment's live records: those that the {@link SegmentIndex} refers to. */
    int liveBytes;

    @SuppressWarnings("ByteBufferBackingArray") // Every caller passes a heap buffer that covers its whole array.
    private Segment(Disk disk, Path path, @Nullable FileChannel file, ByteBuffer header) throws IOException {
        this.disk = disk;
        this.path = path;
        this.file = file;
        this.header = header.array();
        salt = header.getLong(4);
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
        return requireNonNull(file, "a segment with an index file is neither scanned nor written");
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
        toggleSalt(content, 0);
        while (true) {
            boolean isIntact = isIntactFrame(content, length);
            if (!isIntact && length >= durableLength && isTornTail(content)) {
                break;
            }
            if (length == fileBytes) {
                throw new CorruptDataException(path + " has " + length + " of the " + durableLength + " bytes written");
            }
            int end = isIntact ? length + content.getInt(length + 8) : endOfCorruptFrame(content);
            for (int at = length + FRAME_HEADER_BYTES; at < end; at += content.getInt(at + 4)) {
                boolean isCorrupt = !isIntact && !isIntactRecord(content, at, end, at);
                if (isCorrupt) {
                    recoverKey(content, at, end);
                }
                var key = SegmentRecord.Key.decode(content.position(at + RECORD_HEADER_BYTES));
                long location = Location.of(number, at, content.getInt(at + 4));
                records.accept(key, location);
                if (isCorrupt) {
                    corrupt.add(new CorruptRecords.Found(key, location, checksumMismatch(at)));
                }
            }
            lastFrame = length;
            length = aligned(end);
        }
        if (!isUnwritten(content, length, fileBytes)) {
            LOG.warn(
                    "Dropping an incomplete write at byte {} of {}. Some of its sectors are missing, as after a crash"
                            + " before its fsync; such a write was never acknowledged",
                    length,
                    path);
        }
    }

    private int endOfCorruptFrame(ByteBuffer content) throws CorruptDataException {
        if (!isFrameHeader(content, length)) {
            correctOneBit(content, length, FRAME_HEADER_BYTES, () -> isFrameHeader(content, length));
            LOG.warn("Corrected a flipped bit in the frame header at byte {} of {}. Check the disk", length, path);
        }
        if (aligned(content.getInt(length + 8)) > content.limit() - length) {
            throw checksumMismatch(length);
        }
        return length + content.getInt(length + 8);
    }

    private void recoverKey(ByteBuffer content, int at, int end) throws CorruptDataException {
        if (end - at < RECORD_HEADER_BYTES + SegmentRecord.Key.FIXED_BYTES) {
            throw checksumMismatch(at);
        }
        if (!hasIntactKey(content, at, end, at)) {
            int bytes = Math.min(keyEnd(content, at), RECORD_HEADER_BYTES + SegmentRecord.Key.MAX_BYTES);
            correctOneBit(content, at, bytes, () -> hasIntactKey(content, at, end, at));
        }
    }

    /**
     * Finds the single flipped bit that keeps a header from matching its checksum, and corrects it in the buffer.
     * Throws if there is no such bit. For a header of 100 bytes, other corruption is mistaken for a single flipped bit
     * with a probability of 2 in 10 million.
     */
    private void correctOneBit(ByteBuffer content, int at, int bytes, BooleanSupplier isIntact)
            throws CorruptDataException {
        for (int i = at; i < Math.min(at + bytes, content.limit()); i++) {
            byte found = content.get(i);
            for (int bit = 0; bit < Byte.SIZE; bit++) {
                content.put(i, (byte) (found ^ 1 << bit));
                if (isIntact.getAsBoolean()) {
                    return;
                }
            }
            content.put(i, found);
        }
        throw checksumMismatch(at);
    }

    private boolean isFrameHeader(ByteBuffer content, int at) {
        return at + FRAME_HEADER_BYTES <= content.limit()
                && content.getInt(at + 4) == (int) salt
                && content.getInt(at + 8) >= FRAME_HEADER_BYTES
                && content.getInt(at) == checksum(content, at, FRAME_HEADER_BYTES, at);
    }

    private boolean isIntactFrame(ByteBuffer content, int start) {
        if (!isFrameHeader(content, start) || aligned(content.getInt(start + 8)) > content.limit() - start) {
            return false;
        }
        int end = start + content.getInt(start + 8);
        int at = start + FRAME_HEADER_BYTES;
        while (at < end && isIntactRecord(content, at, end, at)) {
            at += content.getInt(at + 4);
        }
        return at == end;
    }

    private boolean isIntactRecord(ByteBuffer bytes, int at, int limit, int offset) {
        return hasIntactKey(bytes, at, limit, offset)
                && bytes.getInt(at + 8) == crc(bytes, at + 8, bytes.getInt(at + 4) - 8);
    }

    private boolean hasIntactKey(ByteBuffer bytes, int at, int limit, int offset) {
        return limit - at >= RECORD_HEADER_BYTES + SegmentRecord.Key.FIXED_BYTES
                && keyEnd(bytes, at) <= bytes.getInt(at + 4)
                && bytes.getInt(at + 4) <= limit - at
                && bytes.getInt(at) == checksum(bytes, at, keyEnd(bytes, at), offset);
    }

    /** The size of a record up to the end of its key. */
    private static int keyEnd(ByteBuffer bytes, int at) {
        return RECORD_HEADER_BYTES + SegmentRecord.Key.sizeAt(bytes, at + RECORD_HEADER_BYTES);
    }

    /**
     * Whether the bytes after the last intact frame are a torn write rather than corruption. Each frame is fsynced
     * before the next is written, so only the last can be torn. A torn frame is missing whole sectors, which read as
     * zeros or lie past the end of the file; a bad frame with all its sectors was corrupted later. etcd's WAL uses the
     * same rule.
     */
    private boolean isTornTail(ByteBuffer content) {
        for (int at = length + ALIGNMENT; at < content.limit(); at += ALIGNMENT) {
            if (isFrameHeader(content, at)) {
                return false;
            }
        }
        int end = aligned(length + (isFrameHeader(content, length) ? content.getInt(length + 8) : FRAME_HEADER_BYTES));
        boolean lacksSector = end > content.limit();
        for (int at = length; at < end && !lacksSector; ) {
            int sectorEnd = Math.min((at / SECTOR_BYTES + 1) * SECTOR_BYTES, content.limit());
            lacksSector = isUnwritten(content, at, sectorEnd);
            at = sectorEnd;
        }
        return lacksSector;
    }

    /**
     * Whether the file has only zeros in this range, allowing for one flipped bit. The {@code content} must have had
     * its salt toggled.
     */
    private boolean isUnwritten(ByteBuffer content, int from, int to) {
        int bits = 0;
        for (int at = from; at < to && bits <= 1; at++) {
            bits += Integer.bitCount((content.get(at) ^ saltAt(at)) & 0xff);
        }
        return bits <= 1;
    }

    /**
     * XORs the first 8 bytes of each sector with the salt, which either adds the salt or removes it. The buffer holds
     * the bytes of the file from {@code offset} on.
     */
    private void toggleSalt(ByteBuffer bytes, int offset) {
        for (int sector = -(offset % SECTOR_BYTES); sector < bytes.limit(); sector += SECTOR_BYTES) {
            if (sector >= 0 && sector + Long.BYTES <= bytes.limit()) {
                bytes.putLong(sector, bytes.getLong(sector) ^ salt);
                continue;
            }
            for (int at = Math.max(sector, 0); at < Math.min(sector + Long.BYTES, bytes.limit()); at++) {
                bytes.put(at, (byte) (bytes.get(at) ^ saltAt(offset + at)));
            }
        }
    }

    private byte saltAt(int offset) {
        int inSector = offset % SECTOR_BYTES;
        return inSector < Long.BYTES ? (byte) (salt >>> (Long.BYTES - 1 - inSector) * Byte.SIZE) : 0;
    }

    private static int aligned(int bytes) {
        return (bytes + ALIGNMENT - 1) & -ALIGNMENT;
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

    /** An upper bound on the size of a frame with these records. */
    static long maxFrameBytes(List<SegmentRecord> records) {
        long bytes = FRAME_HEADER_BYTES + ALIGNMENT;
        for (var record : records) {
            bytes += RECORD_HEADER_BYTES + record.maxBytes();
        }
        return bytes;
    }

    /**
     * Writes a frame after the last durable one. It is durable once {@link #commit} has returned.
     *
     * @param frame a buffer of at least {@link #maxFrameBytes}
     * @return the records' locations
     */
    long[] write(List<SegmentRecord> records, ByteBuffer frame) throws IOException {
        var locations = new long[records.size()];
        frame.clear().position(FRAME_HEADER_BYTES);
        for (int i = 0; i < locations.length; i++) {
            int at = frame.position();
            records.get(i).encode(frame.position(at + RECORD_HEADER_BYTES));
            int size = frame.position() - at;
            frame.putInt(at + 4, size).putInt(at + 8, crc(frame, at + 8, size - 8));
            frame.putInt(at, checksum(frame, at, keyEnd(frame, at), length + at));
            locations[i] = Location.of(number, length + at, size);
        }
        frame.putInt(4, (int) salt).putInt(8, frame.position());
        frame.putInt(0, checksum(frame, 0, FRAME_HEADER_BYTES, length));
        while (frame.position() % ALIGNMENT != 0) {
            frame.put((byte) 0);
        }
        toggleSalt(frame.flip(), length);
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
        sync();
        length = frameEnd;
    }

    void sync() throws IOException {
        openFile().force(false);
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
        toggleSalt(bytes, start);
        for (int i = from; i < to; i++) {
            int at = Location.offset(locations[i]) - start;
            if (!isIntactRecord(bytes, at, Math.min(at + Location.length(locations[i]), bytes.limit()), start + at)) {
                throw checksumMismatch(start + at);
            }
            int size = bytes.getInt(at + 4);
            records.add(SegmentRecord.decode(bytes.slice(at + RECORD_HEADER_BYTES, size - RECORD_HEADER_BYTES)));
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

    private CorruptDataException checksumMismatch(int offset) {
        return new CorruptDataException("checksum mismatch at byte " + offset + " of " + path);
    }

    private int checksum(ByteBuffer bytes, int at, int size, int offset) {
        return crc(bytes, at, size) ^ (int) salt ^ offset;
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

    void delete() throws IOException {
        close();
        Files.delete(path);
    }
}
