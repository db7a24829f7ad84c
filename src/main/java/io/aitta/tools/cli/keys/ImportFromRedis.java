package io.aitta.tools.cli.keys;

import com.google.common.base.Suppliers;
import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.client.AittaException.OutcomeUnknown;
import io.aitta.client.AittaTable;
import io.aitta.kv.ByteText;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.ListTablesRequest;
import io.aitta.proto.v1.Table;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.InterruptHandler;
import io.aitta.tools.cli.command.LoadDisplay;
import io.aitta.tools.cli.command.ValueFiles;
import io.aitta.tools.cli.text.Json;
import io.aitta.tools.transfer.ImportResult;
import io.aitta.tools.transfer.Pump;
import io.aitta.tools.transfer.Pump.Failure;
import io.aitta.tools.transfer.Row;
import io.aitta.tools.transfer.RowWriter;
import io.aitta.tools.transfer.Totals;
import io.aitta.tools.transfer.load.ImportSink;
import io.aitta.tools.transfer.load.LoadTarget;
import io.aitta.tools.transfer.load.TableImport;
import io.aitta.tools.transfer.redis.Comparison;
import io.aitta.tools.transfer.redis.LiveImport;
import io.aitta.tools.transfer.redis.RedisAddress;
import io.aitta.tools.transfer.redis.RedisIndexes;
import io.aitta.tools.transfer.redis.RedisRows;
import io.aitta.tools.transfer.redis.TransferFailure;
import java.io.IOException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;

/** The part of {@code import} that copies, follows or verifies a Redis server or cluster. */
final class ImportFromRedis implements LiveImport.Target {
    private static final String IMPORT_AGAIN = "flush the tables, and start again without --resume";

    private record Detached(List<String> tables) {}

    private final ImportCommand command;
    private final RedisAddress address;
    private final Path file;
    private final Supplier<TableImport> followed;
    private long bytes;

    ImportFromRedis(ImportCommand command) {
        this.command = command;
        address = command.transfer.redisAddress(command.io().environment());
        file = command.progressFile(Path.of(address.host() + "-" + address.port()));
        followed = Suppliers.memoize(() -> command.tables(this::tableOf, 0));
    }

