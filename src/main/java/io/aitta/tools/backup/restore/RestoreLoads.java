package io.aitta.tools.backup.restore;

import static java.util.Objects.requireNonNull;

import io.aitta.client.AittaException;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.LoadRequest;
import io.aitta.proto.v1.Table;
import io.aitta.tools.backup.BackupStorage;
import io.aitta.tools.transfer.IndexDefinitions;
import io.aitta.tools.transfer.load.TableLoader;
import io.aitta.tools.transfer.load.Workers;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.LongConsumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The loads of one restore. All begin before any is filled, so a lack of space shows at once. All are verified before any
 * switches, so a corrupt file changes no table. For one thread.
 */
final class RestoreLoads {
    /** A table of up to this size mostly waits for the topology and for elections, so several are handled at a time. */
    static final long SMALL_TABLE_BYTES = 1 << 20;

    private static final int PARALLEL_TABLES = 8;

    private record Load(TableLoader loader, RowEncoder encoder, RestoreMeter.OfTable meter) {}

    private final RestoreTarget target;
    private final RestoreChoice choice;
    private final List<RestoredTable> tables;
    private final RestoreMeter meter;
    private final BooleanSupplier isStopped;
    private final Map<String, Load> begun = new ConcurrentHashMap<>();
    private final Set<String> switched = ConcurrentHashMap.newKeySet();

    /** @param tables those that this restore has not replaced yet */
    RestoreLoads(
            RestoreTarget target,
            RestoreChoice choice,
            List<RestoredTable> tables,
            RestoreMeter meter,
            BooleanSupplier isStopped) {
        this.target = target;
        this.choice = choice;
        this.tables = tables;
        this.meter = meter;
        this.isStopped = isStopped;
    }

    /** Begins or resumes the loads, each of which replaces the table of its name in {@code existing}. */
    void begin(Map<String, Table> existing) {
        forEachTable(table -> {
            long replaced = existing.getOrDefault(table.name(), Table.getDefaultInstance())
                    .getCreatedEpoch();
            var progress = meter.add(table.bytesToRead());
            var loader = TableLoader.begin(target.loads(), table.request(choice, replaced), progress, isStopped);
            begun.put(
                    table.name(), new Load(loader, new RowEncoder(loader.load().getVersion()), progress));
        });
    }

    /** Loads and verifies the rows. */
    void fill(BackupStorage storage, Path temporary) throws IOException {
        try {
            forEachTable(table -> fill(table, storage, temporary));
        } catch (UncheckedIOException failure) {
            throw failure.getCause();
        }
    }

    private void fill(RestoredTable table, BackupStorage storage, Path temporary) {
        Load load = loadOf(table);
        LongConsumer progress = bytes -> {
            load.loader().checkRunning();
            if (bytes > 0) {
                load.meter().read(bytes);
            }
        };
        try {
            load.loader()
                    .fillSequentially(slots ->
                            new StoredRows(storage, temporary, table.partsWithin(slots), load.encoder(), progress));
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }

    void switchAll() {
        meter.show(Restore.Phase.SWITCH, 0, tables.size());
        new Workers(isStopped).forEach(tables, PARALLEL_TABLES, table -> {
            loadOf(table)
                    .loader()
                    .finish(table.backup().indexes().stream()
                            .map(IndexDefinitions::bytesOf)
                            .toList());
            synchronized (this) {
                switched.add(table.name());
                meter.show(Restore.Phase.SWITCH, switched.size(), tables.size());
            }
        });
    }

    /** The names of the tables that are not known to be switched. */
    List<String> notSwitched() {
        return tables.stream()
                .map(RestoredTable::name)
                .filter(name -> !switched.contains(name))
                .toList();
    }

    /** The new generation of a table; empty if an earlier run has switched to it. */
    Optional<Table> generationOf(RestoredTable table) {
        return Optional.ofNullable(begun.get(table.name()))
                .map(load -> load.loader().load().getTable());
    }

    /** Cancels the loads of this restore, also those that only an earlier run has begun. */
    void cancelAll() {
        var ofThisRun = begun.values().stream().map(load -> load.loader().load().getTable());
        cancel(
                target,
                Stream.concat(ofThisRun, target.tables().getLoadsList().stream())
                        .filter(choice::made)
                        .toList());
    }

    /** Cancels the loads of these generations, except those that have switched. */
    static void cancel(RestoreTarget target, List<Table> generations) {
        var requests = generations.stream()
                .map(table -> LoadRequest.newBuilder()
                        .setTable(table.getName())
                        .setGeneration(table.getCreatedEpoch())
                        .build())
                .distinct()
                .toList();
        new Workers(() -> false).forEach(requests, PARALLEL_TABLES, request -> {
            try {
                target.loads().cancel(request);
            } catch (AittaException.Rejected rejected) {
                if (rejected.reason() != ErrorReason.LOAD_CONFLICT) {
                    throw rejected;
                }
            }
        });
    }

    private Load loadOf(RestoredTable table) {
        return requireNonNull(begun.get(table.name()));
    }

    /** A large table has the memory and the threads to itself. */
    private void forEachTable(Consumer<RestoredTable> step) {
        var bySize =
                tables.stream().collect(Collectors.partitioningBy(table -> table.bytesToRead() <= SMALL_TABLE_BYTES));
        var workers = new Workers(isStopped);
        workers.forEach(requireNonNull(bySize.get(true)), PARALLEL_TABLES, step);
        workers.forEach(requireNonNull(bySize.get(false)), 1, step);
    }
}
