package io.aitta.cli.keys;

import io.aitta.cli.command.CliCommand;
import io.aitta.cli.command.CommandException;
import io.aitta.cli.command.ExitStatus;
import io.aitta.cli.command.InterruptHandler;
import io.aitta.cli.command.ProgressMixin;
import io.aitta.cli.command.ValueFiles;
import io.aitta.cli.text.Json;
import io.aitta.cli.text.Text;
import io.aitta.cli.tools.transfer.ExportFile;
import io.aitta.cli.tools.transfer.Row;
import io.aitta.cli.tools.transfer.RowFormat;
import io.aitta.cli.tools.transfer.TableImport;
import io.aitta.cli.tools.transfer.TableImport.Failure;
import io.aitta.client.AittaException.OutcomeUnknown;
import io.aitta.client.AittaTable;
import io.aitta.client.Condition;
import io.aitta.client.SetOptions;
import io.aitta.client.SetResult;
import java.io.BufferedInputStream;
import java.io.FilterInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** Writes the rows of a file into a table. */
@Command(
        name = "import",
        description = {
            "Imports rows from a file, as 'export' writes them, into a table.",
            "A row needs a key and a value. Their encoding is utf-8 (the default) or base64. With "
                    + "remaining_millis the key expires after that time, without it never. Keys that are not in "
                    + "the file stay as they are.",
            "FILE.import.progress records the progress, and --resume continues from there. It may write "
                    + "a few rows again, which does no harm."
        },
        footerHeading = "JSON: {\"rows\",\"written\",\"kept\",\"failed\",\"complete\"}",
        footer = {
            "  aitta import backup.jsonl",
            "  aitta -t users import users.csv --on-error skip",
            "  aitta import backup.jsonl --resume",
            "  gunzip < backup.csv.gz | aitta import - --format csv --if-absent"
        })
final class ImportCommand extends CliCommand {
    @Mixin
    private TransferMixin transfer;

    @Mixin
    private ProgressMixin progress;

    @Option(
            names = "--on-error",
            paramLabel = "stop|skip",
            description = "What to do if a row cannot be imported (default: stop).")
    private String onError = "stop";

    @Option(names = "--if-absent", description = "Keep the values of existing keys.")
    private boolean ifAbsent;

    private int worst = ExitStatus.DONE;
    private CountingStream read;

    @Override
    public Integer call() {
        RowFormat format = transfer.format();
        boolean resume = transfer.resume();
        if (!onError.equals("stop") && !onError.equals("skip")) {
            throw CommandException.badInput("--on-error is stop or skip, not " + Text.quote(onError));
        }
        try (InputStream in = open()) {
            return run(in, format, resume);
        } catch (IOException e) {
            throw CommandException.badInput(transfer.name() + ": " + ValueFiles.describe(e));
        }
    }

    private InputStream open() throws IOException {
        if (transfer.isPipe()) {
            return stdin();
        }
        Path path = transfer.path();
        if (!Files.isReadable(path) || Files.isDirectory(path)) {
            throw CommandException.badInput("there is no file " + Text.quote(transfer.name()) + " that can be read");
        }
        if (Files.exists(ExportFile.sidecarOf(path))) {
            throw CommandException.badInput(
                    Text.quote(ExportFile.sidecarOf(path).toString())
                            + " says that the export of this file is incomplete; finish it with 'export --resume', or remove that file");
        }
        return Files.newInputStream(path);
    }

    private int run(InputStream in, RowFormat format, boolean resume) throws IOException {
        AittaTable table = table();
        progress.start();
        Optional<Path> sidecar =
                transfer.isPipe() ? Optional.empty() : Optional.of(TableImport.sidecarOf(transfer.path()));
        long size = transfer.isPipe() ? 0 : Files.size(transfer.path());
        read = new CountingStream(in);
        var work = new TableImport(
                row -> write(table, row),
                onError.equals("skip"),
                sidecar,
                "table " + settings().table(),
                this::failed,
                rows -> progress.update(rows, read.bytes, read.bytes, size));
        try (var interrupts = InterruptHandler.onCtrlC(work::stop)) {
            var result = work.run(new BufferedInputStream(read, 1 << 16), format, resume);
            progress.finish(result.rows(), read.bytes);
            return report(result);
        } catch (OutcomeUnknown interrupted) {
            throw transfer.isPipe()
                    ? interrupted
                    : new CommandException(
                            ExitStatus.of(interrupted),
                            CommandException.describe(interrupted) + "; --resume continues from here");
        }
    }

    private CompletionStage<Boolean> write(AittaTable table, Row row) {
        var options = row.remainingMillis().isPresent()
                ? SetOptions.DEFAULT.expiringAfter(
                        Duration.ofMillis(row.remainingMillis().getAsLong()))
                : SetOptions.DEFAULT.neverExpiring();
        return table.set(row.key(), row.value(), ifAbsent ? options.onlyIf(Condition.absent()) : options)
                .thenApply(SetResult::applied);
    }

    private void failed(Failure failure) {
        String where = transfer.name() + ":" + failure.line() + ": ";
        warn(where + failure.failure().map(CommandException::describe).orElse(failure.problem()));
        worst = Math.max(worst, failure.failure().map(ExitStatus::of).orElse(ExitStatus.BAD_INPUT));
    }

    private int report(TableImport.Result result) {
        if (!result.complete()) {
            warn(transfer.stoppedAfter(result.rows()));
            worst = Math.max(worst, result.failed() > 0 ? worst : ExitStatus.REJECTED_OR_UNAVAILABLE);
        }
        printResult(
                "imported " + result.written() + " rows"
                        + (result.kept() > 0 ? ", kept " + result.kept() : "")
                        + (result.failed() > 0 ? ", failed " + result.failed() : ""),
                () -> Json.of(result));
        return worst;
    }

    /** Counts the bytes that were read from a file. Not thread-safe. */
    private static final class CountingStream extends FilterInputStream {
        private long bytes;

        CountingStream(InputStream in) {
            super(in);
        }

        @Override
        public int read() throws IOException {
            int one = super.read();
            bytes += one < 0 ? 0 : 1;
            return one;
        }

        @Override
        public int read(byte[] buffer, int from, int length) throws IOException {
            int count = super.read(buffer, from, length);
            bytes += Math.max(0, count);
            return count;
        }
    }
}
