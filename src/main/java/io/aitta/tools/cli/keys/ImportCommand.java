package io.aitta.tools.cli.keys;

import com.google.common.base.Suppliers;
import com.google.common.io.CountingInputStream;
import com.google.protobuf.ByteString;
import com.google.protobuf.TextFormat;
import io.aitta.client.AittaException;
import io.aitta.client.AittaException.OutcomeUnknown;
import io.aitta.client.AittaTable;
import io.aitta.platform.config.LocalPaths;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.ListTablesRequest;
import io.aitta.proto.v1.Table;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.InterruptHandler;
import io.aitta.tools.cli.command.LoadDisplay;
import io.aitta.tools.cli.command.ProgressMixin;
import io.aitta.tools.cli.command.ValueFiles;
import io.aitta.tools.cli.text.Json;
import io.aitta.tools.cli.text.Text;
import io.aitta.tools.transfer.Checkpoint;
import io.aitta.tools.transfer.ExportFile;
import io.aitta.tools.transfer.FileRows;
import io.aitta.tools.transfer.ImportResult;
import io.aitta.tools.transfer.Pump;
import io.aitta.tools.transfer.Pump.Failure;
import io.aitta.tools.transfer.Row;
import io.aitta.tools.transfer.RowFormat;
import io.aitta.tools.transfer.RowWriter;
import io.aitta.tools.transfer.Totals;
import io.aitta.tools.transfer.load.ImportSink;
import io.aitta.tools.transfer.load.LoadException;
import io.aitta.tools.transfer.load.LoadTarget;
import io.aitta.tools.transfer.load.RdbImport;
import io.aitta.tools.transfer.load.TableImport;
import io.aitta.tools.transfer.redis.Comparison;
import io.aitta.tools.transfer.redis.LiveImport;
import io.aitta.tools.transfer.redis.RedisAddress;
import io.aitta.tools.transfer.redis.RedisIndexes;
import io.aitta.tools.transfer.redis.RedisRows;
import io.aitta.tools.transfer.redis.TransferFailure;
import java.io.BufferedInputStream;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;
import java.util.function.IntFunction;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Writes the rows of a file, or the keys of a Redis server or cluster, into tables. */
@Command(
        name = "import",
        description = {
            "Imports RDB files or a file of 'export', or copies a live Redis.",
            "An empty table is loaded as a whole, which is many times faster than writes. Its keys are sorted in "
                    + "--temp-dir, and appear all at once. That needs the role admin for the table.",
            "RDB files are checked before any table changes. Database 0 goes into --table, and database N into the "
                    + "table N, which is created. Give all files of a Redis Cluster to one command.",
            "A row needs a key and a value. Their encoding is utf-8 (the default) or base64. With "
                    + "remaining_millis the key expires after that time, without it never. If the row also has "
                    + "expires_at_millis, as in an export, the key expires then. Keys that are not in "
                    + "the file stay as they are. A file of 'export' that lacks rows is an error.",
            "FILE.import.progress records the progress, and --resume continues from there. It may write "
                    + "a few rows again, which does no harm. RDB files, and the rows for an empty table, are read again "
                    + "from their beginning.",
            "With redis[s]://[user:password@]host[:port][/database] as FILE, it copies all types with their times "
                    + "to live. Database 0 goes into the table 'default', and database N into the table N, which is "
                    + "created. --table names another table for the URL's database, or else for database 0. The "
                    + "password can also be in REDISCLI_AUTH. Writes to Redis during the import may be missed.",
            "--follow misses none. It attaches as a replica, loads a snapshot into empty tables, applies every "
                    + "later change, and shows the lag until Ctrl-C. To switch over, stop it and the writers, run "
                    + "the command with --finish, and start the writers on Aitta. Both need the role admin for the "
                    + "tables, and their default --timeout is 30s. See docs/operating/migration.md.",
            "If the URL names any node of a Redis Cluster, the import takes all its primaries, into a table that may be "
                    + "sharded. --follow also follows failovers and reshardings there."
        },
        footerHeading = "JSON: {\"rows\",\"written\",\"kept\",\"failed\",\"complete\"}; with --detach {\"tables\"}; "
                + "with --verify {\"keys\",\"different\",\"changing\"}",
        footer = {
            "  aitta import dump.rdb",
            "  aitta -t shop import shard-1.rdb shard-2.rdb --temp-dir /mnt/scratch",
            "  aitta import backup.jsonl",
            "  aitta -t users import users.csv --on-error skip",
            "  aitta import backup.jsonl --resume",
            "  gunzip < backup.csv.gz | aitta import - --format csv --if-absent",
            "  aitta import redis://10.0.0.5:6379",
            "  aitta import redis://10.0.0.5:6379 --follow",
            "  aitta import redis://10.0.0.5:6379 --verify",
            "  aitta import redis://10.0.0.5:6379 --finish",
            "  aitta -t sessions import rediss://reader:secret@cache.example.com/2 --resume"
        })
