package io.aitta.tools.cli.cluster;

import com.fasterxml.jackson.databind.node.IntNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import io.aitta.client.AittaException;
import io.aitta.proto.v1.RecordBackupRequest;
import io.aitta.tools.backup.Backup;
import io.aitta.tools.backup.BackupException;
import io.aitta.tools.backup.BackupRepository;
import io.aitta.tools.backup.BackupSource;
import io.aitta.tools.backup.BackupVerifier;
import io.aitta.tools.backup.ClusterData;
import io.aitta.tools.backup.ContinuousBackup;
import io.aitta.tools.backup.Increment;
import io.aitta.tools.backup.Manifest;
import io.aitta.tools.backup.Manifest.PartitionFile;
import io.aitta.tools.backup.Manifest.TableBackup;
import io.aitta.tools.backup.Retention;
import io.aitta.tools.backup.ScheduledBackup;
import io.aitta.tools.backup.restore.Restore;
import io.aitta.tools.backup.restore.RestoreDrill;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.CommandGroup;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.InterruptHandler;
import io.aitta.tools.cli.command.Numbers;
import io.aitta.tools.cli.command.ProgressMixin;
import io.aitta.tools.cli.command.ValueFiles;
import io.aitta.tools.cli.text.ByteSizes;
import io.aitta.tools.cli.text.Durations;
import io.aitta.tools.cli.text.Json;
import io.aitta.tools.cli.text.Text;
import io.aitta.tools.cli.text.TextTable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Groups the backup commands. */
@Command(
        name = "backup",
        description = "Creates, verifies and shows backups.",
        subcommands = {
            BackupCommand.CreateCommand.class,
            BackupCommand.VerifyCommand.class,
            BackupCommand.ListCommand.class,
            BackupCommand.DescribeCommand.class,
            BackupShowCommand.class,
            BackupSearchCommand.class,
            BackupSalvageCommand.class,
            BackupKeyCommand.class
        })
final class BackupCommand extends CommandGroup {
    static final String LOCATION = "A directory, or s3://BUCKET/PREFIX.";
    static final String S3_HELP =
            "For S3, set AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_REGION. For another server"
                    + " than Amazon's, set AWS_ENDPOINT_URL, and AWS_CA_BUNDLE if it has a private CA."
                    + " AWS_ROLE_ARN and AWS_WEB_IDENTITY_TOKEN_FILE can replace the keys.";

    /** The base class for the commands that read backups. */
    abstract static class BackupFilesCommand extends CliCommand {
        @Parameters(index = "0", paramLabel = "LOCATION", description = LOCATION)
        private String location;

        @Mixin
        private BackupLocationMixin locations;

        abstract int run(BackupRepository backups) throws IOException;

        @Override
        public final Integer call() {
            try (var backups = locations.open(location, io().environment())) {
                return run(backups);
            } catch (BackupException | IOException e) {
                throw failed(e);
            }
        }
    }

