package io.aitta.cli.keys;

import com.google.protobuf.ByteString;
import com.google.protobuf.TextFormat;
import io.aitta.cli.command.CliCommand;
import io.aitta.cli.command.CommandException;
import io.aitta.cli.command.ExitStatus;
import io.aitta.cli.command.InterruptHandler;
import io.aitta.cli.command.ProgressMixin;
import io.aitta.cli.command.ValueFiles;
import io.aitta.cli.text.Json;
import io.aitta.cli.text.Text;
import io.aitta.cli.tools.transfer.ExportFile;
import io.aitta.cli.tools.transfer.RedisAddress;
import io.aitta.cli.tools.transfer.RedisImport;
import io.aitta.cli.tools.transfer.RowFormat;
import io.aitta.cli.tools.transfer.RowWriter;
import io.aitta.cli.tools.transfer.TableImport;
import io.aitta.cli.tools.transfer.TableImport.Failure;
import io.aitta.client.AittaException;
import io.aitta.client.AittaException.OutcomeUnknown;
import io.aitta.client.AittaTable;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.ListTablesRequest;
import java.io.BufferedInputStream;
import java.io.FilterInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** Writes the rows of a file, or the keys of a Redis server, into tables. */
@Command(
        name = "import",
        description = {
            "Imports a file, as 'export' writes it, or copies a live Redis.",
            "A row needs a key and a value. Their encoding is utf-8 (the default) or base64. With "
                    + "remaining_millis the key expires after that time, without it never. Keys that are not in "
                    + "the file stay as they are.",
            "FILE.import.progress records the progress, and --resume continues from there. It may write "
                    + "a few rows again, which does no harm.",
            "With redis[s]://[user:password@]host[:port][/database] as FILE, it copies all types with their times "
                    + "to live. Database 0 goes into the table 'default', and database N into the table N, which is "
                    + "created. --table names another table for the URL's database, or else for database 0. The "
                    + "password can also be in REDISCLI_AUTH. Writes to Redis during the import may be missed."
        },
        footerHeading = "JSON: {\"rows\",\"written\",\"kept\",\"failed\",\"complete\"}",
        footer = {
            "  aitta import backup.jsonl",
            "  aitta -t users import users.csv --on-error skip",
            "  aitta import backup.jsonl --resume",
            "  gunzip < backup.csv.gz | aitta import - --format csv --if-absent",
            "  aitta import redis://10.0.0.5:6379",
            "  aitta -t sessions import rediss://reader:secret@cache.example.com/2 --resume"
        })
final class ImportCommand extends CliCommand {
    @Mixin
    private TransferMixin transfer;

    @Mixin
    private ProgressMixin progress;

    @Option(
            names = "--on-error",
            paramLabel = "stop|skip",
            description = "What to do if a row cannot be imported (default: stop; from Redis: skip).")
    private String onError;

    @Option(names = "--if-absent", description = "Keep the values of existing keys.")
    private boolean ifAbsent;

    @Option(
            names = "--progress-file",
            paramLabel = "FILE",
            description = "Where to record the progress (default for Redis: HOST-PORT.import.progress).")
    private Path progressFile;

    @Option(
            names = "--redis-ca",
            paramLabel = "FILE",
            description = "The certificate authority for rediss://, in PEM (default: the system's).")
    private Path redisCa;

    private int worst = ExitStatus.DONE;
    private CountingStream read;

    @Override
    public Integer call() {
        boolean resume = transfer.resume();
        if (onError != null && !onError.equals("stop") && !onError.equals("skip")) {
            throw CommandException.badInput("--on-error is stop or skip, not " + Text.quote(onError));
        }
        if (RedisAddress.isUrl(transfer.name())) {
            return new FromRedis().run();
        }
        RowFormat format = transfer.format();
        try (InputStream in = open()) {
            return run(in, format, resume);
        } catch (IOException e) {
            throw CommandException.badInput(transfer.name() + ": " + ValueFiles.describe(e));
        }
    }

    private InputStream open() throws IOException {
        if (transfer.isPipe()) {
            return stdin();
        }
        Path path = transfer.path();
        if (!Files.isReadable(path) || Files.isDirectory(path)) {
            throw CommandException.badInput("there is no file " + Text.quote(transfer.name()) + " that can be read");
        }
        if (Files.exists(ExportFile.sidecarOf(path))) {
            throw CommandException.badInput(
                    Text.quote(ExportFile.sidecarOf(path).toString())
                            + " says that the export of this file is incomplete; finish it with 'export --resume', or remove that file");
        }
        return Files.newInputStream(path);
    }