    int run() {
        command.progress.start();
        if (command.verify.isRequested()) {
            return command.verify.run(
                    address, this::databases, this::tableOf, command.progress, "stop it, " + IMPORT_AGAIN);
        }
        try {
            if (command.detach) {
                return detach();
            }
            return command.follows() ? command.report(follow(), "keys and changes") : copy();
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

    private int copy() throws IOException {
        try (var source = new RedisRows(address, command.temporary, command.partial)) {
            source.caveats().forEach(this::warn);
            var functions = source.unsupportedFunctions();
            if (functions.isPresent() && "stop".equals(command.onError)) {
                throw CommandException.badInput(functions.get() + ". --on-error skip imports the rest");
            }
            functions.ifPresent(this::warn);
            requireNoIndexes();
            String into = tableOf(address.database().orElse(0)) + " of cluster "
                    + TransferMixin.topologyOf(command).getClusterId();
            var checkpoint = source.checkpoint(file, into, command.transfer.resume());
            var tables = command.tables(this::tableOf, source.memoryBytes() / ImportCommand.COMPRESSION);
            var sink = new ImportSink<>(tables, RedisRows.Key::database, true, checkpoint);
            var pump = new Pump<RedisRows.Key>(
                    sink,
                    checkpoint,
                    this::skipsKey,
                    totals -> progressed(totals.rows(), totals.bytes(), source.totalKeys()));
            boolean complete = command.runPump(pump, source, tables, sink);
            var totals = sink.corrected(pump.totals());
            command.progress.finish(totals.rows(), totals.bytes());
            var result = new ImportResult(
                    totals.rows(), totals.plus(functions.isPresent() ? Totals.FAILED : Totals.NONE), complete);
            var missed = complete && !command.allowsWrites ? source.missedWrites() : Optional.<String>empty();
            if (missed.isEmpty()) {
                return command.report(result, "keys");
            }
            warn(missed.get() + ", so the import may have missed writes. --verify shows which keys differ. For an "
                    + "exact copy, flush the tables, and import with --follow or after the writers have stopped. "
                    + "--allow-writes accepts such a copy");
            return command.reportIncomplete(result, "keys");
        }
    }

    private void requireNoIndexes() throws IOException {
        if (!command.transfer.skipsIndexes()) {
            RedisIndexes.requireNone(address);
        }
    }

    private boolean skipsKey(Failure<RedisRows.Key> failure) {
        if (failure.cause().filter(cause -> !RowWriter.concernsOneKey(cause)).isPresent()) {
            throw failure.cause().get();
        }
        String element = failure.offset() > 0 ? " (at element " + failure.offset() + ")" : "";
        failed(failure.origin().database(), failure.origin().name(), failure.problem() + element);
        return !"stop".equals(command.onError);
    }

    @SuppressWarnings("try")
    private ImportResult follow() throws IOException {
        if (command.ifAbsent) {
            throw CommandException.badInput("--if-absent cannot be combined with --follow, which needs empty tables");
        }
        // A resumed import of a Redis Cluster may not need the node that the URL names. An index that was created
        // since the start is in the replication stream, and stops the import.
        if (!command.finish && !(command.transfer.resume() && Files.exists(file))) {
            requireNoIndexes();
        }
        command.progress.enable();
        var work = new LiveImport(address, this, file, "skip".equals(command.onError));
        try (var interrupts = InterruptHandler.onCtrlC(() -> {
            work.stop();
            command.verify.stop();
        })) {
            return command.finish ? work.finish() : work.run(command.transfer.resume());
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
        if (command.verify.isSkipped()) {
            return;
        }
        var found = command.verify.compare(address, databases, this::tableOf, command.progress);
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
        return command.printResult("detached " + String.join(", ", tables), () -> Json.of(new Detached(tables)));
    }

    @Override
    public String tableOf(int database) {
        return database == 0
                ? command.settings().table()
                : address.database().flatMap(named -> command.tableOption()).orElse(Integer.toString(database));
    }

    @Override
    public AittaTable open(String table) {
        if (!command.detach && find(table).isEmpty()) {
            command.admin()
                    .createTable(CreateTableRequest.newBuilder()
                            .setName(table)
                            .setSinglePartition(true)
                            .build());
        }
        var timeout = command.follows()
                ? command.timeoutOption().orElse(LiveImport.TIMEOUT)
                : command.settings().timeout();
        return command.client().table(table).withDeadline(timeout);
    }

    @Override
    public Optional<LiveImport.Loads> loads() {
        if (command.asWrites) {
            return Optional.empty();
        }

        return Optional.of(new LiveImport.Loads(
                LoadTarget.of(command.client()), command.temporary, new LoadDisplay(command.progress, this::warn)));
    }

    private Optional<Table> find(String table) {
        return command.admin().listTables(ListTablesRequest.getDefaultInstance()).getTablesList().stream()
                .filter(one -> one.getName().equals(table))
                .findAny();
    }

    @Override
    public void failed(int database, ByteString key, String problem) {
        warn("database " + database + ", key '" + ByteText.QUOTED.write(key) + "': " + problem);
    }

    @Override
    public void copied(int database, Row row) {
        followed.get().warnIfLargeBitmap(database, row);
    }

    @Override
    public void progressed(long keys, long bytes, long totalKeys) {
        this.bytes = bytes;
        command.progress.update(keys, bytes, keys, totalKeys);
    }

    @Override
    public void followed(long changes, String lag) {
        command.progress.update(0, 0, () -> String.format(Locale.ROOT, "%,d keys and changes  %s", changes, lag));
    }

    @Override
    public void warn(String sentence) {
        command.warn(sentence);
    }
}
