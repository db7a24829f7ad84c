package io.aitta.tools.cli.keys;

import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.InterruptHandler;
import io.aitta.tools.transfer.load.RdbImport;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.stream.Stream;

/** The part of {@code import} that reads RDB files. */
record ImportFromRdb(ImportCommand command) {
    @SuppressWarnings("try")
    int run() {
        var files = Stream.concat(
                        Stream.of(command.transfer.name()).skip(command.transfer.isPipe() ? 1 : 0),
                        command.moreFiles.stream())
                .map(ImportCommand::readable)
                .toList();
        long bytes = files.stream().mapToLong(file -> file.toFile().length()).sum();
        command.progress.start();
        try (var tables = command.tables(command::tableOfFile, bytes);
                var interrupts = InterruptHandler.onCtrlC(tables::stop)) {
            var rdb = new RdbImport(tables, command.transfer.isPipe() ? 0 : bytes, command.transfer.skipsIndexes());
            if (command.transfer.isPipe()) {
                rdb.read(command.transfer.name(), command.stdin());
            }
            for (Path file : files) {
                try (var in = new FileInputStream(file.toFile())) {
                    rdb.read(file.toString(), in);
                }
            }
            boolean canResume = !command.transfer.isPipe() && Files.isRegularFile(command.transfer.path());
            var result = rdb.commit(
                    canResume ? Optional.of(command.progressFile(command.transfer.path())) : Optional.empty(),
                    command.partial);
            command.progress.finish(result.rows(), rdb.readBytes());
            return command.report(result, "keys");
        } catch (IOException | UncheckedIOException e) {
            throw CommandException.rejected(e.getMessage());
        }
    }
}
