package io.aitta.tools.transfer.load;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.Maps;
import io.aitta.client.AittaClient;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.rdb.RdbFile;
import io.aitta.redis.types.StringParts;
import io.aitta.tools.transfer.Checkpoint;
import io.aitta.tools.transfer.Pump;
import io.aitta.tools.transfer.Row;
import io.aitta.tools.transfer.RowWriter;
import io.aitta.tools.transfer.Totals;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import java.util.function.IntFunction;
import org.jspecify.annotations.Nullable;

/**
 * The tables of one import, by the numbers of their databases. Keys are first <em>staged</em> in temporary files. {@link #commit}
 * then loads each empty table, and writes to the others. No table changes before all of them are prepared.
 *
 * <p>Methods throw {@link AittaException}, {@link LoadException} or {@link BadInput}. Only {@link #stop} may be called by other threads.
 */
public final class TableImport implements AutoCloseable {
    /** A smaller input is read so quickly that the check of the space can wait until its real size is known. */
    private static final long EARLY_CHECK_BYTES = 256 << 20;

    /**
     * @param directory for temporary files
     * @param asWrites whether even empty tables get ordinary writes
     * @param timeout for each write
     */
    public record Options(
            Path directory,
            boolean asWrites,
            boolean ifAbsent,
            boolean skipsErrors,
            boolean resumes,
            Duration timeout) {}

    public interface Listener {
        TableLoader.Listener ofLoads();

        /** Reports something that cannot be imported. */
        void failed(String sentence);

        /** Is called for each key. A total of 0 is unknown. */
        void working(String step, long done, long total);
    }

    /** The input cannot be imported as it is. The message says what to do. */
    public static final class BadInput extends RuntimeException {
        private static final long serialVersionUID = 1L;

        BadInput(String message) {
            super(message);
        }
    }

    final Options options;
    final Listener listener;
    private final AittaClient client;
    private final IntFunction<String> names;
    private final long estimatedBytes;
    private final SortedMap<Integer, StagedTable> staged = new TreeMap<>();

    /** The tables that get ordinary writes. */
    private final List<ImportedTable> written = new ArrayList<>();

    /** By database, {@link ImportedTable#bitmapThreshold}. Only asked for when a string comes in parts. */
    private final Map<Integer, OptionalInt> bitmapThresholds = new HashMap<>();

    /** The database and key of the last string that was named as a large bitmap. */
    private String lastBitmap = "";

    /** The only table whose keys may be in memory. */
    private @Nullable StagedTable current;

    private volatile boolean isStopped;

    /** @param estimatedBytes about the size of the input after compression; 0 if unknown */
    public TableImport(
            AittaClient client, IntFunction<String> names, long estimatedBytes, Options options, Listener listener) {
        this.client = client;
        this.names = names;
        this.estimatedBytes = estimatedBytes;
        this.options = options;
        this.listener = listener;
    }

    public void stop() {
        isStopped = true;
    }

    void canStopped() {
        canStopped(() -> isStopped);
    }

    static void canStopped(BooleanSupplier isStopped) {
        if (isStopped.getAsBoolean()) {
            throw new LoadException("the import was stopped");
        }
    }

    ImportedTable open(int database) {
        return new ImportedTable(client, names.apply(database), options.timeout);
    }

    boolean canLoad(ImportedTable table) {
        return !options.asWrites && table.canLoad(listener.ofLoads()::warn);
    }

    RowWriter writerOf(ImportedTable table, boolean creates) {
        written.add(table);
        return new RowWriter(table.openForWrites(creates), options.ifAbsent, options.resumes);
    }

    /**
     * Names a string that exceeds the size limit of values. Redis does not tell a bitmap from any other string, so the string is
     * stored as a large bitmap, which an application that uses GET may be unable to read.
     */
    public void warnIfLargeBitmap(int database, Row row) {
        if (row.type() != ValueType.VALUE_TYPE_STRING || row.isString()) {
            return;
        }
        var limit = bitmapThresholds.computeIfAbsent(
                database, first -> open(database).bitmapThreshold());
        long length = row.elements().stream()
                .filter(StringParts::isPart)
                .mapToLong(StringParts::endOf)
                .max()
                .orElse(0);
        String key = RdbFile.describe(database, row.key());
        if (length > limit.orElse(0) && !key.equals(lastBitmap)) {
            lastBitmap = key;
            String excess = limit.isPresent()
                    ? String.format(
                            Locale.ROOT, "exceeds the size limit of values, %,d bytes, so it is", limit.getAsInt())
                    : "may exceed the size limit of values, and is then";
            listener.ofLoads()
                    .warn(key + ": the string " + excess
                            + " stored as a large bitmap. GETRANGE and the bit commands can"
                            + " read it, but GET fails above aitta.limits.request-bytes. If the application needs GET,"
                            + " raise the limits (docs/reference/redis-commands.md#size-limits), and import it again");
        }
    }

    /** The table to which the next keys are added; null if it is not staged. */
    @Nullable
    StagedTable select(int database) {
        var next = staged.get(database);
        if (current != null && current.database != database) {
            current.keys.releaseMemory();
        }
        current = next;
        return next;
    }

