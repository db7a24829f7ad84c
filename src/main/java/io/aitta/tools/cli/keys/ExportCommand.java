package io.aitta.tools.cli.keys;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.client.AittaTable;
import io.aitta.client.KeyRange;
import io.aitta.client.ScanOptions;
import io.aitta.common.KeyHash;
import io.aitta.common.NumberedDatabases;
import io.aitta.kv.space.Turns;
import io.aitta.platform.config.Directories;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.Table;
import io.aitta.tools.backup.BackupException;
import io.aitta.tools.backup.BackupSource;
import io.aitta.tools.backup.restore.RowsAtCut;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.InterruptHandler;
import io.aitta.tools.cli.command.ProgressMixin;
import io.aitta.tools.cli.command.ValueFiles;
import io.aitta.tools.cli.command.Values;
import io.aitta.tools.cli.text.Json;
import io.aitta.tools.cli.text.Text;
import io.aitta.tools.transfer.Checkpoint;
import io.aitta.tools.transfer.ClusterClock;
import io.aitta.tools.transfer.ExportFile;
import io.aitta.tools.transfer.IndexDefinitions;
import io.aitta.tools.transfer.KeySnapshots;
import io.aitta.tools.transfer.PartitionRows;
import io.aitta.tools.transfer.Pump;
import io.aitta.tools.transfer.RowFormat;
import io.aitta.tools.transfer.TableRows;
import io.aitta.tools.transfer.TurnProbe;
import io.aitta.tools.transfer.redis.RedisExporter;
import io.aitta.tools.transfer.redis.RedisExporter.Check;
import io.aitta.tools.transfer.redis.RedisExporter.Mode;
import io.aitta.tools.transfer.redis.RedisIndexes;
import io.aitta.tools.transfer.redis.TransferFailure;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** Writes the keys of a table into a file, or into a Redis server. */
@Command(
        name = "export",
        description = {
            "Exports the keys and values of a table to a file or a Redis server, with their times to live.",
            "A row has the fields key, key_encoding, value, encoding, remaining_millis and expires_at_millis. Its number "
                    + "is export_row, and the last row has export_end, so that 'import' notices missing rows. Keys and "
                    + "values that are not UTF-8 are in base64. Each partition is exported from a snapshot, one "
                    + "partition after the other. Keys that exist all the time are exported exactly once.",
            "A collection has one or more rows with its type, the offset of the row's first element, and an array "
                    + "of elements as the value. Each collection is read as of one later point in time. A large "
                    + "one is read from its primary, also with --consistency eventual.",
            "If the table has had transactions across partitions, the export has all or nothing of each. It then "
                    + "first copies the whole table into the directory FILE.aitta-copy, or into Java's temporary directory. "
                    + "--tag and --consistency eventual do without that.",
            "FILE.progress records the progress, and --resume continues from there after an "
                    + "interruption. Until the export is complete, its last row is cut off, so 'import' rejects it.",
            "A FILE named *.rdb is one that Redis and Valkey load. It has the databases 0 to 15, or with --table that "
                    + "table as database 0. It is made from a copy in FILE.aitta-copy, and appears only when complete.",
            "With redis[s]://[user:password@]host[:port][/database] as FILE, it copies all types into that database "
                    + "of Redis or Valkey (default: 0), which must be empty. The password can also be in "
                    + "REDISCLI_AUTH. Until the export is complete, the key aitta:export there records the progress. In the "
                    + "end, it creates the table's search indexes there.",
            "--follow then applies every later change, and shows the lag until Ctrl-C. To switch over, stop it and "
                    + "the writers, run the command with --finish, and start the writers on Redis. --finish "
                    + "compares all keys, and fails if any differ. See docs/operating/migration.md."
        },
        footerHeading = "JSON: {\"rows\",\"bytes\",\"complete\"}; with - only the rows are printed; with --verify "
                + "{\"keys\",\"different\",\"changing\"}; for RDB also \"failed\" and \"version\"",
        footer = {
            "  aitta export backup.jsonl",
            "  aitta export backup.jsonl --resume",
            "  aitta -t users export users.csv --prefix user:",
            "  aitta export - --format csv | gzip > backup.csv.gz",
            "  aitta export dump.rdb --target valkey",
            "  aitta export redis://10.0.0.5:6379 --follow",
            "  aitta export redis://10.0.0.5:6379 --verify",
            "  aitta export redis://10.0.0.5:6379 --finish"
        })
final class ExportCommand extends CliCommand {
    @Mixin
    private TransferMixin transfer;

    @Mixin
    private ProgressMixin progress;

    @Option(names = "--prefix", paramLabel = "P", description = "Only keys that begin with this.")
    private @Nullable String prefix;

