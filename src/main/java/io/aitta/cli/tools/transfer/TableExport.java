package io.aitta.cli.tools.transfer;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.client.ScanEntry;
import io.aitta.client.ScanPage;
import io.aitta.kv.Element;
import io.aitta.kv.ValueTypes;
import io.aitta.kv.redis.DumpCommands;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.ValueType;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.function.Consumer;

/**
 * Writes the rows of a scan to a file, page by page. While it writes one page it fetches the next, and never holds more
 * than these two. Only {@link #stop} may be called from other threads.
 */
public final class TableExport {
    /** The interval at which the progress is stored. */
    private static final long SAVE_INTERVAL_NANOS = Duration.ofSeconds(1).toNanos();

    /** The maximum number of attempts to fetch a page. Each takes at most the table's deadline. */
    private static final int TRIES = 5;

    /**
     * Fetches the pages of a scan, which must continue even if its snapshot is lost; see {@link
     * io.aitta.client.AittaTable#scanPage}.
     */
    @FunctionalInterface
    public interface Pages {
        CompletionStage<ScanPage> after(ByteString cursor);
    }

    /** Runs a Redis command, and waits for its reply. */
    @FunctionalInterface
    public interface Commands {
        RedisReply execute(List<ByteString> command);
    }

    private final Pages pages;
    private final Commands commands;
    private final RowFormat format;
    private final ExportFile file;
    private final Consumer<ExportProgress> listener;
    private final long saveIntervalNanos;
    private volatile boolean stopped;

    /** @param listener receives the progress after each page */
    public TableExport(
            Pages pages, Commands commands, RowFormat format, ExportFile file, Consumer<ExportProgress> listener) {
        this(pages, commands, format, file, listener, SAVE_INTERVAL_NANOS);
    }

    TableExport(
            Pages pages,
            Commands commands,
            RowFormat format,
            ExportFile file,
            Consumer<ExportProgress> listener,
            long saveIntervalNanos) {
        this.pages = pages;
        this.commands = commands;
        this.format = format;
        this.file = file;
        this.listener = listener;
        this.saveIntervalNanos = saveIntervalNanos;
    }

    /** Stops the export after the current page, so that it can be resumed later. May be called from any thread. */
    public void stop() {
        stopped = true;
    }

    /**
     * Runs the export.
     *
     * @return whether the file is complete; false if the export was stopped
     * @throws AittaException if a page cannot be fetched; the export can be resumed from this page
     * @throws IOException if the file cannot be written
     */
    public boolean run() throws IOException {
        long rows = file.rows();
        if (file.offset() == 0) {
            file.write(format.header());
        }
        ByteString cursor = file.cursor();
        long savedAt = System.nanoTime();
        CompletionStage<ScanPage> coming = pages.after(cursor);
        while (true) {
            ScanPage page = page(coming, rows, cursor);
            if (!page.isLast()) {
                coming = pages.after(page.cursor());
            }
            rows += write(page);
            cursor = page.cursor();
            listener.accept(new ExportProgress(rows, file.offset()));
            if (page.isLast()) {
                file.complete();
                return true;
            }
            if (stopped || System.nanoTime() - savedAt >= saveIntervalNanos) {
                file.saveProgress(rows, cursor);
                savedAt = System.nanoTime();
            }
            if (stopped) {
                return false;
            }
        }
    }

    private ScanPage page(CompletionStage<ScanPage> coming, long rows, ByteString cursor) throws IOException {
        CompletionStage<ScanPage> asked = coming;
        for (int tries = 1; ; tries++) {
            try {
                return asked.toCompletableFuture().get();
            } catch (ExecutionException failed) {
                AittaException e = AittaException.of(failed);
                if (e.retryAfter().isEmpty() || tries == TRIES || stopped) {
                    file.saveProgress(rows, cursor);
                    throw e;
                }
                asked = pages.after(cursor);
            } catch (InterruptedException e) {
                file.saveProgress(rows, cursor);
                throw new AittaException.Unavailable(ErrorReason.INTERRUPTED, "interrupted while waiting for rows");
            }
        }
    }

    /** Returns the number of rows. */
    private long write(ScanPage page) throws IOException {
        var rows = new ArrayList<Row>();
        long count = 0;
        for (ScanEntry entry : page.entries()) {
            var rest = entry.value().timeToLive().stream()
                    .mapToLong(Duration::toMillis)
                    .findAny();
            if (entry.type() == ValueType.VALUE_TYPE_STRING) {
                rows.add(new Row(entry.key(), entry.value().bytes(), rest));
                continue;
            }
            var splitter = new RowSplitter(entry.key(), entry.type(), rest, rows::add);
            var cursor = ByteString.EMPTY;
            do {
                var part = commands.execute(Element.of("DUMPPART", entry.key(), ValueTypes.name(entry.type()), cursor)
                        .items());
                cursor = part.getElements(0).getText();
                DumpCommands.elementsOf(part).forEach(splitter::add);
                count += drain(rows);
            } while (!cursor.isEmpty());
            splitter.flush();
        }
        return count + drain(rows);
    }

    private int drain(List<Row> rows) throws IOException {
        var text = new ByteArrayOutputStream();
        for (Row row : rows) {
            format.write(row, text);
        }
        file.write(text.toByteArray());
        int count = rows.size();
        rows.clear();
        return count;
    }
}