    @Command(
            name = "create",
            description = {
                "Backs up the cluster, or one table, while clients use it.",
                "The backup has all tables with their options, the users, the scripts and the cluster's settings, which takes an administrator's token. "
                        + "It has every write that was acknowledged before the command began. Each partition "
                        + "is stored as of one point in time. The first backup in LOCATION is full. Later ones are "
                        + "incremental: they add the changes to a log, if the cluster still keeps all of them. If a "
                        + "node fails, its partitions continue from another node. A table that a merge, a restore or an import has "
                        + "replaced is copied anew, as a backup with a number of its own.",
                "A backup counts only when all of it has been written and read back, with the earlier files that it "
                        + "needs. A backup of the whole cluster is then recorded there, for the metric of its age. Use "
                        + "--resume to continue an interrupted full backup, also within a partition. Otherwise the next "
                        + "backup deletes the unfinished one.",
                "With --follow, the command runs until it is stopped. It ships all changes every few seconds, and makes "
                        + "a full backup when that shortens a restore. It waits for the cluster or the location if one "
                        + "fails, and after a restart it continues where it was. 'restore --until' then works for any "
                        + "time that 'backup show' prints.",
                S3_HELP
            },
            footerHeading =
                    "JSON: {\"location\",\"number\",\"tables\",\"partitions\",\"whole_partitions\",\"events\",\"bytes\",\"started_millis\",\"deleted\":[..],\"millis\"}; with --follow, a line as in 'backup list' for each full backup",
            footer = {
                "  aitta backup create /backups/shop",
                "  aitta backup create s3://backups/shop --keep 7",
                "  aitta backup create s3://backups/shop --follow --retention 7d",
                "  aitta backup create s3://backups/shop --backup-key-file /etc/aitta/backup.key",
                "  aitta backup create /backups/users --table users",
                "  aitta backup create /backups/shop --full",
                "  aitta backup create /backups/shop --resume"
            })
    static final class CreateCommand extends AdminCliCommand {
        private static final int MAX_KEEP = 10_000;
        private static final Duration DEFAULT_INTERVAL = Duration.ofSeconds(2);
        private static final Duration MIN_INTERVAL = Duration.ofMillis(100);
        private static final Duration MAX_INTERVAL = Duration.ofMinutes(1);

        @Parameters(paramLabel = "LOCATION", description = LOCATION + " Each cluster needs its own.")
        private String location;

        @Mixin
        private BackupLocationMixin locations;

        @Option(
                names = "--keep",
                paramLabel = "N",
                description =
                        "Then delete all but the newest N backups and those that they need, and make every Nth "
                                + "backup a full one (default: delete none, and keep this one for ever). The backups of --follow, and those made with another --keep or without one, stay.")
        private @Nullable Integer keep;

        @Option(names = "--full", description = "Make a full backup, even if there are earlier ones.")
        private boolean full;

        @Option(names = "--resume", description = "Continue the full backup that was interrupted, if there is one.")
        private boolean resume;

        @Option(
                names = "--tables-only",
                description = "Leave out users, scripts and settings. A read-only token is then enough.")
        private boolean tablesOnly;

        @Option(
                names = "--no-verify-base",
                description = "Do not read the earlier backups that this one needs. Run 'backup verify' now and then.")
        private boolean trustsBases;

        @Option(names = "--follow", description = "Keep running, and ship all changes continuously.")
        private boolean follow;

        @Option(
                names = "--interval",
                paramLabel = "TIME",
                description = "With --follow: how often changes are shipped, 100ms to 1m (default: 2s).")
        private @Nullable Duration interval;

        @Option(
                names = "--retention",
                paramLabel = "TIME",
                description =
                        "With --follow: for how long each point in time stays restorable, such as 7d; at least 1h. "
                                + "Older backups and changes are deleted (default: delete none).")
        private @Nullable Duration retention;

        @Mixin
        private ProgressMixin progress;

        @Override
        int execute() {
            if (keep != null) {
                Numbers.checkWithin("--keep", keep, 1, MAX_KEEP);
            }
            checkFollowOptions();
            try (var backups = locations.open(location, io().environment())) {
                if (follow) {
                    return follow(backups);
                }
                var made = create(backups);
                if (keep == null) {
                    Retention.keepForever(backups, made);
                }
                return report(backups, made, recordAndPrune(backups, made));
            } catch (BackupException | IOException e) {
                throw failed(e);
            }
        }

        private void checkFollowOptions() {
            if (!follow && (interval != null || retention != null)) {
                throw CommandException.badInput(
                        "--interval and --retention go with --follow; without it, --keep deletes old backups");
            }
            if (follow && (keep != null || full || resume || trustsBases)) {
                throw CommandException.badInput(
                        "--follow decides by itself when to make a full backup and when to resume"
                                + " one, so leave out --full, --resume and --no-verify-base; use --retention instead of --keep");
            }
            if (interval != null && (interval.compareTo(MIN_INTERVAL) < 0 || interval.compareTo(MAX_INTERVAL) > 0)) {
                throw CommandException.badInput("--interval is 100ms to 1m, not " + Durations.format(interval));
            }
            if (retention != null && retention.compareTo(ContinuousBackup.MIN_FULL_INTERVAL) < 0) {
                throw CommandException.badInput(
                        "--retention is at least 1h, such as 7d, not " + Durations.format(retention));
            }
        }

