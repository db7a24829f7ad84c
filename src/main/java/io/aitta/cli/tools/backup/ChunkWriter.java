package io.aitta.cli.tools.backup;

import io.aitta.proto.v1.BackupRecord;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.zip.CRC32C;
import java.util.zip.Deflater;
import java.util.zip.DeflaterOutputStream;

/**
 * Writes one partition's file: an 8-byte magic number, followed by records. Each record is compressed with zlib, and
 * prefixed with the length and CRC32C of the result (4 bytes each, big-endian). Not thread-safe.
 */
final class ChunkWriter implements AutoCloseable {
    static final byte[] MAGIC = "AITTABK2".getBytes(StandardCharsets.US_ASCII);
    static final int HEADER_BYTES = 2 * Integer.BYTES;

    private static final int BUFFER_BYTES = 64 << 10;

    private final BackupStorage.Upload out;
    private final Deflater deflater = new Deflater(Deflater.BEST_SPEED);
    private boolean isEmpty = true;

    ChunkWriter(BackupStorage storage, String name) throws IOException {
        this.out = storage.create(name);
    }

    /** Returns the number of bytes that the record takes in the file. */
    int write(BackupRecord record) throws IOException {
        if (isEmpty) {
            out.write(MAGIC);
            isEmpty = false;
        }
        byte[] payload = compress(record.toByteArray());
        var crc = new CRC32C();
        crc.update(payload);
        out.write(ByteBuffer.allocate(HEADER_BYTES)
                .putInt(payload.length)
                .putInt((int) crc.getValue())
                .array());
        out.write(payload);
        return HEADER_BYTES + payload.length;
    }

    private byte[] compress(byte[] bytes) throws IOException {
        var compressed = new ByteArrayOutputStream();
        deflater.reset();
        try (var stream = new DeflaterOutputStream(compressed, deflater, BUFFER_BYTES)) {
            stream.write(bytes);
        }
        return compressed.toByteArray();
    }

    /** Completes the file after its last record. If another run has resumed this backup and was faster, its file stays. */
    void finish() throws IOException {
        out.commit();
    }

    @Override
    public void close() throws IOException {
        deflater.end();
        out.close();
    }
}
