package io.aitta.storage.journal;

import io.aitta.common.CorruptDataException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.function.BooleanSupplier;
import java.util.function.ObjLongConsumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** One pass over the content of a {@link Segment}, which finds its records, and tells a torn end from corruption. */
final class SegmentScanner {
    private static final Logger LOG = LoggerFactory.getLogger(SegmentScanner.class);

    /** The offsets at which the last complete frame begins and ends. */
    record End(int lastFrame, int length) {}

    private final Path path;
    private final long number;
    private final Frames frames;
    private final ByteBuffer content;

    /** The offset up to which the file has been scanned. */
    private int length = Segment.HEADER_BYTES;

    /** @param content the whole file. The scan changes it */
    SegmentScanner(Path path, long number, Frames frames, ByteBuffer content) {
        this.path = path;
        this.number = number;
        this.frames = frames;
        this.content = content;
    }

    /** See {@link Segment#scan}. */
    End scan(int durableLength, ObjLongConsumer<SegmentRecord.Key> records, CorruptRecords corrupt) throws IOException {
        int lastFrame = length;
        frames.toggleSalt(content, 0);
        while (true) {
            boolean isIntact = frames.isIntactFrame(content, length);
            if (!isIntact && length >= durableLength && isTornTail()) {
                break;
            }
            if (length == content.limit()) {
                throw new CorruptDataException(path + " has " + length + " of the " + durableLength + " bytes written");
            }
            int end = isIntact ? length + content.getInt(length + 8) : endOfCorruptFrame();
            for (int at = length + Frames.FRAME_HEADER_BYTES; at < end; at += content.getInt(at + 4)) {
                boolean isCorrupt = !isIntact && !frames.isIntactRecord(content, at, end, at);
                if (isCorrupt) {
                    recoverKey(at, end);
                }
                var key = SegmentRecord.Key.decode(content.position(at + Frames.RECORD_HEADER_BYTES));
                long location = Location.of(number, at, content.getInt(at + 4));
                records.accept(key, location);
                if (isCorrupt) {
                    corrupt.add(new CorruptRecords.CorruptRecord(key, location, Segment.checksumMismatch(path, at)));
                }
            }
            lastFrame = length;
            length = Frames.aligned(end);
        }
        if (!frames.isUnwritten(content, length, content.limit())) {
            LOG.warn(
                    "Dropping an incomplete write at byte {} of {}. Some of its sectors are missing, as after a crash"
                            + " before its fsync; such a write was never acknowledged",
                    length,
                    path);
        }
        return new End(lastFrame, length);
    }

    private int endOfCorruptFrame() throws CorruptDataException {
        if (!frames.isFrameHeader(content, length)) {
            correctOneBit(length, Frames.FRAME_HEADER_BYTES, () -> frames.isFrameHeader(content, length));
            LOG.warn("Corrected a flipped bit in the frame header at byte {} of {}. Check the disk", length, path);
        }
        if (Frames.aligned(content.getInt(length + 8)) > content.limit() - length) {
            throw Segment.checksumMismatch(path, length);
        }
        return length + content.getInt(length + 8);
    }

    private void recoverKey(int at, int end) throws CorruptDataException {
        if (end - at < Frames.RECORD_HEADER_BYTES + SegmentRecord.Key.FIXED_BYTES) {
            throw Segment.checksumMismatch(path, at);
        }
        if (!frames.hasIntactKey(content, at, end, at)) {
            int bytes = Math.min(Frames.keyEnd(content, at), Frames.RECORD_HEADER_BYTES + SegmentRecord.Key.MAX_BYTES);
            correctOneBit(at, bytes, () -> frames.hasIntactKey(content, at, end, at));
        }
    }

    /**
     * Finds the single flipped bit that keeps a header from matching its checksum, and corrects it in the buffer.
     * Throws if there is no such bit. For a header of 100 bytes, other corruption is mistaken for a single flipped bit
     * with a probability of 2 in 10 million.
     */
    private void correctOneBit(int at, int bytes, BooleanSupplier isIntact) throws CorruptDataException {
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
        throw Segment.checksumMismatch(path, at);
    }

    /**
     * Whether the bytes after the last intact frame are a torn write rather than corruption. Each frame is fsynced
     * before the next is written, so only the last can be torn. A torn frame is missing whole sectors, which read as
     * zeros or lie past the end of the file; a bad frame with all its sectors was corrupted later. etcd's WAL uses the
     * same rule.
     */
    private boolean isTornTail() {
        for (int at = length + Frames.ALIGNMENT; at < content.limit(); at += Frames.ALIGNMENT) {
            if (frames.isFrameHeader(content, at)) {
                return false;
            }
        }
        int end = Frames.aligned(length
                + (frames.isFrameHeader(content, length) ? content.getInt(length + 8) : Frames.FRAME_HEADER_BYTES));
        boolean lacksSector = end > content.limit();
        for (int at = length; at < end && !lacksSector; ) {
            int sectorEnd = Math.min((at / Frames.SECTOR_BYTES + 1) * Frames.SECTOR_BYTES, content.limit());
            lacksSector = frames.isUnwritten(content, at, sectorEnd);
            at = sectorEnd;
        }
        return lacksSector;
    }
}
