package io.aitta.tools.backup;

import io.aitta.common.Invariant;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.zip.CRC32C;

/**
 * Writes one segment: the magic number of its {@link BackupFormat}, followed by records. Each record is compressed, and
 * prefixed with the length and CRC32C of the result (4 bytes each, big-endian). Not thread-safe.
 */
final class ChunkWriter implements AutoCloseable {
    static final int HEADER_BYTES = 2 * Integer.BYTES;

    private final BackupStorage.Upload out;
    private final CRC32C whole = new CRC32C();
    private long bytes;

    ChunkWriter(BackupStorage storage, String name) throws IOException {
        this.out = storage.create(name);
    }

    /** Appends an encoded {@code BackupRecord}, and returns the number of bytes by which the file has grown. */
    long write(byte[] record) throws IOException {
        long before = bytes;
        if (bytes == 0) {
            append(BackupFormat.magic());
        }
        byte[] payload = BackupFormat.compress(record);
        // Reading the file back compares only its checksum, which is computed after the compression.
        Invariant.check(
                Arrays.equals(BackupFormat.decompress(payload, record.length), record),
                "a compressed record differs from its original");
        var crc = new CRC32C();
        crc.update(payload);
        append(ByteBuffer.allocate(HEADER_BYTES)
                .putInt(payload.length)
                .putInt((int) crc.getValue())
                .array());
        append(payload);
        return bytes - before;
    }

    private void append(byte[] part) throws IOException {
        whole.update(part);
        bytes += part.length;
        out.write(part);
    }

    long bytes() {
        return bytes;
    }

    /** The CRC32C of the file so far. */
    long checksum() {
        return whole.getValue();
    }

    /**
     * Commits the file after its last record. If another run has resumed the same backup and committed this segment
     * first, that run's file is kept.
     */
    void finish() throws IOException {
        out.commit();
    }

    @Override
    public void close() throws IOException {
        out.close();
    }
}