final class ImportCommand extends CliCommand {
    private static final String IMPORT_AGAIN = "flush the tables, and start again without --resume";

    /** About how much larger keys are in a text file, or in the memory of Redis, than on disk. */
    private static final int COMPRESSION = 3;

    @Mixin
    private TransferMixin transfer;

    @Mixin
    private ProgressMixin progress;

    @Mixin
    private VerifyMixin verify;

    @Option(
            names = "--on-error",
            paramLabel = "stop|skip",
            description = "What to do if a row cannot be imported (default: stop; from Redis without --follow: skip).")
    private @Nullable String onError;

    @Option(names = "--if-absent", description = "Keep the values of existing keys.")
    private boolean ifAbsent;

    @Option(names = "--follow", description = "Keep applying the changes of Redis until Ctrl-C.")
    private boolean follow;

    @Option(
            names = "--finish",
            description =
                    "End a --follow: resume it, and exit when the tables have everything and the writers have stopped.")
    private boolean finish;

    @Option(
            names = "--detach",
            description = "End a --follow whose Redis is lost: the tables keep what they have, and expire keys again.")
    private boolean detach;

    @Option(
            names = "--progress-file",
            paramLabel = "FILE",
            description = "Where to record the progress (default for Redis: HOST-PORT.import.progress).")
    private @Nullable Path progressFile;

    @Parameters(index = "1..*", paramLabel = "MORE", description = "Further RDB files.")
    private List<String> moreFiles = new ArrayList<>();

    @Option(
            names = "--temp-dir",
            paramLabel = "DIR",
            description = "Where the keys are sorted, which takes about the size of their RDB file (default: /tmp).")
    private Path temporary = Path.of(System.getProperty("java.io.tmpdir"));

    @Option(
            names = "--as-writes",
            description = "Use ordinary writes even for an empty table, so that its watchers see each key.")
    private boolean asWrites;

    @Option(
            names = "--partial",
            description =
                    "The input is only a part on purpose: some rows of an export, some shards of a Redis Cluster, or "
                            + "a replica without its primary. From a URL, only that server is read.")
    private boolean partial;

    private int worst = ExitStatus.DONE;

    @Override
    public Integer call() {
        boolean resume = transfer.resume();
        verify.check(transfer.isRedis(), finish);
        if (onError != null && !onError.equals("stop") && !onError.equals("skip")) {
            throw CommandException.badInput("--on-error is stop or skip, not " + Text.quote(onError));
        }
        if (detach && (follows() || !transfer.isRedis())) {
            throw CommandException.badInput("--detach needs a redis:// or rediss:// URL, and no --follow or --finish");
        }
        if (partial && (follows() || detach || verify.isRequested())) {
            throw CommandException.badInput(
                    "--partial cannot be combined with --follow, --finish, --detach or --verify");
        }
        if (!moreFiles.isEmpty() && !transfer.isRdb()) {
            throw CommandException.badInput("only RDB files can be imported together");
        }
        if (!Files.isDirectory(temporary)) {
            throw CommandException.badInput("--temp-dir " + Text.quote(temporary.toString()) + " is no directory");
        }
        try {
            return transfer.isRedis() ? new FromRedis().run() : fromFiles(resume);
        } catch (TableImport.BadInput e) {
            throw CommandException.badInput(e.getMessage());
        } catch (LoadException e) {
            throw CommandException.rejected(e.getMessage());
        }
    }

    private int fromFiles(boolean resume) {
        if (follows()) {
            throw CommandException.badInput("--follow and --finish need a redis:// or rediss:// URL, not a file");
        }
        if (transfer.isRdb()) {
            return fromRdb();
        }
        RowFormat format = transfer.format();
        try (InputStream in = open()) {
            return run(in, format, resume);
        } catch (IOException e) {
            throw CommandException.badInput(transfer.name() + ": " + ValueFiles.describe(e));
        }
    }

    private boolean follows() {
        return follow || finish;
    }