        @SuppressWarnings("try")
        private int follow(BackupRepository backups) throws IOException {
            var options = new ContinuousBackup.Options(
                    new Manifest.Scope(tableOption(), tablesOnly),
                    interval == null ? DEFAULT_INTERVAL : interval,
                    Optional.ofNullable(retention));
            var source = BackupSource.of(client(), settings().timeout());
            try (var backup = new ContinuousBackup(backups, source, options, new FollowOutput());
                    var interrupts = InterruptHandler.onCtrlC(backup::stop)) {
                backup.run();
            }
            return ExitStatus.DONE;
        }

        private final class FollowOutput implements ContinuousBackup.Listener {
            @Override
            public void backedUp(Manifest made) {
                printResult(describe(made), () -> summary(made));
                io().out().flush();
            }

            @Override
            public void record(RecordBackupRequest request) {
                admin().recordBackup(request);
            }

            @Override
            public void note(String sentence) {
                warn(sentence);
            }
        }

        private static String describe(Backup made) {
            return "backup " + made.number() + " of " + Text.count(tablesOf(made), "table") + ": " + made.events()
                    + (made.holdsAllData() ? " keys, " : " changes, ") + ByteSizes.approximate(made.bytes())
                    + ", all written before " + Instant.ofEpochMilli(made.startedMillis());
        }

        @SuppressWarnings("try")
        private Backup create(BackupRepository backups) throws IOException {
            int longestChain = keep != null ? keep : Retention.isShared(backups) ? 1 : Integer.MAX_VALUE;
            var scope = new Manifest.Scope(tableOption(), tablesOnly);
            var create = new ScheduledBackup(
                    backups,
                    BackupSource.of(client(), settings().timeout()),
                    new ScheduledBackup.Options(scope, full, resume, longestChain, !trustsBases),
                    now -> progress.update(now.events(), now.bytes(), now.done(), now.total()),
                    this::warn);
            progress.start();
            try (var interrupts = InterruptHandler.onCtrlC(create::stop)) {
                var made = create.run();
                progress.finish(made.events(), made.bytes());
                return made;
            } catch (IOException e) {
                throw CommandException.rejected(failed(e).getMessage()
                        + (Files.isDirectory(Path.of(location))
                                ? "; --resume continues from here, otherwise the next backup starts again"
                                : ""));
            }
        }

        /**
         * Records a backup of the whole cluster in the cluster's topology, and deletes old backups as --keep says.
         * Returns the numbers of the deleted backups.
         */
        private List<Integer> recordAndPrune(BackupRepository backups, Backup made) {
            String complete = "backup " + made.number() + " is complete, but ";
            try {
                if (!made.scope().tablesOnly()) {
                    admin().recordBackup(RecordBackupRequest.newBuilder()
                            .setLocation(backups.location())
                            .setNumber(made.number())
                            .setStartedMillis(made.startedMillis())
                            .build());
                }
                return Retention.apply(
                        backups, made, keep == null ? OptionalInt.empty() : OptionalInt.of(keep), this::warn);
            } catch (AittaException e) {
                throw CommandException.rejected(
                        complete + "the cluster did not record it: " + CommandException.describe(e));
            } catch (BackupException | IOException e) {
                throw CommandException.rejected(
                        complete + "old files were not deleted: " + failed(e).getMessage());
            }
        }

