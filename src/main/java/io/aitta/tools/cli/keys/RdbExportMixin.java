package io.aitta.tools.cli.keys;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.common.NumberedDatabases;
import io.aitta.kv.ByteText;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Table;
import io.aitta.redis.rdb.RdbEncoder.Dialect;
import io.aitta.redis.rdb.RdbVersion;
import io.aitta.tools.backup.BackupException;
import io.aitta.tools.backup.BackupProgress;
import io.aitta.tools.backup.BackupSource;
import io.aitta.tools.backup.restore.RdbExport;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.InterruptHandler;
import io.aitta.tools.cli.command.ProgressMixin;
import io.aitta.tools.cli.command.ValueFiles;
import io.aitta.tools.cli.text.ByteSizes;
import io.aitta.tools.cli.text.Json;
import io.aitta.tools.cli.text.Text;
import io.aitta.tools.transfer.RdbWriter;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Predicate;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** The options and the messages of an export to an RDB file. */
final class RdbExportMixin {
    static final List<String> OPTIONS = List.of("--target", "--on-error", "--skip-space-check");

    @Spec(Spec.Target.MIXEE)
    private CommandSpec spec;

    @Option(
            names = "--target",
            paramLabel = "SERVER",
            description =
                    "For RDB: redis (the default), redis-7 or valkey. All load the file unless it has hash fields that "
                            + "expire, or what only Redis 8.8 has.")
    private String target = "redis";

    @Option(
            names = "--on-error",
            paramLabel = "WHAT",
            description =
                    "For RDB, at a key that the target cannot hold: stop (the default), or skip, which lists such "
                            + "keys and exits with 2.")
    private String onError = "stop";

    @Option(names = "--skip-space-check", description = "For RDB: start even if the disk seems too small.")
    private boolean skipSpaceCheck;

    private record Result(long rows, long bytes, boolean complete, long failed, int version) {}

    private CliCommand command() {
        return (CliCommand) spec.userObject();
    }

    /** @param isWanted selects the keys */
    RdbExport.Plan plan(TransferMixin transfer, Predicate<ByteString> isWanted, boolean overwrite) throws IOException {
        if (!onError.equals("stop") && !onError.equals("skip")) {
            throw CommandException.badInput("--on-error is stop or skip, not " + Text.quote(onError));
        }
        var dialect = switch (target) {
            case "redis" -> Dialect.REDIS;
            case "redis-7" -> Dialect.REDIS_7;
            case "valkey" -> Dialect.VALKEY;
            default ->
                throw CommandException.badInput("--target is redis, redis-7 or valkey, not " + Text.quote(target));
        };
        var plan = new RdbExport.Plan(
                file(transfer, overwrite), databases(), isWanted, dialect, overwrite, transfer.resume());
        var source = BackupSource.of(command().client(), command().settings().timeout());
        plan.databases().values().forEach(source::requirePermission);
        return plan;
    }

    private static Path file(TransferMixin transfer, boolean overwrite) throws IOException {
        if (transfer.isPipe() || (Files.exists(transfer.path()) && !Files.isRegularFile(transfer.path()))) {
            throw CommandException.badInput(
                    "an export to RDB needs a regular file, because its header is written last");
        }
        Path path = transfer.path().toAbsolutePath();
        if (!Files.exists(path)) {
            return requireNonNull(path.getParent()).toRealPath().resolve(path.getFileName());
        }
        if (!overwrite) {
            throw CommandException.badInput(
                    "file " + Text.quote(transfer.name()) + " exists already; add --overwrite to replace it");
        }
        return path.toRealPath();
    }

    /** A server loads only one file, so that has all numbered databases, unless the user has chosen a table. */
    private SortedMap<Integer, Table> databases() {
        String chosen = command().settings().table();
        boolean takesAll = command().tableOption().isEmpty() && chosen.equals(NumberedDatabases.FIRST);
        var names = takesAll ? NumberedDatabases.TABLES : List.of(chosen);
        var databases = new TreeMap<Integer, Table>();
        var topology = TransferMixin.topologyOf(command());
        if (takesAll && topology.getFiltered()) {
            throw CommandException.rejected(
                    "an export of all databases needs the grant 'read-only' for all tables; give --table");
        }
        var tables = topology.getTablesList();
        tables.stream()
                .filter(table -> names.contains(table.getName()))
                .forEach(table -> databases.put(names.indexOf(table.getName()), table));
        if (databases.isEmpty()) {
            throw new AittaException.Rejected(
                    AittaException.Rejected.Kind.NOT_FOUND,
                    ErrorReason.TABLE_NOT_FOUND,
                    "there is no table " + Text.quote(chosen));
        }
        var others = tables.stream()
                .map(Table::getName)
                .filter(name -> !names.contains(name) && !name.startsWith("_"))
                .toList();
        if (takesAll && !others.isEmpty()) {
            command()
                    .warn("the file has only the databases 0 to 15; export these tables with --table: "
                            + String.join(", ", others));
        }
        return databases;
    }

    /** Returns the exit code. */
    int run(RdbExport.Plan plan, ProgressMixin progress) {
        return new Run(plan, progress).run();
    }

