package io.aitta.tools.cli.cluster;

import io.aitta.client.AittaException;
import io.aitta.common.Exceptions;
import io.aitta.proto.v1.BeginLoadRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.LoadMode;
import io.aitta.proto.v1.RowTotals;
import io.aitta.proto.v1.Table;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.InterruptHandler;
import io.aitta.tools.cli.command.LoadDisplay;
import io.aitta.tools.cli.command.ProgressMixin;
import io.aitta.tools.cli.text.Durations;
import io.aitta.tools.cli.text.Json;
import io.aitta.tools.cli.text.Text;
import io.aitta.tools.transfer.load.LoadException;
import io.aitta.tools.transfer.load.LoadTarget;
import io.aitta.tools.transfer.load.TableLoader;
import java.time.Duration;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** Reduces the number of partitions of a table, by a load: see {@link TableLoader}. */
@Command(
        name = "merge",
        description = {
            "Reduces the number of partitions of a table.",
            "The cluster copies the table, verifies the copy, and then switches to it. Meanwhile the table serves reads, and "
                    + "rejects writes. It keeps its name, options, keys and versions. A table that is merged into one "
                    + "partition then splits only on command. The nodes need free space for a second copy of the table.",
            "Ctrl-C or a failure cancels the merge. If the command is killed, the cluster cancels the merge after "
                    + "45 seconds. Until then, repeating the command resumes the merge."
        },
        footerHeading = """
            JSON: {"partitions","rows","bytes","millis"}
            """,
        footer = {"  aitta table merge default", "  aitta table merge orders --partitions 4"})
final class TableMergeCommand extends AdminCliCommand.ForTable {
    @Option(names = "--partitions", paramLabel = "N", description = "The number of partitions afterwards. Default: 1.")
    private int partitions = 1;

    @Option(names = "--yes", description = "Do not ask before the writes are paused.")
    private boolean yes;

    @Mixin
    private ProgressMixin progress;

    private volatile boolean isStopped;

    record Result(int partitions, long rows, long bytes, long millis) {}

    @Override
    int execute() {
        if (partitions < 1) {
            throw CommandException.badInput("--partitions must be at least 1, not " + partitions);
        }
        Table old = describeTable(table).getTable();
        if (old.getPartitions() <= partitions && !old.hasMerge()) {
            return printResult(
                    "table " + table + " has " + Text.count(old.getPartitions(), "partition") + " already",
                    () -> Json.of(new Result(old.getPartitions(), 0, 0, 0)));
        }
        if (!yes) {
            confirm("Table " + table + " rejects writes until the merge is complete.", table, "--yes");
        }
        progress.start();
        RowTotals copied = merge(old);
        progress.finish(copied.getKeys(), copied.getBytes());
        Duration took = progress.elapsed();
        return printResult(
                "table " + table + " has " + Text.count(partitions, "partition") + ": copied "
                        + Text.count(copied.getKeys(), "key") + " in " + Durations.format(took),
                () -> Json.of(new Result(partitions, copied.getKeys(), copied.getBytes(), took.toMillis())));
    }

    @SuppressWarnings("try")
    private RowTotals merge(Table old) {
        var request = BeginLoadRequest.newBuilder()
                .setTable(table)
                .setMode(LoadMode.LOAD_MODE_MERGE)
                .setReplacesEpoch(old.getCreatedEpoch())
                .setPartitions(partitions)
                .setDescription(partitions == 1 ? "merge" : "merge into " + partitions + " partitions")
                .setSource(TableLoader.MERGE_SOURCE)
                .build();
        var loader = TableLoader.begin(
                LoadTarget.of(client()), request, new LoadDisplay(progress, this::warn), () -> isStopped);
        try (var interrupts = InterruptHandler.onCtrlC(() -> isStopped = true)) {
            RowTotals copied = loader.merge();
            loader.finish(List.of());
            return copied;
        } catch (LoadException | AittaException failure) {
            cancel(loader);
            throw failure instanceof LoadException ? CommandException.rejected(failure.getMessage()) : failure;
        }
    }

    private void cancel(TableLoader loader) {
        try {
            loader.cancel();
            warn("the merge is cancelled; table " + table + " is unchanged, and accepts writes");
        } catch (AittaException failure) {
            warn(
                    failure.reason() == ErrorReason.LOAD_CONFLICT
                            ? Exceptions.messageOf(failure)
                            : "table " + table
                                    + " may still reject writes; repeat the merge, or run 'aitta table cancel-load "
                                    + table + "'");
        }
    }
}