    /** @param bytes about the size of the input after compression; 0 if unknown */
    private TableImport tables(IntFunction<String> names, long bytes) {
        boolean skips = onError == null ? transfer.isRedis() : onError.equals("skip");
        var options = new TableImport.Options(
                temporary,
                asWrites,
                ifAbsent,
                skips,
                transfer.resume(),
                settings().timeout());
        return new TableImport(
                client(), names, bytes, options, new ImportDisplay(new LoadDisplay(progress, this::warn)));
    }

    private String tableOfFile(int database) {
        return database == 0 ? settings().table() : Integer.toString(database);
    }

    @SuppressWarnings("try")
    private int fromRdb() {
        var files = Stream.concat(Stream.of(transfer.name()).skip(transfer.isPipe() ? 1 : 0), moreFiles.stream())
                .map(ImportCommand::readable)
                .toList();
        long bytes = files.stream().mapToLong(file -> file.toFile().length()).sum();
        progress.start();
        try (var tables = tables(this::tableOfFile, bytes);
                var interrupts = InterruptHandler.onCtrlC(tables::stop)) {
            var rdb = new RdbImport(tables, transfer.isPipe() ? 0 : bytes, transfer.skipsIndexes());
            if (transfer.isPipe()) {
                rdb.read(transfer.name(), stdin());
            }
            for (Path file : files) {
                try (var in = new FileInputStream(file.toFile())) {
                    rdb.read(file.toString(), in);
                }
            }
            boolean canResume = !transfer.isPipe() && Files.isRegularFile(transfer.path());
            var result = rdb.commit(canResume ? Optional.of(progressFile(transfer.path())) : Optional.empty(), partial);
            progress.finish(result.rows(), rdb.readBytes());
            return report(result, "keys");
        } catch (IOException | UncheckedIOException e) {
            throw CommandException.rejected(e.getMessage());
        }
    }

    private static Path readable(String name) {
        Path path = LocalPaths.of(name);
        if (!Files.isReadable(path) || Files.isDirectory(path)) {
            throw CommandException.badInput("there is no file " + Text.quote(name) + " that can be read");
        }
        return path;
    }

    @SuppressWarnings("try")
    private <O> boolean runPump(Pump<O> pump, Pump.Source<O> source, TableImport tables, ImportSink<O> sink)
            throws IOException {
        try (tables;
                var interrupts = InterruptHandler.onCtrlC(() -> {
                    pump.stop();
                    tables.stop();
                })) {
            return pump.run(source);
        } finally {
            if (sink.hasUncommittedRows()) {
                warn("an empty table gets its keys only at the end of an import, so they must all be read again");
            }
        }
    }

    private InputStream open() throws IOException {
        if (transfer.isPipe()) {
            return stdin();
        }
        Path path = readable(transfer.name());
        if (Files.exists(ExportFile.sidecarOf(path))) {
            throw CommandException.badInput(
                    Text.quote(ExportFile.sidecarOf(path).toString())
                            + " says that the export of this file is incomplete; finish it with 'export --resume'");
        }
        return Files.newInputStream(path);
    }

    private int run(InputStream in, RowFormat format, boolean resume) throws IOException {
        progress.start();
        var checkpoint = transfer.isPipe()
                ? Checkpoint.none()
                : FileRows.checkpoint(
                        progressFile(transfer.path()),
                        TransferMixin.identityOf(settings().table(), TransferMixin.topologyOf(this)),
                        resume);
        long size = transfer.isPipe() ? 0 : Files.size(transfer.path());
        var read = new CountingInputStream(in);
        var tables = tables(this::tableOfFile, size / COMPRESSION);
        var sink = new ImportSink<FileRows.Line>(tables, line -> 0, false, checkpoint);
        var pump = new Pump<FileRows.Line>(
                sink,
                checkpoint,
                this::skipsLine,
                totals -> progress.update(totals.rows(), read.getCount(), read.getCount(), size));
        var before = pump.totals();
        if (before.failed() > 0) {
            warn(before.failed() + " rows were skipped before the import was resumed");
            worst = ExitStatus.BAD_INPUT;
        }
        try {
            boolean complete =
                    runPump(pump, new FileRows(new BufferedInputStream(read, 1 << 16), format, partial), tables, sink);
            long rows = (complete ? pump.totals() : checkpoint.state().totals()).rows();
            progress.finish(rows, read.getCount());
            return report(new ImportResult(rows, sink.corrected(pump.totals()).minus(before), complete), "rows");
        } catch (OutcomeUnknown interrupted) {
            throw transfer.isPipe()
                    ? interrupted
                    : new CommandException(
                            ExitStatus.of(interrupted),
                            CommandException.describe(interrupted) + "; --resume continues from here");
        }
    }

