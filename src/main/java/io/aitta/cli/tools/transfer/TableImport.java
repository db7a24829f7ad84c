package io.aitta.cli.tools.transfer;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.CharacterCodingException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;

/**
 * Imports the rows of a file into a table with bounded concurrency. Rows with the same key are written sequentially, so
 * the last one wins. Writes with an unknown outcome are retried, which is harmless. Only {@link #stop} may be called
 * from other threads.
 */
public final class TableImport {
    private static final int MAX_ROWS = 512;
    private static final int TRIES = 5;
    private static final long SAVE_INTERVAL_NANOS = Duration.ofSeconds(1).toNanos();

    /** Writes rows into the table. */
    @FunctionalInterface
    public interface Writer {
        /** @return false if the row was not written, because its key exists and must not be overwritten */
        CompletionStage<Boolean> write(Row row);
    }

    /**
     * A row that could not be imported.
     *
     * @param line where it starts (one-based)
     * @param problem what is wrong with it
     * @param failure the error of the cluster; empty if the row was not sent to it
     */
    public record Failure(long line, String problem, Optional<AittaException> failure) {}

    /**
     * The result of an import.
     *
     * @param rows processed rows of the file, including those before a resumption
     * @param kept rows that were not written because their keys existed
     * @param complete whether the end of the file was reached
     */
    public record Result(long rows, long written, long kept, long failed, boolean complete) {}

    /** @param rows the processed rows of the file */
    record Progress(String what, long rows) {}

    private final Writer writer;
    private final boolean skipping;
    private final Sidecar<Progress> sidecar;
    private final String what;
    private final Consumer<Failure> failures;
    private final Consumer<Long> listener;
    private final WriteWindow<Boolean> window = new WriteWindow<>(MAX_ROWS, TRIES);
    /** The keys of the rows in the window. */
    private final Set<ByteString> keys = new HashSet<>();

    private long rows;
    private long written;
    private long kept;
    private long failed;
    private long savedAt = System.nanoTime();
    private boolean ending;
    private volatile boolean stopped;

    /**
     * @param skipping whether to continue after a row that cannot be imported
     * @param sidecar the file in which to store the progress; empty if none
     * @param what the name of the table; an import can only be resumed into the same one
     * @param failures receives each row that cannot be imported, in the order of the file
     * @param listener receives the number of processed rows, about once a second
     */
    public TableImport(
            Writer writer,
            boolean skipping,
            Optional<Path> sidecar,
            String what,
            Consumer<Failure> failures,
            Consumer<Long> listener) {
        this.writer = writer;
        this.skipping = skipping;
        this.sidecar = sidecar.map(file -> new Sidecar<>(file, Progress.class)).orElse(null);
        this.what = what;
        this.failures = failures;
        this.listener = listener;
    }

    /**
     * Returns the path of the sidecar for the import of a file. An export of the same file uses a different sidecar.
     */
    public static Path sidecarOf(Path file) {
        return file.resolveSibling(file.getFileName() + ".import.progress");
    }

    /** Stops the import before the next row, so that it can be resumed later. May be called from any thread. */
    public void stop() {
        stopped = true;
    }

    /**
     * Runs the import.
     *
     * @param resume whether to skip the rows that an earlier import has processed
     * @throws IOException if the file cannot be read, or has another format. The rows before the error are imported
     */
    public Result run(InputStream in, RowFormat format, boolean resume) throws IOException {
        long before = resume ? rowsBefore() : 0;
        RowReader reader = null;
        boolean complete = false;
        try {
            reader = format.read(in);
            complete = readAll(reader, before);
        } catch (CharacterCodingException e) {
            throw new IOException("after line " + line(reader) + ": not UTF-8", e);
        } catch (IOException e) {
            throw new IOException("after line " + line(reader) + ": " + e.getMessage(), e);
        } finally {
            try {
                window.settle();
            } finally {
                if (sidecar != null && !complete) {
                    saveProgress();
                }
            }
        }
        if (complete && sidecar != null) {
            sidecar.delete();
        }
        return new Result(rows, written, kept, failed, complete);
    }

    private static long line(RowReader reader) {
        return reader == null ? 0 : reader.line();
    }

    private long rowsBefore() throws IOException {
        var before = sidecar == null ? Optional.<Progress>empty() : sidecar.read();
        if (before.isPresent() && !what.equals(before.get().what())) {
            throw new IOException("this file was being imported into "
                    + before.get().what() + ", so the import cannot continue into " + what);
        }
        return before.map(Progress::rows).orElse(0L);
    }

    /** @return whether the end was reached, and all rows are written */
    private boolean readAll(RowReader reader, long before) throws IOException {
        while (!stopped && !ending) {
            try {
                Row row = reader.next();
                if (row == null) {
                    window.settle();
                    return !ending;
                }
                if (rows < before) {
                    rows++;
                } else {
                    take(row, reader.line());
                }
            } catch (Row.InvalidRowException e) {
                if (rows < before) {
                    rows++;
                } else {
                    window.settle();
                    if (!ending) {
                        fail(new Failure(reader.line(), e.getMessage(), Optional.empty()));
                    }
                }
            }
            window.settleDone();
            if (System.nanoTime() - savedAt >= SAVE_INTERVAL_NANOS) {
                saveProgress();
            }
        }
        return false;
    }

    private void take(Row row, long line) {
        while (keys.contains(row.key())) {
            window.settleFirst();
        }
        window.awaitCapacity(row.bytes());
        if (!ending) {
            keys.add(row.key());
            window.add(
                    row.bytes(), () -> writer.write(row), (applied, failure) -> settled(row, line, applied, failure));
        }
    }

    private void settled(Row row, long line, Boolean applied, AittaException failure) {
        keys.remove(row.key());
        if (failure != null) {
            fail(new Failure(line, failure.getMessage(), Optional.of(failure)));
            return;
        }
        written += applied ? 1 : 0;
        kept += applied ? 0 : 1;
        rows += ending ? 0 : 1;
    }

    /** Reports a row that cannot be imported. Unless such rows are skipped, the import stops before this one. */
    private void fail(Failure failure) {
        failed++;
        failures.accept(failure);
        if (skipping) {
            rows++;
        } else {
            ending = true;
        }
    }

    private void saveProgress() throws IOException {
        savedAt = System.nanoTime();
        listener.accept(rows);
        if (sidecar != null) {
            sidecar.write(new Progress(what, rows));
        }
    }
}