        private int report(BackupRepository backups, Backup made, List<Integer> deleted) {
            var took = progress.elapsed();
            return printResult(
                    describe(made) + ", in " + Durations.format(took)
                            + (deleted.isEmpty() ? "" : "; deleted " + Text.count(deleted.size(), "old backup")),
                    () -> summary(made)
                            .put("location", backups.location())
                            .put("millis", took.toMillis())
                            .set(
                                    "deleted",
                                    Json.object()
                                            .arrayNode()
                                            .addAll(deleted.stream()
                                                    .map(IntNode::valueOf)
                                                    .toList())));
        }
    }

    @Command(
            name = "verify",
            description = {
                "Reads all backups in a location and reports what is corrupt or missing.",
                "It also reads the log of changes, and checks that each batch continues the one before. The exit "
                        + "code is 3 if there is a problem. With a key file, it authenticates the files, and names the "
                        + "old keys that the location no longer needs. If a versioned bucket lacks the lifecycle rule that "
                        + "frees deleted files, it prints that rule. This needs no cluster.",
                "--deep adds a restore drill. It replays the newest full backup, and then the previous one with the log. "
                        + "Both must give the digest that the newest one has recorded for each partition. The exit code is "
                        + "1 if something cannot be compared.",
                S3_HELP
            },
            footerHeading =
                    "JSON: {\"backups\",\"files\",\"bytes\",\"problems\":[..],\"interrupted\",\"unused_keys\":[..],\"drill\":{\"base\",\"full\",\"partitions\",\"keys\",\"problems\":[..],\"skipped\":[..]}}; interrupted is true if there is an unfinished backup",
            footer = {"  aitta backup verify /backups/shop", "  aitta backup verify s3://backups/shop --deep"})
    static final class VerifyCommand extends BackupFilesCommand {
        @Option(names = "--deep", description = "Also replay the backups, and compare the digests.")
        private boolean deep;

        @Option(
                names = "--temp-dir",
                paramLabel = "DIR",
                description = "With --deep: where the changes are replayed, as in a restore (default: /tmp).")
        private Path temporary = Restore.Options.DEFAULT.temporary();

        @Mixin
        private ProgressMixin progress;

        @Override
        int run(BackupRepository backups) throws IOException {
            progress.start();
            var report = new BackupVerifier(
                            backups, now -> progress.update(now.files(), now.bytes(), now.bytes(), now.totalBytes()))
                    .run();
            // The drill may fail on one of these problems.
            report.problems().forEach(this::warn);
            var drill = deep ? drill(backups, report) : Optional.<RestoreDrill.Report>empty();
            progress.finish(report.files(), report.bytes());
            if (report.backups() == 0 && report.problems().isEmpty()) {
                throw CommandException.badInput("no complete backup found in " + Text.quote(backups.location()));
            }
            if (report.interrupted()) {
                warn("there is also an unfinished backup, which cannot be restored");
            }
            backups.storage().advice().ifPresent(this::warn);
            drill.ifPresent(found -> found.problems().forEach(this::warn));
            drill.ifPresent(found -> found.skipped().forEach(this::warn));
            int problems = report.problems().size()
                    + drill.map(found -> found.problems().size()).orElse(0);
            printResult(
                    Text.count(report.backups(), "backup") + ", " + Text.count(report.files(), "file") + ", "
                            + ByteSizes.approximate(report.bytes()) + ": "
                            + (problems == 0 ? "no corruption found" : Text.count(problems, "problem"))
                            + drill.map(VerifyCommand::describe).orElse("")
                            + (report.unusedKeys().isEmpty()
                                    ? ""
                                    : "; old keys that this location no longer needs: "
                                            + String.join(", ", report.unusedKeys())),
                    () -> {
                        ObjectNode json = Json.of(report);
                        drill.ifPresent(found -> json.set("drill", Json.of(found)));
                        return json;
                    });
            if (problems > 0) {
                return ExitStatus.REJECTED_OR_UNAVAILABLE;
            }
            boolean isComplete = drill.map(found -> found.skipped().isEmpty()).orElse(!deep);
            return isComplete ? ExitStatus.DONE : ExitStatus.INCOMPLETE;
        }