    @Option(
            names = "--tag",
            paramLabel = "T",
            converter = TagConverter.class,
            description = "Only keys with this hash tag, without its braces.")
    private @Nullable String tag;

    @Option(names = "--overwrite", description = "Replace FILE if it exists.")
    private boolean overwrite;

    @Option(names = "--follow", description = "Keep applying the changes of the table to Redis until Ctrl-C.")
    private boolean follow;

    @Option(
            names = "--finish",
            description = "End a --follow: resume it, and exit when Redis has everything and the writers have stopped.")
    private boolean finish;

    @Option(
            names = "--repair",
            description = "With --follow or --finish: compare all keys, and overwrite or delete those in Redis that "
                    + "differ from the table.")
    private boolean repair;

    @Mixin
    private VerifyMixin verify;

    @Mixin
    private ReadMixin reads;

    @Mixin
    private RdbExportMixin rdb;

    @Override
    public Integer call() {
        verify.check(transfer.isRedis(), finish);
        if (repair && (!(follow || finish) || verify.isSkipped())) {
            throw CommandException.badInput("--repair needs --follow or --finish, and no --skip-verify");
        }
        if (!transfer.isRdb()) {
            reject(RdbExportMixin.OPTIONS, " is only for an RDB file");
        }
        if (transfer.isRedis()) {
            return new ToRedis().run();
        }
        if (follow || finish) {
            throw CommandException.badInput("--follow and --finish need a redis:// or rediss:// URL, not a file");
        }
        try {
            return transfer.isRdb() ? toRdb() : toRows();
        } catch (IOException e) {
            throw CommandException.badInput(
                    "file " + Text.quote(transfer.name()) + " cannot be written: " + ValueFiles.describe(e));
        }
    }

    private void reject(List<String> options, String reason) {
        for (String option : options) {
            if (spec.commandLine().getParseResult().hasMatchedOption(option)) {
                throw CommandException.badInput(option + reason);
            }
        }
    }

    private int toRows() throws IOException {
        RowFormat format = transfer.format();
        boolean resume = transfer.resume();
        ExportFile file = null;
        try {
            requireNoIndexes(settings().table());
            warnOfOtherDatabases();
            file = open(format, resume);
            return file == null ? nothingToResume() : run(file);
        } finally {
            if (file != null) {
                file.close();
            } else if (transfer.isPipe()) {
                // The reader of the pipe must not take this for an empty table.
                ExportFile.to(io().out(), format).close();
            }
        }
    }

    /** An import from Redis takes all databases, so a user may expect that of an export too. */
    private void warnOfOtherDatabases() {
        if (tableOption().isPresent() || !settings().table().equals(NumberedDatabases.FIRST)) {
            return;
        }
        var others = TransferMixin.topologyOf(this).getTablesList().stream()
                .map(Table::getName)
                .filter(name -> NumberedDatabases.TABLES.indexOf(name) > 0)
                .toList();
        if (!others.isEmpty()) {
            warn("only database 0 is exported; export these databases with --table: " + String.join(", ", others));
        }
    }

    private int toRdb() throws IOException {
        reject(
                List.of("--consistency", "--max-staleness"),
                " is not for an RDB file, which is read from the primaries");
        var start = Values.utf8(prefix == null ? "" : prefix);
        var wantedTag = Optional.ofNullable(tag).map(Values::utf8);
        Predicate<ByteString> hasTag = key -> wantedTag.isEmpty()
                || KeyHash.tagOf(key.toByteArray()).map(ByteString::copyFrom).equals(wantedTag);
        var plan = rdb.plan(transfer, hasTag.and(key -> key.startsWith(start)), overwrite);
        plan.databases().values().forEach(table -> requireNoIndexes(table.getName()));
        return rdb.run(plan, progress);
    }

    /** Whether the table may have search indexes, and the user has not left them out. */
    private boolean needsIndexes(String name) {
        if (transfer.skipsIndexes()) {
            return false;
        }
        var topology = TransferMixin.topologyOf(this);
        return topology.getTablesList().stream()
                .anyMatch(table -> table.getName().equals(name) && table.getPartitions() == 1);
    }

    /** A file has only keys. That is also all that --prefix and --tag ask for. */
    private void requireNoIndexes(String name) {
        var table = client().table(name).withDeadline(settings().timeout());
        if (prefix == null && tag == null && needsIndexes(name) && hasIndexes(reads.applyTo(table))) {
            throw CommandException.rejected("table " + Text.quote(name) + " has search indexes, which a"
                    + " file cannot hold. 'aitta backup create' includes them. To export only the keys, add"
                    + " --skip-indexes; the Redis command FT._DEFINITIONS lists the commands that create the indexes");
        }
    }