    /** Begins to stage the keys of a database that {@link #select} has not found. */
    StagedTable stage(int database, ImportedTable table, boolean isForLoad) {
        if (staged.values().stream().anyMatch(other -> other.table.name.equals(table.name))) {
            throw new BadInput("two databases would go into table '" + table.name + "'; choose another --table");
        }
        if (staged.isEmpty()) {
            requireTemporarySpace();
            if (isForLoad && estimatedBytes >= EARLY_CHECK_BYTES) {
                table.requireSpace(estimatedBytes);
            }
        }
        current = new StagedTable(database, table, isForLoad, options, listener);
        staged.put(database, current);
        return current;
    }

    private void requireTemporarySpace() {
        long free = options.directory.toFile().getUsableSpace();
        if (estimatedBytes > Math.max(free, KeyLoad.DEFAULT_MEMORY_BYTES / 4)) {
            throw new LoadException("the import needs about " + (estimatedBytes >> 20) + " MiB in " + options.directory
                    + ", which has " + (free >> 20) + " MiB free; choose another directory with --temp-dir");
        }
    }

    /** Like the other method, for keys that a later command cannot recognize. */
    Totals commit() throws IOException {
        try {
            return commit(UUID.randomUUID().toString(), Optional.empty());
        } finally {
            cancelLoads();
        }
    }

    /**
     * Puts the staged keys into their tables, and counts them. After a failure, a command with the same keys resumes the loads.
     *
     * @param source identifies the keys
     * @param progressFile records the progress of ordinary writes
     */
    Totals commit(String source, Optional<Path> progressFile) throws IOException {
        // A resumed load does not build its complete partitions again, and so would not report what they have left out.
        boolean isResumable = !options.skipsErrors && !options.ifAbsent;
        try {
            for (var table : staged.values()) {
                table.prepare(
                        isResumable
                                ? source + " of database " + table.database
                                : UUID.randomUUID().toString(),
                        () -> isStopped);
            }
            var live =
                    staged.values().stream().filter(table -> !table.isForLoad()).toList();
            var totals = write(live, source, progressFile);
            for (var table : staged.values()) {
                if (table.isForLoad()) {
                    table.finishLoad();
                    totals = totals.plus(
                            table.isForLoad() ? table.loadedKeys() : write(List.of(table), source, Optional.empty()));
                }
            }
            written.forEach(ImportedTable::confirmWrites);
            staged.values().forEach(table -> table.awaitIndexes(() -> isStopped));
            return totals;
        } catch (BadInput failure) {
            isResumable = false;
            throw failure;
        } finally {
            if (!isResumable) {
                cancelLoads();
            }
        }
    }

    private Totals write(List<StagedTable> tables, String source, Optional<Path> progressFile) throws IOException {
        if (tables.isEmpty()) {
            return Totals.NONE;
        }
        var writers = Maps.toMap(tables, table -> writerOf(table.table, true));
        String what = source + " into "
                + tables.stream().map(table -> table.table.identity()).toList();
        var pump = new Pump<StagedTable.Origin>(
                (origin, row) -> requireNonNull(writers.get(origin.table())).write(origin, row),
                progressFile.isPresent() ? checkpoint(progressFile.get(), what) : Checkpoint.none(),
                this::skips,
                totals -> canStopped());
        boolean isComplete = pump.run((from, into) -> {
            for (var table : tables) {
                boolean isBegun = table.database == from.database() && from.cursor().length > 0;
                if (table.database >= from.database()) {
                    table.replay(isBegun ? Byte.toUnsignedInt(from.cursor()[0]) + 1 : 0, into);
                }
            }
        });
        if (!isComplete) {
            throw new BadInput("only a part of the keys was imported; --on-error skip leaves such keys out");
        }
        return pump.totals();
    }

    private Checkpoint checkpoint(Path file, String what) throws IOException {
        var start = Checkpoint.begin(file, what);
        String mismatch = "'" + file + "' is from other files or tables; start again without --resume";
        var checkpoint = options.resumes
                ? Checkpoint.resume(file, what, other -> mismatch).orElse(start)
                : start;
        try {
            checkpoint.save();
        } catch (IOException failure) {
            throw new IOException("'" + file + "' cannot be written; choose another with --progress-file", failure);
        }
        return checkpoint;
    }

    private boolean skips(Pump.Failure<StagedTable.Origin> failure) {
        var cause = failure.cause().orElseThrow();
        if (!RowWriter.concernsOneKey(cause)) {
            throw cause;
        }
        listener.failed(RdbFile.describe(
                        failure.origin().table().database, failure.origin().key()) + ": " + failure.problem());
        return options.skipsErrors;
    }

    private void cancelLoads() {
        staged.values().forEach(StagedTable::cancelLoad);
    }

    @Override
    public void close() {
        for (var table : staged.values()) {
            if (table.hasUnfinishedLoad()) {
                listener.ofLoads()
                        .warn("the load of table '" + table.table.name
                                + "' is unfinished; repeat the import, or run 'aitta table cancel-load "
                                + table.table.name + "'");
            }
            table.keys.close();
        }
    }
}
