package io.aitta.storage.journal;

import io.aitta.common.CorruptDataException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Path;

/**
 * Records which segments exist, so that a lost or truncated file is not mistaken for a shorter log. The manifest is
 * overwritten in place, like PostgreSQL's control file: it fits into one sector, so the write is atomic and needs no
 * free space.
 *
 * <pre>
 *   checksum (4)  version (4)  first (8)  last (8)  durable length (4)
 * </pre>
 *
 * @param durableLength the last segment has at least this length. It is updated when the log is opened and closed and
 *     when segments change, not with each commit
 */
record SegmentManifest(long first, long last, int durableLength) {
    /** The version of the manifest, the segments and their records. */
    private static final int VERSION = 2;

    private static final int BYTES = 28;

    /** @throws JournalException if the log has a different version */
    static SegmentManifest read(FileChannel file, Path path) throws IOException {
        var bytes = ByteBuffer.allocate(BYTES);
        Segment.read(file, path, bytes, 0);
        if (bytes.getInt(0) != Segment.crc(bytes, 0, BYTES)) {
            throw new CorruptDataException("checksum mismatch in " + path);
        }
        if (bytes.getInt(4) != VERSION) {
            throw JournalException.otherVersion("segments", bytes.getInt(4), VERSION);
        }
        return new SegmentManifest(bytes.getLong(8), bytes.getLong(16), bytes.getInt(24));
    }

    ByteBuffer encode() {
        var bytes = ByteBuffer.allocate(BYTES);
        bytes.putInt(4, VERSION).putLong(8, first).putLong(16, last).putInt(24, durableLength);
        return bytes.putInt(0, Segment.crc(bytes, 0, BYTES));
    }

    void write(FileChannel file) throws IOException {
        Segment.write(file, encode(), 0);
        file.force(false);
    }
}
