package io.aitta.backup;

import io.aitta.proto.v1.BackupRecord;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.zip.CRC32C;

/**
 * Writes one segment: the magic number of its {@link BackupFormat}, followed by records. Each record is compressed, and
 * prefixed with the length and CRC32C of the result (4 bytes each, big-endian). Not thread-safe.
 */
final class ChunkWriter implements AutoCloseable {
    static final int HEADER_BYTES = 2 * Integer.BYTES;

    private final BackupStorage.Upload out;
    private boolean isEmpty = true;

    ChunkWriter(BackupStorage storage, String name) throws IOException {
        this.out = storage.create(name);
    }

    /** Returns the number of bytes by which the file has grown. */
    int write(BackupRecord record) throws IOException {
        int magicBytes = isEmpty ? BackupFormat.MAGIC_BYTES : 0;
        if (isEmpty) {
            out.write(BackupFormat.WRITTEN.magic());
            isEmpty = false;
        }
        byte[] payload = BackupFormat.compress(record.toByteArray());
        var crc = new CRC32C();
        crc.update(payload);
        out.write(ByteBuffer.allocate(HEADER_BYTES)
                .putInt(payload.length)
                .putInt((int) crc.getValue())
                .array());
        out.write(payload);
        return magicBytes + HEADER_BYTES + payload.length;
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