    private Path progressFile(Path source) {
        Path file = progressFile != null ? progressFile : FileRows.sidecarOf(source);
        if (ifAbsent && !transfer.resume() && Files.exists(file)) {
            throw CommandException.badInput(
                    Text.quote(file.toString()) + " is from an interrupted import, and --if-absent would keep"
                            + " a collection that it has left incomplete. Add --resume. If no collection is affected, delete that file instead");
        }
        return file;
    }

    private boolean skipsLine(Failure<FileRows.Line> failure) {
        String where = transfer.name() + ":" + failure.origin().number() + ": ";
        warn(where + failure.cause().map(CommandException::describe).orElse(failure.problem()));
        worst = Math.max(worst, failure.cause().map(ExitStatus::of).orElse(ExitStatus.BAD_INPUT));
        return "skip".equals(onError);
    }

    private int report(ImportResult result, String unit) {
        worst = Math.max(worst, result.failed() > 0 ? ExitStatus.BAD_INPUT : ExitStatus.DONE);
        if (!result.complete()) {
            warn(transfer.stoppedAfter(result.rows()) + (follows() ? ", and --finish ends the import" : ""));
            worst = Math.max(worst, result.failed() > 0 ? worst : ExitStatus.REJECTED_OR_UNAVAILABLE);
        }
        printResult(
                "imported " + result.written() + " " + unit
                        + (result.kept() > 0 ? ", kept " + result.kept() : "")
                        + (result.failed() > 0 ? ", failed " + result.failed() : ""),
                () -> Json.of(result));
        return worst;
    }

    private record Detached(List<String> tables) {}

    private final class FromRedis implements LiveImport.Target {
        private final RedisAddress address;
        private final Path file;
        private final Supplier<TableImport> followed = Suppliers.memoize(() -> tables(this::tableOf, 0));
        private long bytes;

        FromRedis() {
            address = transfer.redisAddress(io().environment());
            file = progressFile(Path.of(address.host() + "-" + address.port()));
        }

        int run() {
            progress.start();
            if (verify.isRequested()) {
                return verify.run(address, this::databases, this::tableOf, progress, "stop it, " + IMPORT_AGAIN);
            }
            try {
                if (detach) {
                    return detach();
                }
                var result = follows() ? follow() : copy();
                return report(result, follows() ? "keys and changes" : "keys");
            } catch (TransferFailure e) {
                throw CommandException.rejected(e.getMessage());
            } catch (IOException e) {
                String problem = e instanceof FileSystemException local
                        ? local.getFile() + ": " + ValueFiles.describe(e)
                        : address + ": " + e.getMessage();
                throw CommandException.rejected(problem + (bytes > 0 ? "; --resume continues from here" : ""));
            } catch (AittaException e) {
                String advice = e instanceof OutcomeUnknown ? ". If it stops there again, add '--timeout 60s'" : "";
                throw new CommandException(
                        ExitStatus.of(e), CommandException.describe(e) + "; --resume continues from here" + advice);
            }
        }

        private ImportResult copy() throws IOException {
            try (var source = new RedisRows(address, temporary, partial)) {
                source.caveats().forEach(this::warn);
                var functions = source.unsupportedFunctions();
                if (functions.isPresent() && "stop".equals(onError)) {
                    throw CommandException.badInput(functions.get() + ". --on-error skip imports the rest");
                }
                functions.ifPresent(this::warn);
                requireNoIndexes();
                String into = tableOf(address.database().orElse(0)) + " of cluster "
                        + TransferMixin.topologyOf(ImportCommand.this).getClusterId();
                var checkpoint = source.checkpoint(file, into, transfer.resume());
                var tables = tables(this::tableOf, source.memoryBytes() / COMPRESSION);
                var sink = new ImportSink<>(tables, RedisRows.Key::database, true, checkpoint);
                var pump = new Pump<RedisRows.Key>(
                        sink,
                        checkpoint,
                        this::skipsKey,
                        totals -> progressed(totals.rows(), totals.bytes(), source.totalKeys()));
                boolean complete = runPump(pump, source, tables, sink);
                var totals = sink.corrected(pump.totals());
                progress.finish(totals.rows(), totals.bytes());
                return new ImportResult(
                        totals.rows(), totals.plus(functions.isPresent() ? Totals.FAILED : Totals.NONE), complete);
            }
        }

