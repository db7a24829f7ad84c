package io.aitta.cli.tools.backup;

import io.aitta.cli.tools.backup.Manifest.PartitionFile;
import io.aitta.config.DurableFile;
import io.aitta.proto.v1.BackupBegin;
import io.aitta.proto.v1.BackupEnd;
import io.aitta.proto.v1.BackupRecord;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.zip.CRC32C;

/**
 * Writes one partition's file: an 8-byte magic number, followed by records. Each record is prefixed with its length and
 * CRC32C (4 bytes each, big-endian). The file gets its final name once it is complete and fsynced. Not thread-safe.
 */
final class ChunkWriter implements AutoCloseable {
    static final byte[] MAGIC = "AITTABK1".getBytes(StandardCharsets.US_ASCII);
    static final int HEADER_BYTES = 2 * Integer.BYTES;

    private final Path file;
    private final Path part;
    private final FileChannel out;
    private final CRC32C whole = new CRC32C();
    private long bytes;

    ChunkWriter(Path file) throws IOException {
        this.file = file;
        this.part = file.resolveSibling(file.getFileName() + ".part");
        Files.createDirectories(file.getParent());
        this.out = FileChannel.open(
                part, StandardOpenOption.CREATE, StandardOpenOption.WRITE, StandardOpenOption.TRUNCATE_EXISTING);
        append(ByteBuffer.wrap(MAGIC));
    }

    /** The size of the file so far, in bytes. */
    long bytes() {
        return bytes;
    }

    void write(BackupRecord record) throws IOException {
        byte[] payload = record.toByteArray();
        var crc = new CRC32C();
        crc.update(payload);
        append(ByteBuffer.allocate(HEADER_BYTES + payload.length)
                .putInt(payload.length)
                .putInt((int) crc.getValue())
                .put(payload)
                .flip());
    }

    private void append(ByteBuffer buffer) throws IOException {
        whole.update(buffer.duplicate());
        bytes += buffer.remaining();
        while (buffer.hasRemaining()) {
            out.write(buffer);
        }
    }

    /**
     * Completes the file after its last record.
     *
     * @param base the number of the base backup, if the file is incremental
     */
    PartitionFile finish(BackupBegin begin, int base, BackupEnd end) throws IOException {
        out.force(true);
        out.close();
        DurableFile.rename(part, file);
        return PartitionFile.of(begin, base, end, bytes, whole);
    }

    @Override
    public void close() throws IOException {
        out.close();
        Files.deleteIfExists(part);
    }
}