        private Optional<RestoreDrill.Report> drill(BackupRepository backups, BackupVerifier.Report verified)
                throws IOException {
            var replayed = new AtomicLong();
            return new RestoreDrill(backups, temporary, bytes -> {
                        long done = replayed.addAndGet(bytes);
                        progress.update(done, Math.max(done, verified.bytes()), () -> "replaying the log");
                    })
                    .run();
        }

        private static String describe(RestoreDrill.Report drill) {
            if (drill.partitions() == 0) {
                return "; no changes were compared with backup " + drill.full();
            }
            return "; compared backup " + drill.base() + " and the log with backup " + drill.full() + " in "
                    + Text.count(drill.partitions(), "partition") + ", " + drill.keys() + " keys";
        }
    }

    @Command(
            name = "list",
            description = {"Lists the backups in a location.", "This needs no cluster.", S3_HELP},
            footerHeading =
                    "JSON: {\"backups\":[{\"number\",\"tables\",\"partitions\",\"whole_partitions\",\"events\",\"bytes\",\"started_millis\"}]}",
            footer = "  aitta backup list /backups/shop")
    static final class ListCommand extends BackupFilesCommand {
        @Override
        int run(BackupRepository backups) throws IOException {
            var catalog = backups.catalog();
            var manifests = catalog.backups();
            catalog.unreadable().values().forEach(corrupt -> warn(corrupt.getMessage()));
            print(
                    () -> new TextTable<Backup>()
                            .column("NUMBER", Backup::number)
                            .column("STARTED", manifest -> Instant.ofEpochMilli(manifest.startedMillis()))
                            .column("KIND", BackupCommand::kindOf)
                            .column("TABLES", BackupCommand::tablesOf)
                            .column("EVENTS", Backup::events)
                            .column("SIZE", manifest -> ByteSizes.approximate(manifest.bytes()))
                            .of(manifests),
                    () -> Json.object().set("backups", Json.array(manifests, BackupCommand::summary)));
            return catalog.unreadable().isEmpty() ? ExitStatus.DONE : ExitStatus.REJECTED_OR_UNAVAILABLE;
        }
    }

    @Command(
            name = "describe",
            description = {"Shows the content of a backup, table by table.", "This needs no cluster.", S3_HELP},
            footerHeading = """
            JSON: {"number","cluster","users","scripts","settings",..as in 'backup list'..,"tables":[{"name","epoch","partitions",\
            "sharded","replicas","events","bytes","files":[{"partition","slots","index",\
            "timestamp_millis","events","bytes","crc32c","segments":[{"number","changes","events","bytes",\
            "crc32c","digest"}]}]}]}; an incremental backup has "base", "batch" and "tables":[{"name","partitions","events"}]
            """,
            footer = {"  aitta backup describe /backups/shop", "  aitta -o json backup describe /backups/shop 2"})
    static final class DescribeCommand extends BackupFilesCommand {
        @Parameters(
                index = "1",
                arity = "0..1",
                paramLabel = "NUMBER",
                description = "The number of the backup, as 'backup list' prints it (default: the newest).")
        private @Nullable Integer number;

        @Override
        int run(BackupRepository backups) throws IOException {
            var catalog = backups.catalog();
            var backup = catalog.backup(number != null ? number : catalog.newest())
                    .orElseThrow(() -> CommandException.notFound(
                            "there is no " + (number == null ? "complete backup" : "backup " + number) + " in "
                                    + Text.quote(backups.location())));
            return backup instanceof Manifest manifest
                    ? describe(manifest, ClusterData.of(backups, manifest))
                    : describe((Increment) backup);
        }

