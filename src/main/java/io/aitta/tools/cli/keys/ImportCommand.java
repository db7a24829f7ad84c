package io.aitta.tools.cli.keys;

import io.aitta.platform.config.LocalPaths;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.InterruptHandler;
import io.aitta.tools.cli.command.LoadDisplay;
import io.aitta.tools.cli.command.ProgressMixin;
import io.aitta.tools.cli.text.Json;
import io.aitta.tools.cli.text.Text;
import io.aitta.tools.transfer.FileRows;
import io.aitta.tools.transfer.ImportResult;
import io.aitta.tools.transfer.Pump;
import io.aitta.tools.transfer.load.ImportSink;
import io.aitta.tools.transfer.load.LoadException;
import io.aitta.tools.transfer.load.TableImport;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.IntFunction;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Writes the rows of a file, or the keys of a Redis server or cluster, into tables. */
@Command(
        name = "import",
        description = {
            "Imports RDB, CSV or JSON files, or copies a live Redis.",
            "An empty table is loaded as a whole, which is many times faster than writes. Its keys are sorted in "
                    + "--temp-dir, and appear all at once. That needs the role admin for the table.",
            "RDB files are checked before any table changes. Database 0 goes into --table, and database N into the "
                    + "table N, which is created. Give all files of a Redis Cluster to one command.",
            "Without --key, a row needs a key and a value. The field encoding says whether the value is in utf-8 (the "
                    + "default) or base64, and key_encoding says that of the key; so does --base64. With "
                    + "remaining_millis the key expires after that time, without it never. If the row also has "
                    + "expires_at_millis, as in an export, the key expires then. Keys that are not in "
                    + "the file stay as they are. A file of 'export' that lacks rows is an error.",
            "CSV needs a header, which shows the separator: a comma, a semicolon, a tab or a bar. In FILE.tsv, or "
                    + "with --format tsv, quotation marks are text. A row that can be read in two ways stops the "
                    + "import, and the error names the option that decides.",
            "JSON is an array of records, or records one after the other, as in JSON Lines. --records finds them "
                    + "deeper in the file. Name a nested field as in address.zip or phones.0. The output of 'etcdctl "
                    + "get -w json' needs no option, and that of 'consul kv export' needs --base64 value.",
            "FILE.import.progress records the progress, and --resume continues from there. It may write "
                    + "a few rows again, which does no harm. RDB files, and the rows for an empty table, are read again "
                    + "from their beginning.",
            "With redis[s]://[user:password@]host[:port][/database] as FILE, it copies all types with their times "
                    + "to live. Database 0 goes into the table 'default', and database N into the table N, which is "
                    + "created. --table names another table for the URL's database, or else for database 0. The "
                    + "password can also be in REDISCLI_AUTH. Writes to Redis during the import may be missed, "
                    + "so the exit code is 1 if there were any.",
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
            "  aitta import customers.csv --key 'customer:{id}' --as hash",
            "  aitta import places.json --records features --key properties.id",
            "  aitta import consul.json --base64 value",
            "  aitta import backup.jsonl --resume",
            "  gunzip < backup.csv.gz | aitta import - --format csv --if-absent",
            "  aitta import redis://10.0.0.5:6379",
            "  aitta import redis://10.0.0.5:6379 --follow",
            "  aitta import redis://10.0.0.5:6379 --verify",
            "  aitta import redis://10.0.0.5:6379 --finish",
            "  aitta -t sessions import rediss://reader:secret@cache.example.com/2 --resume"
        })
final class ImportCommand extends CliCommand {

    /** About how much larger keys are in a text file, or in the memory of Redis, than on disk. */
    static final int COMPRESSION = 3;

    @Mixin
    TransferMixin transfer;

    @Mixin
    ReadOptionsMixin read;

    @Mixin
    ProgressMixin progress;

    @Mixin
    VerifyMixin verify;

    @Option(
            names = "--on-error",
            paramLabel = "stop|skip",
            description = "What to do if a row cannot be imported (default: stop; from Redis without --follow: skip).")
    @Nullable
    String onError;

    @Option(names = "--if-absent", description = "Keep the values of existing keys.")
    boolean ifAbsent;

    @Option(names = "--follow", description = "Keep applying the changes of Redis until Ctrl-C.")
    private boolean follow;

    @Option(
            names = "--finish",
            description =
                    "End a --follow: resume it, and exit when the tables have everything and the writers have stopped.")
    boolean finish;

