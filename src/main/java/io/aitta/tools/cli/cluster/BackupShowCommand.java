package io.aitta.tools.cli.cluster;

import io.aitta.tools.backup.BackupRepository;
import io.aitta.tools.backup.Manifest;
import io.aitta.tools.backup.MissingFiles;
import io.aitta.tools.backup.RestorableRanges;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.text.Json;
import io.aitta.tools.cli.text.Text;
import java.io.IOException;
import java.time.Instant;
import picocli.CommandLine.Command;

/** Prints the times to which a continuous backup can restore. */
@Command(
        name = "show",
        description = {
            "Shows the times that continuous or incremental backups can restore.",
            "'restore --until' accepts any time in these ranges. There are several if changes were lost before they "
                    + "were shipped, if a merge, a restore or an import has replaced a table, or if the clock jumped. With --table, only that table counts. The exit code is 1 if no time can be "
                    + "restored, and 3 if the listing shows that files are missing. This needs no cluster, and does not verify "
                    + "the files.",
            BackupCommand.S3_HELP
        },
        footerHeading = """
        JSON: {"ranges":[{"from_millis","to_millis","batch"}],"last_batch_millis","behind":{TABLE:MILLIS},"awaits_full_backup","awaited_copies":[TABLE]}
        """,
        footer = {"  aitta backup show s3://backups/shop", "  aitta backup show /backups/shop --table users"})
final class BackupShowCommand extends BackupCommand.BackupFilesCommand {
    @Override
    int run(BackupRepository backups) throws IOException {
        var catalog = backups.catalog();
        var missing = MissingFiles.in(backups, catalog);
        missing.forEach(this::warn);
        var restorable = RestorableRanges.of(backups, catalog, new Manifest.Scope(tableOption(), false))
                .orElseThrow(() -> BackupCommand.noContinuousBackup(backups, tableOption()));
        print(() -> text(restorable), () -> Json.of(restorable));
        if (!missing.isEmpty()) {
            warn("some of these times may not be restorable; 'aitta backup verify' names all files that are affected");
            return ExitStatus.REJECTED_OR_UNAVAILABLE;
        }
        return restorable.ranges().isEmpty() ? ExitStatus.NOT_FOUND : ExitStatus.DONE;
    }

    private static String text(RestorableRanges restorable) {
        var text = new StringBuilder();
        restorable.ranges().forEach(range -> text.append("restorable from " + range + "\n"));
        text.append("changes were last shipped at " + Instant.ofEpochMilli(restorable.lastBatchMillis()) + "\n");
        restorable
                .behind()
                .forEach((table, millis) -> text.append("table " + Text.quote(table)
                        + (millis == 0
                                ? " could not be read yet\n"
                                : " is behind, at " + Instant.ofEpochMilli(millis) + "\n")));
        if (restorable.awaitsFullBackup()) {
            text.append("the newest changes can be restored when the next full backup is complete\n");
        }
        restorable
                .awaitedCopies()
                .forEach(
                        table -> text.append(
                                "table " + Text.quote(table)
                                        + " was merged, restored or imported; its newest state can be restored when its copy is complete\n"));
        return text.toString();
    }
}