        private void requireNoIndexes() throws IOException {
            if (!transfer.skipsIndexes()) {
                RedisIndexes.requireNone(address);
            }
        }

        private boolean skipsKey(Failure<RedisRows.Key> failure) {
            if (failure.cause()
                    .filter(cause -> !RowWriter.concernsOneKey(cause))
                    .isPresent()) {
                throw failure.cause().get();
            }
            String element = failure.offset() > 0 ? " (at element " + failure.offset() + ")" : "";
            failed(failure.origin().database(), failure.origin().name(), failure.problem() + element);
            return !"stop".equals(onError);
        }

        @SuppressWarnings("try")
        private ImportResult follow() throws IOException {
            if (ifAbsent) {
                throw CommandException.badInput(
                        "--if-absent cannot be combined with --follow, which needs empty tables");
            }
            // A resumed import of a Redis Cluster may not need the node that the URL names. An index that was created
            // since the start is in the replication stream, and stops the import.
            if (!finish && !(transfer.resume() && Files.exists(file))) {
                requireNoIndexes();
            }
            progress.enable();
            var work = new LiveImport(address, this, file, "skip".equals(onError));
            try (var interrupts = InterruptHandler.onCtrlC(() -> {
                work.stop();
                verify.stop();
            })) {
                return finish ? work.finish() : work.run(transfer.resume());
            }
        }

        private Set<Integer> databases() throws IOException {
            var databases = Comparison.databasesOf(address);
            if (databases.isEmpty()) {
                databases.add(address.database().orElse(0));
            }
            return databases;
        }

        @Override
        public void verify(Set<Integer> databases) throws IOException {
            if (verify.isSkipped()) {
                return;
            }
            var found = verify.compare(address, databases, this::tableOf, progress);
            if (found.different() > 0) {
                throw CommandException.rejected(found.describe() + ", so the import is not finished. If a client has"
                        + " written to Redis meanwhile, stop it and repeat --finish. To accept the tables as they are,"
                        + " use '--finish --skip-verify'. Otherwise " + IMPORT_AGAIN);
            } else if (!found.isEqual()) {
                throw CommandException.rejected("clients are writing to Redis again; stop them, and repeat --finish");
            }
        }

        private int detach() throws IOException {
            var tables = new LiveImport(address, this, file, false).detach();
            return printResult("detached " + String.join(", ", tables), () -> Json.of(new Detached(tables)));
        }

        @Override
        public String tableOf(int database) {
            return database == 0
                    ? settings().table()
                    : address.database().flatMap(named -> tableOption()).orElse(Integer.toString(database));
        }

        @Override
        public AittaTable open(String table) {
            if (!detach && find(table).isEmpty()) {
                admin().createTable(CreateTableRequest.newBuilder()
                        .setName(table)
                        .setSinglePartition(true)
                        .build());
            }
            var timeout = follows()
                    ? timeoutOption().orElse(LiveImport.TIMEOUT)
                    : settings().timeout();
            return client().table(table).withDeadline(timeout);
        }

        @Override
        public Optional<LiveImport.Loads> loads() {
            if (asWrites) {
                return Optional.empty();
            }

            return Optional.of(
                    new LiveImport.Loads(LoadTarget.of(client()), temporary, new LoadDisplay(progress, this::warn)));
        }

        private Optional<Table> find(String table) {
            return admin().listTables(ListTablesRequest.getDefaultInstance()).getTablesList().stream()
                    .filter(one -> one.getName().equals(table))
                    .findAny();
        }

        @Override
        public void failed(int database, ByteString key, String problem) {
            warn("database " + database + ", key '" + TextFormat.escapeBytes(key) + "': " + problem);
        }

        @Override
        public void copied(int database, Row row) {
            followed.get().warnIfLargeBitmap(database, row);
        }

        @Override
        public void progressed(long keys, long bytes, long totalKeys) {
            this.bytes = bytes;
            progress.update(keys, bytes, keys, totalKeys);
        }

        @Override
        public void followed(long changes, String lag) {
            progress.update(0, 0, () -> String.format(Locale.ROOT, "%,d keys and changes  %s", changes, lag));
        }

        @Override
        public void warn(String sentence) {
            ImportCommand.this.warn(sentence);
        }
    }
}