    private int run(InputStream in, RowFormat format, boolean resume) throws IOException {
        AittaTable table = table();
        progress.start();
        Optional<Path> sidecar = transfer.isPipe() ? Optional.empty() : Optional.of(progressFile(transfer.path()));
        long size = transfer.isPipe() ? 0 : Files.size(transfer.path());
        read = new CountingStream(in);
        var work = new TableImport(
                new RowWriter(table, ifAbsent, resume),
                "skip".equals(onError),
                sidecar,
                "table " + settings().table(),
                this::failed,
                rows -> progress.update(rows, read.bytes, read.bytes, size));
        try (var interrupts = InterruptHandler.onCtrlC(work::stop)) {
            var result = work.run(new BufferedInputStream(read, 1 << 16), format, resume);
            progress.finish(result.rows(), read.bytes);
            return report(result, "rows");
        } catch (OutcomeUnknown interrupted) {
            throw transfer.isPipe()
                    ? interrupted
                    : new CommandException(
                            ExitStatus.of(interrupted),
                            CommandException.describe(interrupted) + "; --resume continues from here");
        }
    }

    private Path progressFile(Path source) {
        return progressFile != null ? progressFile : TableImport.sidecarOf(source);
    }

    private void failed(Failure failure) {
        String where = transfer.name() + ":" + failure.line() + ": ";
        warn(where + failure.failure().map(CommandException::describe).orElse(failure.problem()));
        worst = Math.max(worst, failure.failure().map(ExitStatus::of).orElse(ExitStatus.BAD_INPUT));
    }

    private int report(TableImport.Result result, String unit) {
        if (!result.complete()) {
            warn(transfer.stoppedAfter(result.rows()));
            worst = Math.max(worst, result.failed() > 0 ? worst : ExitStatus.REJECTED_OR_UNAVAILABLE);
        }
        printResult(
                "imported " + result.written() + " " + unit
                        + (result.kept() > 0 ? ", kept " + result.kept() : "")
                        + (result.failed() > 0 ? ", failed " + result.failed() : ""),
                () -> Json.of(result));
        return worst;
    }

    private final class FromRedis implements RedisImport.Target {
        private final RedisAddress address;
        private final RedisImport work;

        FromRedis() {
            try {
                address = RedisAddress.parse(transfer.name(), io().environment().get("REDISCLI_AUTH"), redisCa);
            } catch (IllegalArgumentException e) {
                throw CommandException.badInput(e.getMessage());
            }
            work = new RedisImport(address, this, progressFile(Path.of(address.host() + "-" + address.port())));
        }

        int run() {
            progress.start();
            try (var interrupts = InterruptHandler.onCtrlC(work::stop)) {
                var result = work.run(transfer.resume());
                progress.finish(result.rows(), work.bytes());
                worst = result.failed() > 0 ? ExitStatus.BAD_INPUT : worst;
                return report(result, "keys");
            } catch (IOException e) {
                String problem = e instanceof FileSystemException file
                        ? file.getFile() + ": " + ValueFiles.describe(e)
                        : address + ": " + e.getMessage();
                throw CommandException.rejected(problem + (work.bytes() > 0 ? "; --resume continues from here" : ""));
            } catch (AittaException e) {
                throw new CommandException(
                        ExitStatus.of(e), CommandException.describe(e) + "; --resume continues from here");
            }
        }

        @Override
        public String tableOf(int database) {
            return database == 0
                    ? settings().table()
                    : address.database().flatMap(named -> tableOption()).orElse(Integer.toString(database));
        }

        @Override
        public TableImport.Writer open(String table) {
            var tables =
                    admin().listTables(ListTablesRequest.getDefaultInstance()).getTablesList();
            if (tables.stream().noneMatch(one -> one.getName().equals(table))) {
                admin().createTable(CreateTableRequest.newBuilder()
                        .setName(table)
                        .setSinglePartition(true)
                        .build());
            }
            return new RowWriter(client().table(table).withDeadline(settings().timeout()), ifAbsent, transfer.resume());
        }

        @Override
        public void failed(int database, ByteString key, String problem) {
            warn("database " + database + ", key '" + TextFormat.escapeBytes(key) + "': " + problem);
            if ("stop".equals(onError)) {
                work.stop();
            }
        }

        @Override
        public void progressed(long keys, long bytes, long totalKeys) {
            progress.update(keys, bytes, keys, totalKeys);
        }
    }

    /** Counts the bytes that were read from a file. Not thread-safe. */
    private static final class CountingStream extends FilterInputStream {
        private long bytes;

        CountingStream(InputStream in) {
            super(in);
        }

        @Override
        public int read() throws IOException {
            int one = super.read();
            bytes += one < 0 ? 0 : 1;
            return one;
        }

        @Override
        public int read(byte[] buffer, int from, int length) throws IOException {
            int count = super.read(buffer, from, length);
            bytes += Math.max(0, count);
            return count;
        }
    }
}