    /** @param storeBytes the size of the tables in the store, which approximates both their copy and the smallest file */
    static void requireSpace(long storeBytes, long availableBytes) {
        if (availableBytes < 2 * storeBytes) {
            throw CommandException.rejected("the export needs about " + ByteSizes.approximate(2 * storeBytes)
                    + " or more for the file and a temporary copy, but its disk has "
                    + ByteSizes.approximate(availableBytes)
                    + ". Free some space or choose another disk. If the estimate is too high, as it is after many"
                    + " deletions or with --prefix, add --skip-space-check");
        }
    }

    private final class Run implements RdbExport.Listener {
        private final RdbExport.Plan plan;
        private final ProgressMixin progress;
        private final BackupSource source =
                BackupSource.of(command().client(), command().settings().timeout());
        private volatile boolean isStopped;
        private String currentTable = "";
        private long writtenKeys;
        private long writtenBytes;
        private long skipped;

        Run(RdbExport.Plan plan, ProgressMixin progress) {
            this.plan = plan;
            this.progress = progress;
        }

        @SuppressWarnings("try")
        int run() {
            progress.start();
            try (var interrupts = InterruptHandler.onCtrlC(() -> isStopped = true)) {
                return report(new RdbExport(source, plan, this).run());
            } catch (BackupException e) {
                throw CommandException.rejected("the export has failed in " + directory() + ": " + e.getMessage());
            } catch (IOException e) {
                throw CommandException.rejected("file " + Text.quote(plan.file().toString()) + " cannot be written: "
                        + ValueFiles.describe(e) + howToGoOn("--resume"));
            } catch (AittaException e) {
                throw new CommandException(ExitStatus.of(e), CommandException.describe(e) + howToGoOn("--resume"));
            }
        }

        private String directory() {
            return Text.quote(plan.directory().toString());
        }

        private String howToGoOn(String options) {
            return Files.exists(plan.directory())
                    ? ". Repeat the command with " + options + ", or delete the directory " + directory()
                    : "";
        }

        private int report(RdbWriter.Summary file) {
            progress.finish(file.keys(), file.bytes());
            if (file.version().isOnlyForRedis()) {
                warn("key '" + ByteText.QUOTED.write(file.decidingKey()) + "' needs "
                        + file.version().servers() + ". For Valkey, export with '--target valkey'"
                        + (file.version() == RdbVersion.REDIS_8_8 ? ", and for Redis 7 with '--target redis-7'" : ""));
            }
            if (file.documents() > 0) {
                warn("the file has " + file.documents()
                        + " JSON documents, so a server needs the JSON module to load it");
            }
            command()
                    .printResult(
                            "exported " + file.keys() + " keys, " + file.bytes() + " bytes, for "
                                    + file.version().servers() + (skipped > 0 ? "; skipped " + skipped : ""),
                            () -> Json.of(new Result(
                                    file.keys(),
                                    file.bytes(),
                                    skipped == 0,
                                    skipped,
                                    file.version().number())));
            return skipped == 0 ? ExitStatus.DONE : ExitStatus.BAD_INPUT;
        }

        @Override
        public void starting(long availableBytes) {
            if (skipSpaceCheck) {
                return;
            }
            try {
                long storeBytes = plan.databases().values().stream()
                        .flatMap(table -> source.partitionsWithLoad(Optional.of(table.getName())).stream())
                        .mapToLong(partition -> partition.getLoad().getStoreBytes())
                        .sum();
                requireSpace(storeBytes, availableBytes);
            } catch (AittaException e) {
                warn("the sizes of the tables are unknown, so the free space is not checked: " + e.messageWithReason());
            }
        }

        @Override
        public void copying(String table, BackupProgress.State state) {
            canStopped();
            progress.update(
                    state.done(), state.total(), () -> line("1 of 2, reading", table, state.events(), state.bytes()));
        }

        @Override
        public void converting(String table, long done, long total) {
            canStopped();
            currentTable = table;
            progress.update(done, total, () -> line("2 of 2, writing", table, writtenKeys, writtenBytes));
        }

        private static String line(String step, String table, long keys, long bytes) {
            return String.format(
                    Locale.ROOT, "step %s table %s  %,d keys  %s", step, table, keys, ByteSizes.approximate(bytes));
        }

        @Override
        public void progressed(long keys, long bytes) {
            canStopped();
            writtenKeys = keys;
            writtenBytes = bytes;
        }

        private void canStopped() {
            if (isStopped) {
                throw CommandException.rejected("the export was stopped" + howToGoOn("--resume"));
            }
        }

        @Override
        public void unsupported(ByteString key, String problem) {
            String message =
                    "table " + Text.quote(currentTable) + ", key '" + ByteText.QUOTED.write(key) + "': " + problem;
            if (!onError.equals("skip")) {
                throw CommandException.rejected(
                        message + howToGoOn("'--resume --on-error skip' to leave such keys out"));
            }
            skipped++;
            warn(message);
        }

        @Override
        public void warn(String sentence) {
            command().warn(sentence);
        }
    }
}
