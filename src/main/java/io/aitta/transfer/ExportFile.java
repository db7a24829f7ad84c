package io.aitta.transfer;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.jspecify.annotations.Nullable;

/**
 * The sink of an export to a file or a stream. A resumed export truncates the file to the size in its checkpoint,
 * because the source repeats the rows after the checkpoint, and the file's last row may be partial. Not thread-safe.
 */
public final class ExportFile implements Pump.Sink<Object>, AutoCloseable {
    private static final int BUFFER_BYTES = 64 << 10;

    private final OutputStream out;
    /** The file that {@code out} writes to; null for a stream. */
    private final @Nullable FileChannel file;

    private final RowFormat format;
    private final Checkpoint checkpoint;
    private ByteArrayOutputStream buffer = new ByteArrayOutputStream();
    private long flushedBytes;

    private ExportFile(OutputStream out, @Nullable FileChannel file, RowFormat format, Checkpoint checkpoint) {
        this.out = out;
        this.file = file;
        this.format = format;
        this.checkpoint = checkpoint;
        flushedBytes = checkpoint.state().sinkBytes();
        if (flushedBytes == 0) {
            buffer.writeBytes(format.header());
        }
    }

    /** Returns the path of the file's checkpoint. */
    public static Path sidecarOf(Path file) {
        return file.resolveSibling(file.getFileName() + ".progress");
    }

    /** Exports to a stream, which is not closed. Such an export cannot be resumed. */
    public static ExportFile to(OutputStream stream, RowFormat format) {
        return new ExportFile(stream, null, format, Checkpoint.none());
    }

    /**
     * Starts a new file, and overwrites an existing one.
     *
     * @param what describes the exported rows and their format. An export can only be resumed with the same description
     */
    public static ExportFile begin(Path file, RowFormat format, String what) throws IOException {
        if (Files.isRegularFile(file) || Files.isDirectory(file)) {
            // Check that the old file is writable, before a checkpoint declares it incomplete.
            FileChannel.open(file, StandardOpenOption.WRITE).close();
        }
        // Write the checkpoint first, so that a file without one is always complete.
        var checkpoint = Checkpoint.begin(sidecarOf(file), what);
        checkpoint.save();
        return open(file, format, checkpoint);
    }

    /**
     * Opens a file whose export was interrupted.
     *
     * @return empty if there is no export to resume
     * @throws IOException if the file cannot be opened, belongs to another export, or has become shorter
     */
    public static Optional<ExportFile> resume(Path file, RowFormat format, String what) throws IOException {
        var checkpoint = Checkpoint.resume(
                sidecarOf(file),
                what,
                other -> "'" + file + "' was started as " + other + "; it cannot be continued as " + what);
        if (checkpoint.isEmpty()) {
            return Optional.empty();
        }
        long written = checkpoint.get().state().sinkBytes();
        long there = Files.exists(file) ? Files.size(file) : 0;
        if (there < written) {
            throw new IOException("'" + file + "' has " + there + " bytes, but " + written
                    + " were written; the export cannot be continued");
        }
        return Optional.of(open(file, format, checkpoint.get()));
    }

    private static ExportFile open(Path file, RowFormat format, Checkpoint checkpoint) throws IOException {
        long size = checkpoint.state().sinkBytes();
        var channel = FileChannel.open(file, StandardOpenOption.CREATE, StandardOpenOption.WRITE);
        channel.truncate(size).position(size);
        return new ExportFile(Channels.newOutputStream(channel), channel, format, checkpoint);
    }

    public Checkpoint checkpoint() {
        return checkpoint;
    }

    /** The size of the file so far. */
    public long bytes() {
        return flushedBytes + buffer.size();
    }

    @Override
    public CompletionStage<Boolean> write(Object origin, Row row) {
        try {
            format.write(row, buffer);
            if (buffer.size() >= BUFFER_BYTES) {
                flush();
            }
            return CompletableFuture.completedFuture(true);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public long flush() throws IOException {
        buffer.writeTo(out);
        out.flush();
        flushedBytes += buffer.size();
        // Allocate a new buffer, so that the memory taken by a large row is released.
        buffer = new ByteArrayOutputStream();
        return flushedBytes;
    }

    @Override
    public void sync() throws IOException {
        if (file != null) {
            file.force(true);
        }
    }

    @Override
    public void close() throws IOException {
        if (file != null) {
            file.close();
        }
    }
}