    /** A user with grants for key prefixes exports only its keys, as with --prefix. */
    private static boolean hasIndexes(AittaTable table) {
        try {
            return table.execute("FT._LIST").await().getElementsCount() > 0;
        } catch (AittaException e) {
            if (e.reason() == ErrorReason.PERMISSION_DENIED) {
                return false;
            }
            throw e;
        }
    }

    private @Nullable ExportFile open(RowFormat format, boolean resume) throws IOException {
        if (transfer.isPipe()) {
            io().keepOutputPrivate();
            return ExportFile.to(io().out(), format);
        }
        Path path = transfer.path();
        String description = description(format);
        if (resume) {
            var before = ExportFile.resume(path, format, description);
            if (before.isPresent() || Files.exists(path)) {
                return before.orElse(null);
            }
        } else if (Files.exists(path) && !overwrite) {
            throw CommandException.badInput("file " + Text.quote(transfer.name())
                    + " exists already; add --overwrite to replace it, or --resume to continue it");
        }
        // Read first, so that no file is created or replaced if the cluster, the table or a permission is missing.
        reads.applyTo(table())
                .scanPage(
                        range(),
                        ScanOptions.DEFAULT.relaxed().keysOnly().limit(1).endingAtLimit(),
                        ByteString.EMPTY)
                .await();
        needsCut();
        var file = ExportFile.begin(path, format, description);
        deleteIfExists(copyDirectory());
        return file;
    }

    /**
     * Describes the settings that must not change when an export is resumed. The text is stored in the progress file,
     * and compared on resume.
     */
    private String description(RowFormat format) {
        return format.word() + " rows of "
                + TransferMixin.identityOf(settings().table(), TransferMixin.topologyOf(this))
                + (prefix == null ? "" : ", prefix " + prefix)
                + (tag == null ? "" : ", tag " + tag);
    }

    private int nothingToResume() {
        warn("file " + Text.quote(transfer.name()) + " is complete; there is nothing to resume");
        return ExitStatus.DONE;
    }

    private Path copyDirectory() {
        return transfer.path().resolveSibling(transfer.path().getFileName() + ".aitta-copy");
    }

    private static void deleteIfExists(Path directory) throws IOException {
        if (Files.exists(directory)) {
            Directories.delete(directory);
        }
    }

    /** Whether a scan could show a part of a transaction across partitions, and the user has not accepted that. */
    private boolean needsCut() {
        if (tag != null || reads.isEventual()) {
            return false;
        }
        var partitions = TransferMixin.topologyOf(this).getPartitionsList().stream()
                .filter(partition -> partition.getTable().equals(settings().table()))
                .map(Partition::getPartition)
                .toList();
        try {
            return partitions.size() > 1
                    && !TurnProbe.newestTurn(client(), settings().table(), partitions)
                            .equals(Turns.NONE);
        } catch (AittaException e) {
            if (e.reason() != ErrorReason.PERMISSION_DENIED) {
                throw e;
            }
            throw new CommandException(
                    ExitStatus.of(e),
                    CommandException.describe(e) + "; add '--consistency eventual' to export only your"
                            + " keys, of which a transaction across partitions may then appear in part");
        }
    }

    private void readRows(Checkpoint.State from, Pump<Object> pump) throws IOException {
        boolean hasBegun = from.cursor().length > 0;
        if (hasBegun ? !RowsAtCut.hasWritten(from) : !needsCut()) {
            scan().read(from, pump);
            if (needsCut()) {
                throw CommandException.rejected(
                        "the table has had its first transaction across partitions during the"
                                + " export, so the rows may show a part of it. Start the export again, with --overwrite for a file");
            }
            return;
        }
        Path directory = transfer.isPipe() ? Files.createTempDirectory("aitta-export-") : copyDirectory();
        var start = Values.utf8(prefix == null ? "" : prefix);
        var source = BackupSource.of(client(), settings().timeout());
        try {
            new RowsAtCut(source, settings().table(), directory, key -> key.startsWith(start), this::warn)
                    .read(from, pump);
        } catch (BackupException e) {
            throw CommandException.rejected("the export's copy of the table in " + Text.quote(directory.toString())
                    + " has failed: " + e.getMessage());
        } finally {
            if (transfer.isPipe()) {
                Directories.delete(directory);
            }
        }
    }

    private TableRows scan() {
        AittaTable table = reads.applyTo(table());
        KeyRange range = range();
        var snapshots = new KeySnapshots(client(), settings().table(), () -> TransferMixin.topologyOf(this));
        return new TableRows(
                cursor -> table.scanPage(range, ScanOptions.DEFAULT.relaxed(), cursor),
                command -> table.execute(command).await(),
                snapshots,
                new ClusterClock(client()));
    }