    @Option(
            names = "--detach",
            description = "End a --follow whose Redis is lost: the tables keep what they have, and expire keys again.")
    boolean detach;

    @Option(
            names = "--progress-file",
            paramLabel = "FILE",
            description = "Where to record the progress (default for Redis: HOST-PORT.import.progress).")
    private @Nullable Path progressFile;

    @Parameters(index = "1..*", paramLabel = "MORE", description = "Further RDB files.")
    List<String> moreFiles = new ArrayList<>();

    @Option(
            names = "--temp-dir",
            paramLabel = "DIR",
            description = "Where the keys are sorted, which takes about the size of their RDB file (default: /tmp).")
    Path temporary = Path.of(System.getProperty("java.io.tmpdir"));

    @Option(
            names = "--as-writes",
            description = "Use ordinary writes even for an empty table, so that its watchers see each key.")
    boolean asWrites;

    @Option(
            names = "--partial",
            description =
                    "The input is only a part on purpose: some rows of an export, some shards of a Redis Cluster, or "
                            + "a replica without its primary. From a URL, only that server is read.")
    boolean partial;

    @Option(
            names = "--allow-writes",
            description = "Exit with 0 even if clients have written to Redis during a copy without --follow.")
    boolean allowsWrites;

    int worst = ExitStatus.DONE;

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
        if (allowsWrites && (!transfer.isRedis() || follows() || detach || verify.isRequested())) {
            throw CommandException.badInput(
                    "--allow-writes needs a redis:// or rediss:// URL, and no --follow, --finish, --detach or --verify");
        }
        if (!moreFiles.isEmpty() && !transfer.isRdb()) {
            throw CommandException.badInput("only RDB files can be imported together");
        }
        if (transfer.isRedis() || transfer.isRdb()) {
            read.checkUnused();
        }
        if (!Files.isDirectory(temporary)) {
            throw CommandException.badInput("--temp-dir " + Text.quote(temporary.toString()) + " is no directory");
        }
        try {
            return transfer.isRedis() ? new ImportFromRedis(this).run() : fromFiles(resume);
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
            return new ImportFromRdb(this).run();
        }
        return new ImportFromRows(this).run(resume);
    }

    boolean follows() {
        return follow || finish;
    }

    /** @param bytes about the size of the input after compression; 0 if unknown */
    TableImport tables(IntFunction<String> names, long bytes) {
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

    String tableOfFile(int database) {
        return database == 0 ? settings().table() : Integer.toString(database);
    }

    static Path readable(String name) {
        Path path = LocalPaths.of(name);
        if (!Files.isReadable(path) || Files.isDirectory(path)) {
            throw CommandException.badInput("there is no file " + Text.quote(name) + " that can be read");
        }
        return path;
    }

    @SuppressWarnings("try")
    <O> boolean runPump(Pump<O> pump, Pump.Source<O> source, TableImport tables, ImportSink<O> sink)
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

    Path progressFile(Path source) {
        Path file = progressFile != null ? progressFile : FileRows.sidecarOf(source);
        if (ifAbsent && !transfer.resume() && Files.exists(file)) {
            throw CommandException.badInput(
                    Text.quote(file.toString()) + " is from an interrupted import, and --if-absent would keep"
                            + " a collection that it has left incomplete. Add --resume. If no collection is affected, delete that file instead");
        }
        return file;
    }

    int report(ImportResult result, String unit) {
        worst = Math.max(worst, result.failed() > 0 ? ExitStatus.BAD_INPUT : ExitStatus.DONE);
        if (!result.complete()) {
            warn(transfer.stoppedAfter(result.rows()) + (follows() ? ", and --finish ends the import" : ""));
            worst = Math.max(worst, result.failed() > 0 ? worst : ExitStatus.REJECTED_OR_UNAVAILABLE);
        }
        return print(result, unit);
    }

    /** Reports an import that has read its whole source, but may still lack something. */
    int reportIncomplete(ImportResult result, String unit) {
        worst = Math.max(worst, result.failed() > 0 ? ExitStatus.BAD_INPUT : ExitStatus.INCOMPLETE);
        return print(new ImportResult(result.rows(), result.written(), result.kept(), result.failed(), false), unit);
    }

    private int print(ImportResult result, String unit) {
        printResult(
                "imported " + result.written() + " " + unit
                        + (result.kept() > 0 ? ", kept " + result.kept() : "")
                        + (result.failed() > 0 ? ", failed " + result.failed() : ""),
                () -> Json.of(result));
        return worst;
    }
}
