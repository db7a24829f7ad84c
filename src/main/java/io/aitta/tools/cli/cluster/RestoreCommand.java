package io.aitta.tools.cli.cluster;

import io.aitta.tools.backup.BackupException;
import io.aitta.tools.backup.BackupRepository;
import io.aitta.tools.backup.Manifest;
import io.aitta.tools.backup.restore.Restore;
import io.aitta.tools.backup.restore.RestoreTarget;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.InterruptHandler;
import io.aitta.tools.cli.command.Numbers;
import io.aitta.tools.cli.command.ProgressMixin;
import io.aitta.tools.cli.text.ByteSizes;
import io.aitta.tools.cli.text.Durations;
import io.aitta.tools.cli.text.Json;
import io.aitta.tools.cli.text.Text;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.format.DateTimeParseException;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Restores a cluster, or tables, from a backup. */
@Command(
        name = "restore",
        description = {
            "Restores the tables, scripts, users and settings of a backup, or one table, into the cluster.",
            "This can be another cluster, with other numbers of partitions. Tables get "
                    + "their old options, numbers of replicas and search indexes. A table that has data is rejected, unless --overwrite allows the "
                    + "loss of this data. Keys expire at the same time as before.",
            "Users are restored only into another cluster, and never replace a user of the same name. If the backup is "
                    + "not encrypted, they also need --with-users. The exit code is 1 if everything else is restored, but a user is left out.",
            "Another cluster also gets the quotas, the other values of 'config set' and the zones of voters, unless it has set its own. "
                    + "The exit code is 1 if it rejects a setting.",
            "Each table is loaded beside the existing one, so the nodes need space for both. No table is replaced until all are "
                    + "loaded and verified, so a corrupt file changes nothing. If the log of a continuous backup lacks changes that "
                    + "are needed, the command fails, and names a state that can be restored.",
            "At the end, the command waits until the search indexes are built. A warning names whatever is left out or kept.",
            BackupCommand.S3_HELP
        },
        footerHeading = """
        JSON: {"number","started_millis","log_until_millis","rows","bytes","expired":0,"replaced_earlier","scripts","users","users_left_out","settings_left_out","warnings":[..],"millis","tables":[{"table","as","partitions",\
        "replicas","replicas_before"}]}
        """,
        footer = {
            "  aitta restore /backups/shop",
            "  aitta restore s3://backups/shop",
            "  aitta restore /backups/shop --table users --as users-of-monday --until 3",
            "  aitta restore /backups/shop --table users --as users2 --until 2026-11-20T10:15:00Z",
            "  aitta restore /backups/shop --table users --overwrite",
            "  aitta restore /backups/shop --resume"
        })
final class RestoreCommand extends AdminCliCommand {
    /** A value of --until that names a batch, alone or after a time. */
    private static final Pattern WITH_BATCH = Pattern.compile("(?:batch:|(.+)@)(\\d{1,12})");

    @Parameters(paramLabel = "LOCATION", description = BackupCommand.LOCATION)
    private String location;

    @Mixin
    private BackupLocationMixin locations;

    @Option(names = "--as", paramLabel = "NAME", description = "The new name of the table; needs --table.")
    private @Nullable String as;

    @Option(
            names = "--until",
            paramLabel = "TIME|NUMBER",
            description = "The state to restore: a time, such as 2026-11-20T10:15:00Z, if the backups have the changes "
                    + "until then, which 'backup show' tells; or the number of a backup "
                    + "(default: the newest backup, with all changes that a continuous backup has shipped since). "
                    + "If a time is ambiguous or the log has a gap, the error names values of the forms TIME@N and "
                    + "batch:N.")
    private @Nullable String until;

    @Option(
            names = "--partitions",
            paramLabel = "N",
            description =
                    "The number of partitions, 1 to 256 (default: as in the backup). Without --table, it applies only to tables "
                            + "that were sharded or split.")
    private @Nullable Integer partitions;

    @Option(
            names = "--overwrite",
            description =
                    "Replace tables that have data. They serve clients until the switch. Without --resume, this also cancels "
                            + "an unfinished restore of them.")
    private boolean overwrite;

    @Option(
            names = "--resume",
            description =
                    "Continue a restore that has failed, or was stopped or killed. It works on any machine, needs the "
                            + "same options, and restores the same state, even if the backup has gone on since. The exit code is 1 if all "
                            + "tables had been replaced already.")
    private boolean resume;

    @Option(names = "--tables-only", description = "Leave out users, scripts and settings.")
    private boolean tablesOnly;

    @Option(
            names = "--with-users",
            description =
                    "Restore the users although the backup is not encrypted, so that anybody who can write to its "
                            + "location may have added an administrator.")
    private boolean withUsers;

    @Option(
            names = "--temp-dir",
            paramLabel = "DIR",
            description =
                    "Where the log of a continuous backup, the keys with later changes, and expiry times are sorted (default: /tmp).")
    private Path temporary = Restore.Options.DEFAULT.temporary();

