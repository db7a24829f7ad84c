package io.aitta.tools.transfer;

import io.aitta.platform.config.OwnerOnly;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.jspecify.annotations.Nullable;

/**
 * The sink of an export to a file or a stream. A resumed export truncates the file to the size in its checkpoint,
 * because the source repeats the rows after the checkpoint, and the file's last row may be partial.
 *
 * <p>The {@linkplain RowFormat#rowEnd end of the last row} is held back until the export is complete. So an import
 * rejects the output of an export that has failed or was killed, also in a pipe, or in a copy without the checkpoint.
 * Release 0.7.0 imports an empty output as complete, so an export that ends before its first row leaves a {@linkplain RowFormat#firstByte first byte}.
 * Not thread-safe.
 */
public final class ExportFile implements Pump.Sink<Object>, AutoCloseable {
    private static final int BUFFER_BYTES = 64 << 10;
    private static final String START_AGAIN = "; start again with --overwrite, and without --resume";

    private final OutputStream out;
    /** The file that {@code out} writes to; null for a stream. */
    private final @Nullable FileChannel file;

    private final RowFormat format;
    private final Checkpoint checkpoint;
    private ByteArrayOutputStream buffer = new ByteArrayOutputStream();
    private long flushedBytes;
    private long rows;
    private boolean isFinished;

    private ExportFile(OutputStream out, @Nullable FileChannel file, RowFormat format, Checkpoint checkpoint) {
        this.out = out;
        this.file = file;
        this.format = format;
        this.checkpoint = checkpoint;
        flushedBytes = writtenBytes(format, checkpoint);
        rows = checkpoint.state().totals().rows();
        if (flushedBytes > 0) {
            buffer.writeBytes(format.rowEnd());
        }
    }

    /** The size of the file at a checkpoint; 0 if it has no rows. */
    private static long writtenBytes(RowFormat format, Checkpoint checkpoint) {
        return Math.max(0, checkpoint.state().sinkBytes() - format.rowEnd().length);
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
            lock(file).close();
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
                other ->
                        "'" + file + "' was started as " + other + "; it cannot be continued as " + what + START_AGAIN);
        if (checkpoint.isEmpty()) {
            if (Files.exists(file) && !isComplete(file, format)) {
                throw new IOException("'" + file + "' is incomplete, and its progress file is missing" + START_AGAIN);
            }
            return Optional.empty();
        }
        long written = writtenBytes(format, checkpoint.get());
        long there = Files.exists(file) ? Files.size(file) : 0;
        if (there < written) {
            throw new IOException(
                    "'" + file + "' has " + there + " bytes, but " + written + " were written" + START_AGAIN);
        }
        return Optional.of(open(file, format, checkpoint.get()));
    }

    private static ExportFile open(Path file, RowFormat format, Checkpoint checkpoint) throws IOException {
        long size = writtenBytes(format, checkpoint);
        var channel = lock(file);
        channel.truncate(size).position(size);
        if (size == 0) {
            // The first row overwrites it.
            channel.write(ByteBuffer.wrap(new byte[] {format.firstByte()}), 0);
        }
        return new ExportFile(Channels.newOutputStream(channel), channel, format, checkpoint);
    }

    /** Opens the file for writing. Two exports would mix their rows in it, and both would succeed. */
    private static FileChannel lock(Path file) throws IOException {
        var channel = OwnerOnly.open(file, StandardOpenOption.CREATE, StandardOpenOption.WRITE);
        boolean isTaken;
        try {
            isTaken = channel.tryLock() == null;
        } catch (OverlappingFileLockException inThisProcess) {
            isTaken = true;
        } catch (IOException fileSystemHasNoLocks) {
            isTaken = false;
        }
        if (isTaken) {
            channel.close();
            throw new IOException("another export is writing it; wait for that export, or stop it");
        }
        return channel;
    }

    private static boolean isComplete(Path file, RowFormat format) throws IOException {
        try (var in = Files.newInputStream(file)) {
            try {
                var reader = new RowReader(in, ReadOptions.of(format), (notice, line) -> {});
                while (reader.next() != null) {
                    // The reader counts the rows.
                }
                return reader.missingRows().isEmpty();
            } catch (IOException | Row.InvalidRowException truncated) {
                return false;
            }
        }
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
            if (rows == 0) {
                buffer.writeBytes(format.header());
            }
            format.write(row, ++rows, buffer);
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
        writeAllBut(format.rowEnd().length);
        return bytes();
    }

    @Override
    public void finish() throws IOException {
        flush();
        buffer.reset();
        buffer.writeBytes(rows == 0 ? format.emptyFile() : format.lastRowEnd());
        writeAllBut(0);
        if (file != null) {
            file.truncate(flushedBytes);
        }
        isFinished = true;
    }

    private void writeAllBut(int heldBytes) throws IOException {
        byte[] bytes = buffer.toByteArray();
        int count = Math.max(0, bytes.length - heldBytes);
        out.write(bytes, 0, count);
        out.flush();
        flushedBytes += count;
        // Allocate a new buffer, so that the memory taken by a large row is released.
        buffer = new ByteArrayOutputStream();
        buffer.write(bytes, count, bytes.length - count);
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
        } else if (flushedBytes == 0 && !isFinished) {
            out.write(format.firstByte());
            out.flush();
        }
    }
}
