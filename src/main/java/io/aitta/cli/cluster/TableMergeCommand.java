package io.aitta.cli.cluster;

import com.google.common.collect.Comparators;
import io.aitta.backup.BackupException;
import io.aitta.backup.BackupProgress;
import io.aitta.backup.restore.Merge;
import io.aitta.backup.restore.Restore;
import io.aitta.cli.command.CommandException;
import io.aitta.cli.command.ProgressMixin;
import io.aitta.cli.text.Durations;
import io.aitta.cli.text.Json;
import io.aitta.cli.text.Text;
import io.aitta.proto.v1.AlterTableRequest;
import io.aitta.proto.v1.MergeStep;
import io.aitta.proto.v1.MergeStepKind;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Returns a split table to one partition: see {@link Merge}. */
@Command(
        name = "merge",
        description = {
            "Returns a split table to one partition, by a backup and a restore.",
            "The table is paused meanwhile: all its reads and writes are rejected, for the time of --grace and "
                    + "about 1 to 4 minutes for each GB. It keeps its name, options and keys, and then splits only on command. "
                    + "All nodes must be up, and each replica's node needs space for the whole table.",
            "If the command is interrupted, the table stays paused. Repeat the command with the same location, "
                    + "which may have the only copy of the keys until then.",
            BackupCommand.S3_HELP
        },
        footerHeading =
                """
                JSON: {"partitions","backup","rows","bytes","expired","millis"}; with --cancel, that of 'table alter'
                """,
        footer = {"  aitta table merge default /backups/merge", "  aitta table merge default --cancel"})
final class TableMergeCommand extends AdminCliCommand.ForTable {
    /** A call that times out can leave the table paused, which is worse than waiting for a slow node. */
    private static final Duration MIN_DEADLINE = Duration.ofSeconds(30);

    @Parameters(index = "1", arity = "0..1", paramLabel = "LOCATION", description = BackupCommand.LOCATION)
    private @Nullable String location;

    @Option(
            names = "--grace",
            paramLabel = "TIME",
            description = "How long to wait for the requests that began before the pause. It must cover the longest "
                    + "deadline of any client (default: 60s, as aitta.grpc.max-deadline).")
    private Duration grace = Duration.ofSeconds(60);

    @Option(names = "--temp-dir", paramLabel = "DIR", description = "As for 'aitta restore' (default: /tmp).")
    private Path temporary = Restore.Options.DEFAULT.temporary();

    @Option(names = "--cancel", description = "End the pause of a merge that has not replaced the table yet.")
    private boolean cancel;

    @Option(names = "--yes", description = "Do not ask before the pause.")
    private boolean yes;

    @Mixin
    private ProgressMixin progress;

    @Override
    int execute() {
        if (cancel == (location != null)) {
            throw CommandException.badInput("give either a location for the backup or --cancel");
        }
        return location == null ? cancelMerge() : merge(location);
    }

    private int cancelMerge() {
        var step = MergeStep.newBuilder().setKind(MergeStepKind.MERGE_STEP_KIND_CANCEL);
        var response = admin().alterTable(AlterTableRequest.newBuilder()
                .setName(table)
                .setMerge(step)
                .build());
        return printResult("table " + table + " is in service, epoch " + response.getEpoch(), response);
    }

    private int merge(String backupLocation) {
        if (!yes && describeTable(table).getTable().getPartitions() > 1) {
            confirm("Table " + table + " rejects all reads and writes until the merge is complete.", table, "--yes");
        }
        var options = new Merge.Options(table, grace, Comparators.max(settings().timeout(), MIN_DEADLINE), temporary);
        try (var backups = BackupLocations.open(backupLocation, io().environment())) {
            progress.start();
            var result = new Merge(client(), backups, options, new ProgressListener()).run();
            progress.finish(result.rows(), result.bytes());
            Duration took = progress.elapsed();
            String work = result.backup() == 0
                    ? " already"
                    : ": restored " + Text.count(result.rows(), "key") + " from backup " + result.backup() + ", in "
                            + Durations.format(took);
            return printResult(
                    "table " + table + " has " + Text.count(result.partitions(), "partition") + work,
                    () -> Json.of(result).put("millis", took.toMillis()));
        } catch (BackupException | IOException e) {
            throw BackupCommand.failed(e);
        }
    }

    private final class ProgressListener implements Merge.Listener {
        @Override
        public void paused() {
            warn("table " + table + " is paused; if this command is interrupted, repeat it. Waiting "
                    + Durations.format(grace) + " for earlier requests");
        }

        @Override
        public void backingUp(BackupProgress.State now) {
            progress.update(now.done(), now.total(), () -> "making the backup");
        }

        @Override
        public void restoring(Restore.State now) {
            RestoreCommand.show(progress, now);
        }

        @Override
        public void warn(String warning) {
            TableMergeCommand.this.warn(warning);
        }
    }
}
