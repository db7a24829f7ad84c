package io.aitta.storage.journal;

import static java.nio.file.StandardOpenOption.CREATE_NEW;
import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.WRITE;

import io.aitta.storage.rocksdb.CorruptDataException;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.OpenOption;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.List;
import java.util.function.ObjLongConsumer;
import java.util.zip.CRC32C;

/**
 * One file of a {@link SegmentLog}. A frame is one group commit, and is atomic.
 *
 * <pre>
 *   file     header  frame...  zeros
 *   header   checksum (4)  salt (4)  number (8)  length of the previous segment (4)
 *   frame    checksum (4)  salt (4)  length of the frame (4)  record...
 *   record   checksum (4)  length of the record (4)  {@link SegmentRecord}
 * </pre>
 *
 * A checksum is the CRC-32C of the rest of the header, of the frame's first 12 bytes, or of the record. It is combined
 * with the offset and the file's random salt, so that neither misplaced data nor a user's value can pass for a frame.
 *
 * <p>One thread writes. Any thread may {@link #read} what is durable.
 */
final class Segment implements Closeable {
    static final int HEADER_BYTES = 20;
    private static final int FRAME_HEADER_BYTES = 12;
    private static final int RECORD_HEADER_BYTES = 8;
    /** The unit that a disk writes atomically. */
    private static final int SECTOR_BYTES = 512;
    /** The JDK keeps a direct buffer of the size of a thread's largest read. */
    private static final int MAX_READ_BYTES = 1 << 20;

    /** One page. Linux caches a larger write as one folio, all of which each small frame would then make dirty. */
    private static final ByteBuffer ZEROS = ByteBuffer.allocateDirect(4096);

    private static final SecureRandom RANDOM = new SecureRandom();

    /** Opens files and directories. Tests inject disk faults here. */
    interface Disk {
        Disk REAL = FileChannel::open;

        FileChannel open(Path path, OpenOption... options) throws IOException;
    }

    final long number;
    final int previousLength;
    private final Path path;
    private final FileChannel file;
    private final int salt;

    /** The end of the last durable frame. */
    private int length = HEADER_BYTES;
    /** The offset of the last frame that {@link #scan} found. */
    private int lastFrame = HEADER_BYTES;

    private volatile int fileBytes;
    /** The size of the records that the index refers to. */
    int liveBytes;

    private Segment(Path path, FileChannel file, ByteBuffer header) throws IOException {
        this.path = path;
        this.file = file;
        salt = header.getInt(4);
        number = header.getLong(8);
        previousLength = header.getInt(16);
        fileBytes = (int) Math.min(file.size(), Location.MAX_SEGMENT_BYTES);
    }