    @Mixin
    private ProgressMixin progress;

    @Override
    int execute() {
        if (as != null && tableOption().isEmpty()) {
            throw CommandException.badInput("--as goes with --table: name the table that gets the new name");
        }
        if (withUsers && (tablesOnly || tableOption().isPresent())) {
            throw CommandException.badInput("--table and --tables-only restore no users; leave out --with-users");
        }
        if (partitions != null) {
            Numbers.checkWithin("--partitions", partitions, 1, Numbers.MAX_PARTITIONS);
        }
        boolean isNumber = until != null && until.matches("\\d{1,6}");
        var withBatch = WITH_BATCH.matcher(until == null ? "" : until);
        boolean hasBatch = withBatch.matches();
        String time = hasBatch ? withBatch.group(1) : until;
        var options = new Restore.Options(
                new Manifest.Scope(tableOption(), tablesOnly),
                Optional.ofNullable(as),
                isNumber ? OptionalInt.of(Integer.parseInt(until)) : OptionalInt.empty(),
                time == null || isNumber ? OptionalLong.empty() : OptionalLong.of(millis(time)),
                hasBatch ? OptionalLong.of(Long.parseLong(withBatch.group(2))) : OptionalLong.empty(),
                partitions == null ? OptionalInt.empty() : OptionalInt.of(partitions),
                overwrite,
                temporary,
                withUsers);
        try (var backups = locations.open(location, io().environment())) {
            return restore(backups, options);
        } catch (BackupException | IOException e) {
            throw BackupCommand.failed(e);
        }
    }

    @SuppressWarnings("try")
    private int restore(BackupRepository backups, Restore.Options options) throws IOException {
        var target = new RestoreTarget.ClientTarget(client(), settings().timeout());
        var restore = new Restore(backups, target, options, now -> show(progress, now));
        progress.start();
        try (var interrupts = InterruptHandler.onCtrlC(restore::stop)) {
            var result = resume ? restore.resume() : restore.run();
            progress.finish(result.rows(), result.bytes());
            return report(result, progress.elapsed());
        } catch (IOException | RuntimeException failure) {
            restore.warnings().forEach(this::warn);
            throw failure;
        }
    }

    private static void show(ProgressMixin progress, Restore.State now) {
        switch (now.phase()) {
            case READ_LOG -> progress.update(now.done(), now.total(), () -> "reading the log of changes");
            case LOAD -> progress.update(now.rows(), now.bytes(), now.done(), now.total());
            case VERIFY -> progress.update(now.done(), now.total(), () -> "verifying the replicas");
            case SWITCH -> progress.update(now.done(), now.total(), () -> "replacing the tables");
            case BUILD_INDEXES -> progress.update(now.done(), now.total(), () -> "building the search indexes");
        }
    }

    private static long millis(String time) {
        try {
            return Instant.parse(time).toEpochMilli();
        } catch (DateTimeParseException | ArithmeticException e) {
            throw CommandException.badInput(
                    "--until is a time in UTC, such as 2026-11-20T10:15:00Z, or the number of a backup, not "
                            + Text.quote(time));
        }
    }

    private int report(Restore.Result result, Duration took) {
        result.warnings().forEach(this::warn);
        // The cluster does not know whether that restore was interrupted, or a later one before it had begun its loads.
        boolean hasLoadedNothing =
                result.replacedEarlier() == result.tables().size() && !(withUsers && result.users() > 0);
        if (hasLoadedNothing) {
            warn(
                    "no keys were loaded: the last restore with these options had replaced all its tables, and is complete now."
                            + " To replace them again, use --overwrite instead of --resume");
        }
        printResult(
                "restored " + result.rows() + " keys, " + ByteSizes.approximate(result.bytes()) + ", of "
                        + Text.count(result.tables().size(), "table")
                        + (result.scripts() > 0 ? ", " + Text.count(result.scripts(), "script") : "")
                        + (result.users() > 0 ? ", " + Text.count(result.users(), "user") : "") + " from backup "
                        + result.number()
                        + (result.logUntilMillis() > 0
                                ? " and its log until " + Instant.ofEpochMilli(result.logUntilMillis())
                                : " of " + Instant.ofEpochMilli(result.startedMillis()))
                        + (result.usersLeftOut() > 0 ? ", left out " + Text.count(result.usersLeftOut(), "user") : "")
                        + (result.replacedEarlier() > 0
                                ? ", not counting the keys of " + Text.count(result.replacedEarlier(), "table")
                                        + " replaced earlier"
                                : "")
                        + ", in "
                        + Durations.format(took),
                () -> Json.of(result).put("expired", 0).put("millis", took.toMillis()));
        return result.usersLeftOut() + result.settingsLeftOut() > 0 || hasLoadedNothing
                ? ExitStatus.INCOMPLETE
                : ExitStatus.DONE;
    }
}
