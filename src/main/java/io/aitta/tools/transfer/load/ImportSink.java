package io.aitta.tools.transfer.load;

import static java.util.Objects.requireNonNull;
import static java.util.concurrent.CompletableFuture.completedFuture;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaException.Rejected;
import io.aitta.tools.transfer.Checkpoint;
import io.aitta.tools.transfer.Pump;
import io.aitta.tools.transfer.Row;
import io.aitta.tools.transfer.RowWriter;
import io.aitta.tools.transfer.Totals;
import java.io.IOException;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.ToIntFunction;
import org.jspecify.annotations.Nullable;

/**
 * The sink of an import from a text file or a running Redis. It writes the rows of a table with keys at once, and stages those of an
 * empty table, which it loads after the last row. Not thread-safe.
 */
public final class ImportSink<O> implements Pump.Sink<O> {
    private final TableImport tables;
    private final ToIntFunction<O> databaseOf;
    private final boolean createsTables;
    private final Checkpoint checkpoint;
    private final Map<Integer, Pump.Sink<Object>> writers = new HashMap<>();

    /** The origins that the pump counts as written, but that are only staged. */
    private long uncommitted;

    /** The last of them; null after a rejected row. */
    private @Nullable O counted;

    /** The key of the last rejected row, until the next value begins. */
    private @Nullable ByteString rejected;

    private Totals committed = Totals.NONE;

    /** @param checkpoint that of the pump, which stays before the first staged row */
    public ImportSink(TableImport tables, ToIntFunction<O> databaseOf, boolean createsTables, Checkpoint checkpoint) {
        this.tables = tables;
        this.databaseOf = databaseOf;
        this.createsTables = createsTables;
        this.checkpoint = checkpoint;
    }

    @Override
    public CompletionStage<Boolean> write(O origin, Row row) {
        int database = databaseOf.applyAsInt(origin);
        var staged = tables.select(database);
        if (staged == null && !writers.containsKey(database)) {
            var table = tables.open(database);
            if ((createsTables || table.find().isPresent()) && tables.canLoad(table)) {
                staged = tables.stage(database, table, true);
                checkpoint.freeze();
            } else {
                writers.put(database, keepingExpiryTimes(tables.writerOf(table, createsTables), table));
            }
        }
        tables.warnIfLargeBitmap(database, row);
        return staged == null ? requireNonNull(writers.get(database)).write(origin, row) : stage(staged, origin, row);
    }

    /** A write has a time to live, so that is what remains until the row's expiry time. An expired row counts as imported. */
    private static Pump.Sink<Object> keepingExpiryTimes(RowWriter writer, ImportedTable table) {
        return (origin, row) -> {
            if (row.expiresAtMillis().isEmpty()) {
                return writer.write(origin, row);
            }
            long left = row.expiresAtMillis().getAsLong() - table.nowMillis();
            return left > 0 ? writer.write(origin, row.expiringAfter(left)) : completedFuture(true);
        };
    }

    private CompletionStage<Boolean> stage(StagedTable staged, O origin, Row row) {
        if (row.offset() > 0 && row.key().equals(rejected)) {
            return completedFuture(false);
        }
        long millis = row.remainingMillis().orElse(0);
        var problem =
                staged.keys.add(row, row.expiresAtMillis().orElse(millis == 0 ? 0 : staged.table.expiryAfter(millis)));
        uncommitted += (problem.isEmpty() ? 1 : 0) - (origin.equals(counted) ? 1 : 0);
        counted = problem.isEmpty() ? origin : null;
        rejected = problem.isEmpty() ? null : row.key();
        return problem.isEmpty()
                ? completedFuture(true)
                : CompletableFuture.failedStage(new Rejected(
                        Rejected.Kind.BAD_INPUT,
                        problem.get().reason(),
                        problem.get().message()));
    }

    @Override
    public void finish() throws IOException {
        committed = tables.commit();
        uncommitted = 0;
    }

    /** Whether rows were staged that have not reached their tables. */
    public boolean hasUncommittedRows() {
        return uncommitted > 0;
    }

    /** Corrects the totals of the pump, which counts each staged row as written. */
    public Totals corrected(Totals pumped) {
        return new Totals(
                Math.max(0, pumped.written() - uncommitted - committed.leftOut() - committed.failed()),
                pumped.leftOut() + committed.leftOut(),
                pumped.failed() + committed.failed(),
                pumped.bytes());
    }
}