    /**
     * Creates an empty segment, replacing any leftover from an earlier attempt. Its directory entry is durable on
     * return.
     */
    static Segment create(Disk disk, Path path, long number, int previousLength) throws IOException {
        Files.deleteIfExists(path);
        var header = ByteBuffer.allocate(HEADER_BYTES);
        header.putInt(4, RANDOM.nextInt()).putLong(8, number).putInt(16, previousLength);
        header.putInt(0, crc(header, 0, HEADER_BYTES));
        var file = disk.open(path, CREATE_NEW, READ, WRITE);
        try (var directory = disk.open(path.getParent(), READ)) {
            write(file, header, 0);
            file.force(false);
            directory.force(true);
            return new Segment(path, file, header);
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
            if (header.getInt(0) != crc(header, 0, HEADER_BYTES) || header.getLong(8) != number) {
                throw new CorruptDataException("checksum mismatch in the header of " + path);
            }
            return new Segment(path, file, header);
        } catch (IOException | RuntimeException e) {
            file.close();
            throw e;
        }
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
     * Reads the whole file, checks it, and finds its length.
     *
     * @param durableLength up to here, frames are known to have been fsynced
     * @param content a heap buffer of at least {@link #fileBytes}
     * @param records gets each record with its {@link Location}, in order
     * @throws CorruptDataException unless all frames are intact, except a last one that a crash has torn
     */
    void scan(int durableLength, ByteBuffer content, ObjLongConsumer<SegmentRecord.Key> records) throws IOException {
        read(file, path, content.clear().limit(fileBytes), 0);
        while (isIntactFrame(content, length)) {
            int end = length + content.getInt(length + 8);
            for (int at = length + FRAME_HEADER_BYTES; at < end; at += content.getInt(at + 4)) {
                var key = SegmentRecord.Key.decode(content.position(at + RECORD_HEADER_BYTES));
                records.accept(key, Location.of(number, at, content.getInt(at + 4)));
            }
            lastFrame = length;
            length = end;
        }
        if (length < durableLength || !isTornTail(content)) {
            throw length == fileBytes
                    ? new CorruptDataException(path + " has " + length + " of the " + durableLength + " bytes written")
                    : checksumMismatch(length);
        }
    }

    private boolean isFrameHeader(ByteBuffer content, int at) {
        return at + FRAME_HEADER_BYTES <= content.limit()
                && content.getInt(at + 4) == salt
                && content.getInt(at) == checksum(content, at, FRAME_HEADER_BYTES, at);
    }

    private boolean isIntactFrame(ByteBuffer content, int start) {
        if (!isFrameHeader(content, start) || content.getInt(start + 8) > content.limit() - start) {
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
        int size = limit - at < RECORD_HEADER_BYTES ? 0 : bytes.getInt(at + 4);
        return size > RECORD_HEADER_BYTES
                && size <= limit - at
                && bytes.getInt(at) == checksum(bytes, at, size, offset);
    }

    /**
     * Whether the bytes after the last intact frame are a torn write rather than corruption. Each frame is fsynced
     * before the next is written, so only the last can be torn. A torn frame is missing whole sectors, which read as
     * zeros or lie past the end of the file; a bad frame with all its sectors was corrupted later. etcd's WAL uses the
     * same rule.
     */
    private boolean isTornTail(ByteBuffer content) {
        for (int at = length + 1; at < content.limit(); at++) {
            if (isFrameHeader(content, at)) {
                return false;
            }
        }
        int end = length + (isFrameHeader(content, length) ? content.getInt(length + 8) : FRAME_HEADER_BYTES);
        boolean lacksSector = end > content.limit();
        for (int at = length; at < end && !lacksSector; ) {
            int sectorEnd = Math.min((at / SECTOR_BYTES + 1) * SECTOR_BYTES, content.limit());
            lacksSector = content.slice(at, sectorEnd - at).equals(ZEROS.slice(0, sectorEnd - at));
            at = sectorEnd;
        }
        return lacksSector;
    }

    /**
     * Writes the last frame again, for the next fsync. An earlier process may have failed to fsync it, and then the
     * page cache can hold it as clean data that is not on the disk.
     */
    void rewriteLastFrame() throws IOException {
        var frame = ByteBuffer.allocate(length - lastFrame);
        read(file, path, frame, lastFrame);
        write(file, frame.flip(), lastFrame);
    }

    /** Truncates the file after the last durable frame. The truncation is durable after the next {@link #sync}. */
    void truncate() throws IOException {
        file.truncate(length);
        fileBytes = length;
    }

    // ---- writing ------------------------------------------------------------------------------------------------

    /** An upper bound on the size of a frame with these records. */
    static long maxFrameBytes(List<SegmentRecord> records) {
        long bytes = FRAME_HEADER_BYTES;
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
            frame.putInt(at + 4, size).putInt(at, checksum(frame, at, size, length + at));
            locations[i] = Location.of(number, length + at, size);
        }
        frame.flip().putInt(4, salt).putInt(8, frame.limit());
        frame.putInt(0, checksum(frame, 0, FRAME_HEADER_BYTES, length));
        write(file, frame, length);
        fileBytes = Math.max(fileBytes, length + frame.limit());
        return locations;
    }

    /** Extends the file to this size, with zeros. */
    void preallocate(int size) throws IOException {
        while (fileBytes < size) {
            int bytes = Math.min(size - fileBytes, ZEROS.capacity());
            write(file, ZEROS.slice(0, bytes), fileBytes);
            fileBytes += bytes;
        }
    }

    /** Makes the frame that was written durable. */
    void commit(int frameEnd) throws IOException {
        sync();
        length = frameEnd;
    }

    void sync() throws IOException {
        file.force(false);
    }

    static void write(FileChannel file, ByteBuffer bytes, int offset) throws IOException {
        while (bytes.hasRemaining()) {
            file.write(bytes, offset + bytes.position());
        }
    }

    // ---- reading ------------------------------------------------------------------------------------------------

    /** Reads records with one system call, and adds them to a list. Their locations are in ascending order. */
    void read(long[] locations, int from, int to, List<SegmentRecord> records) throws IOException {
        int start = Location.offset(locations[from]);
        var bytes = ByteBuffer.allocate(Location.end(locations[to - 1]) - start);
        read(file, path, bytes, start);
        for (int i = from; i < to; i++) {
            int at = Location.offset(locations[i]) - start;
            int size = Location.length(locations[i]);
            if (!isIntactRecord(bytes, at, at + size, start + at)) {
                throw checksumMismatch(start + at);
            }
            records.add(SegmentRecord.decode(bytes.slice(at + RECORD_HEADER_BYTES, size - RECORD_HEADER_BYTES)));
        }
    }

    /** Fills a buffer whose position is 0. */
    static void read(FileChannel file, Path path, ByteBuffer bytes, int offset) throws IOException {
        while (bytes.hasRemaining()) {
            int at = bytes.position();
            int count = file.read(bytes.slice(at, Math.min(bytes.remaining(), MAX_READ_BYTES)), offset + at);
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
        return crc(bytes, at, size) ^ salt ^ offset;
    }

    /** The CRC of a structure without its first four bytes, which are for the checksum. */
    static int crc(ByteBuffer bytes, int at, int size) {
        var crc = new CRC32C();
        crc.update(bytes.slice(at + Integer.BYTES, size - Integer.BYTES));
        return (int) crc.getValue();
    }

    @Override
    public void close() throws IOException {
        file.close();
    }

    void delete() throws IOException {
        close();
        Files.delete(path);
    }
}