        private int describe(Increment backup) {
            return print(
                    () -> "backup " + backup.number() + ": everything written before "
                            + Instant.ofEpochMilli(backup.startedMillis()) + "; it is backup " + backup.base()
                            + " with the log up to batch " + backup.batch() + "\n"
                            + new TextTable<Increment.Table>()
                                    .column("TABLE", Increment.Table::name)
                                    .column("PARTITIONS", Increment.Table::partitions)
                                    .column("EVENTS", Increment.Table::events)
                                    .of(backup.tables()),
                    () -> summary(backup)
                            .put("base", backup.base())
                            .put("batch", backup.batch())
                            .set("tables", Json.array(backup.tables(), Json::of)));
        }

        private int describe(Manifest manifest, ClusterData data) {
            return print(
                    () -> "backup " + manifest.number() + " of cluster " + manifest.clusterId()
                            + ": everything written before " + Instant.ofEpochMilli(manifest.startedMillis())
                            + (manifest.scope().tablesOnly()
                                    ? "; tables only"
                                    : "; " + Text.count(data.users().size(), "user") + ", "
                                            + Text.count(data.scripts().size(), "script") + ", "
                                            + Text.count(data.settings().size(), "setting"))
                            + "\n"
                            + new TextTable<TableBackup>()
                                    .column("TABLE", TableBackup::name)
                                    .column("PARTITIONS", TableBackup::partitions)
                                    .column("REPLICAS", TableBackup::replicas)
                                    .column("EVENTS", TableBackup::events)
                                    .column("SIZE", table -> ByteSizes.approximate(table.bytes()))
                                    .of(manifest.tables()),
                    () -> summary(manifest)
                            .put("cluster", manifest.clusterId())
                            .put("users", data.users().size())
                            .put("scripts", data.scripts().size())
                            .put("settings", data.settings().size())
                            .set("tables", Json.array(manifest.tables(), DescribeCommand::json)));
        }

        private static ObjectNode json(TableBackup table) {
            var json = Json.object()
                    .put("name", table.name())
                    .put("epoch", table.epoch())
                    .put("partitions", table.partitions())
                    .put("sharded", table.sharded())
                    .put("replicas", table.replicas())
                    .put("events", table.events())
                    .put("bytes", table.bytes());
            json.set("files", Json.array(table.files(), file -> Json.of(file).without(List.of("term", "fingerprint"))));
            return json;
        }
    }

    private static String kindOf(Backup backup) {
        if (backup instanceof Manifest full && full.isTableCopy()) {
            return "table copy";
        }
        return backup.holdsAllData() ? "whole" : "changes";
    }

    private static int tablesOf(Backup backup) {
        return backup instanceof Manifest full
                ? full.tables().size()
                : ((Increment) backup).tables().size();
    }

    static ObjectNode summary(Backup backup) {
        List<PartitionFile> files = backup instanceof Manifest full
                ? full.tables().stream()
                        .flatMap(table -> table.files().stream())
                        .toList()
                : List.of();
        int partitions = backup instanceof Increment increment
                ? increment.tables().stream()
                        .mapToInt(Increment.Table::partitions)
                        .sum()
                : files.size();
        return Json.object()
                .put("number", backup.number())
                .put("tables", tablesOf(backup))
                .put("partitions", partitions)
                .put(
                        "whole_partitions",
                        files.stream().filter(PartitionFile::holdsAllData).count())
                .put("events", backup.events())
                .put("bytes", backup.bytes())
                .put("started_millis", backup.startedMillis());
    }

    /** The error for a command that needs the log of a continuous backup, if the location has none. */
    static CommandException noContinuousBackup(BackupRepository backups, Optional<String> table) {
        return CommandException.notFound("there is no log of changes "
                + table.map(name -> "of table " + Text.quote(name) + " ").orElse("") + "in "
                + Text.quote(backups.location())
                + "; 'aitta backup create' starts one, and 'aitta backup list' shows the other backups");
    }

    /** Converts a file or cluster failure to a command error. The command can be rerun. */
    static CommandException failed(Exception failure) {
        return CommandException.rejected(
                failure instanceof IOException of ? "file error: " + ValueFiles.describe(of) : failure.getMessage());
    }
}