    @SuppressWarnings("try")
    private int run(ExportFile file) throws IOException {
        progress.start();
        var pump = new Pump<>(file, file.checkpoint(), failure -> false, totals -> {
            // Redrawing the progress would erase rows that go to the same terminal.
            if (!transfer.isPipe() || !io().terminal()) {
                progress.update(totals.rows(), file.bytes(), 0, 0);
            }
        });
        try (var interrupts = InterruptHandler.onCtrlC(pump::stop)) {
            boolean complete = pump.run(this::readRows);
            if (complete && !transfer.isPipe()) {
                deleteIfExists(copyDirectory());
            }
            progress.finish(pump.totals().rows(), file.bytes());
            report(new Result(pump.totals().rows(), file.bytes(), complete));
            return complete ? ExitStatus.DONE : ExitStatus.REJECTED_OR_UNAVAILABLE;
        } catch (PartitionRows.Failure e) {
            throw CommandException.rejected(e.getMessage() + (transfer.isPipe() ? "" : ", and continue with --resume"));
        } catch (AittaException e) {
            throw transfer.isPipe()
                            || e.reason() == ErrorReason.TABLE_NOT_FOUND
                            || e.reason() == ErrorReason.PERMISSION_DENIED
                    ? e
                    : new CommandException(
                            ExitStatus.of(e),
                            CommandException.describe(e) + "; --resume continues from here"
                                    + (e instanceof AittaException.Unavailable
                                            ? ". If it stops there again, add '--timeout 60s'"
                                            : ""));
        }
    }

    private record Result(long rows, long bytes, boolean complete) {}

    private void report(Result end) {
        if (!end.complete) {
            warn(transfer.stoppedAfter(end.rows));
        }
        if (!transfer.isPipe()) {
            print(
                    () -> end.complete ? "exported " + end.rows + " rows, " + end.bytes + " bytes\n" : "",
                    () -> Json.of(end));
        }
    }

    private KeyRange range() {
        KeyRange range = prefix == null ? KeyRange.all() : KeyRange.ofPrefix(prefix);
        return tag == null ? range : range.withTag(Values.utf8(tag));
    }

    @SuppressWarnings("try")
    private final class ToRedis implements RedisExporter.Listener {
        int run() {
            reject(
                    List.of("--prefix", "--tag", "--overwrite", "--format", "--consistency"),
                    " is for files; an export to Redis copies a whole table into an empty database");
            var address = transfer.redisAddress(io().environment());
            var mode = finish ? Mode.FINISH : follow ? Mode.FOLLOW : Mode.COPY;
            var check = repair ? Check.REPAIR : verify.isSkipped() ? Check.SKIP : Check.COMPARE;
            progress.start();
            if (verify.isRequested()) {
                return verify.run(
                        address,
                        () -> List.of(address.database().orElse(0)),
                        database -> settings().table(),
                        progress,
                        "stop it, and continue with '--follow --resume --repair', which copies these keys again");
            }
            warnOfOtherDatabases();
            if (mode != Mode.COPY) {
                progress.enable();
            }
            var exporter =
                    new RedisExporter(client(), settings().table(), settings().timeout(), address, this);
            try (var interrupts = InterruptHandler.onCtrlC(exporter::stop)) {
                RedisIndexes.requireCreatable(address, indexes(), !finish && !transfer.resume());
                var end = exporter.run(mode, transfer.resume(), check);
                if (end.complete()) {
                    RedisIndexes.create(address, indexes());
                }
                return report(end, mode);
            } catch (TransferFailure e) {
                throw CommandException.rejected(e.getMessage());
            } catch (IOException e) {
                throw CommandException.rejected(address + ": " + e.getMessage());
            }
        }

        /** The commands that create the search indexes to export. */
        private List<List<String>> indexes() {
            return needsIndexes(settings().table()) ? IndexDefinitions.read(table()) : List.of();
        }

        private int report(RedisExporter.Result end, Mode mode) {
            if (!end.complete()) {
                warn(transfer.stoppedAfter(end.rows()) + (mode == Mode.COPY ? "" : ", and --finish ends the export"));
            }
            String unit = mode == Mode.COPY ? " keys\n" : " keys and changes\n";
            print(() -> end.complete() ? "exported " + end.rows() + unit : "", () -> Json.of(end));
            return end.complete() ? ExitStatus.DONE : ExitStatus.REJECTED_OR_UNAVAILABLE;
        }

        @Override
        public void copied(long rows, long bytes) {
            progress.update(rows, bytes, 0, 0);
        }

        @Override
        public void followed(long rows, String lag) {
            progress.update(0, 0, () -> String.format(Locale.ROOT, "%,d keys and changes  %s", rows, lag));
        }

        @Override
        public void differs(ByteString key, String how) {
            verify.list(settings().table(), key, how);
        }

        @Override
        public void warn(String sentence) {
            ExportCommand.this.warn(sentence);
        }
    }
}
