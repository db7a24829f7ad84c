package io.aitta.tools.cli.keys;

import com.google.common.io.CountingInputStream;
import io.aitta.client.AittaException.OutcomeUnknown;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.ValueFiles;
import io.aitta.tools.cli.text.Text;
import io.aitta.tools.transfer.Checkpoint;
import io.aitta.tools.transfer.ExportFile;
import io.aitta.tools.transfer.FileRows;
import io.aitta.tools.transfer.ImportResult;
import io.aitta.tools.transfer.Pump;
import io.aitta.tools.transfer.Pump.Failure;
import io.aitta.tools.transfer.ReadOptions;
import io.aitta.tools.transfer.load.ImportSink;
import io.aitta.tools.transfer.load.RepeatedKeys;
import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;

/** The part of {@code import} that reads the rows of a JSON or CSV file. */
record ImportFromRows(ImportCommand command) {
    int run(boolean resume) {
        ReadOptions options = command.read.options(command.transfer);
        try (InputStream in = open();
                var repeated = new RepeatedKeys(command.temporary)) {
            // The rows of a collection share their key, and --if-absent counts the records that it leaves out.
            boolean mayRepeat = options.records() == null || command.ifAbsent;
            return run(in, options, mayRepeat ? FileRows.KeyCheck.NONE : repeated, resume);
        } catch (IOException e) {
            throw CommandException.badInput(command.transfer.name() + ": " + ValueFiles.describe(e));
        }
    }

    private InputStream open() throws IOException {
        if (command.transfer.isPipe()) {
            return command.stdin();
        }
        Path path = ImportCommand.readable(command.transfer.name());
        if (Files.exists(ExportFile.sidecarOf(path))) {
            throw CommandException.badInput(
                    Text.quote(ExportFile.sidecarOf(path).toString())
                            + " says that the export of this file is incomplete; finish it with 'export --resume'");
        }
        return Files.newInputStream(path);
    }

    private int run(InputStream in, ReadOptions options, FileRows.KeyCheck keys, boolean resume) throws IOException {
        command.progress.start();
        var checkpoint = command.transfer.isPipe()
                ? Checkpoint.none()
                : FileRows.checkpoint(
                        command.progressFile(command.transfer.path()),
                        TransferMixin.identityOf(command.settings().table(), TransferMixin.topologyOf(command)),
                        resume);
        long size = command.transfer.isPipe() ? 0 : Files.size(command.transfer.path());
        var read = new CountingInputStream(in);
        var tables = command.tables(command::tableOfFile, size / ImportCommand.COMPRESSION);
        var sink = new ImportSink<FileRows.Line>(tables, line -> 0, false, checkpoint);
        var pump = new Pump<FileRows.Line>(
                sink,
                checkpoint,
                this::skipsLine,
                totals -> command.progress.update(totals.rows(), read.getCount(), read.getCount(), size));
        var before = pump.totals();
        if (before.failed() > 0) {
            command.warn(before.failed() + " rows were skipped before the import was resumed");
            command.worst = ExitStatus.BAD_INPUT;
        }
        try {
            var source =
                    new FileRows(new BufferedInputStream(read, 1 << 16), options, command.partial, keys, this::warn);
            boolean complete = command.runPump(pump, source, tables, sink);
            long rows = (complete ? pump.totals() : checkpoint.state().totals()).rows();
            command.progress.finish(rows, read.getCount());
            return command.report(
                    new ImportResult(rows, sink.corrected(pump.totals()).minus(before), complete), "rows");
        } catch (OutcomeUnknown interrupted) {
            throw command.transfer.isPipe()
                    ? interrupted
                    : new CommandException(
                            ExitStatus.of(interrupted),
                            CommandException.describe(interrupted) + "; --resume continues from here");
        }
    }

    private void warn(String text, long line) {
        command.warn(command.transfer.name() + ":" + line + ": " + text);
    }

    private boolean skipsLine(Failure<FileRows.Line> failure) {
        warn(
                failure.cause().map(CommandException::describe).orElse(failure.problem()),
                failure.origin().number());
        command.worst =
                Math.max(command.worst, failure.cause().map(ExitStatus::of).orElse(ExitStatus.BAD_INPUT));
        return "skip".equals(command.onError);
    }
}
