package io.aitta.tools.transfer.redis;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.common.Exceptions;
import io.aitta.kv.rows.LiveImportState;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.BeginLoadRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.LoadMode;
import io.aitta.proto.v1.LoadRequest;
import io.aitta.tools.transfer.IndexDefinitions;
import io.aitta.tools.transfer.Row;
import io.aitta.tools.transfer.load.KeyLoad;
import io.aitta.tools.transfer.load.LoadException;
import io.aitta.tools.transfer.load.TableLoader;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CancellationException;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * The first copy of a live import as one load for each table. It sorts the keys of all snapshots, and then replaces each table with a
 * generation that has those keys, and that follows this import from its first moment. So the table never removes an expired key that a
 * later change renews.
 *
 * <p>A load is never resumed, because the next process gets other snapshots. That process cancels it. Not thread-safe.
 */
final class FirstLoad implements AutoCloseable {
    private static final String DESCRIPTION = "import --follow";

    /** The keys for one table. */
    private static final class Pending {
        final String table;
        final KeyLoad keys;

        /** A large key has many rows, but fails only once. */
        @Nullable
        ByteString lastFailedKey;

        Pending(String table, KeyLoad keys) {
            this.table = table;
            this.keys = keys;
        }
    }

    private final LiveImport.Loads loads;
    private final ImportState state;
    private final BooleanSupplier isStopped;
    private final Map<Integer, Pending> databases = new TreeMap<>();

    /** The only table whose keys take up memory. A snapshot has one database after the other. */
    private @Nullable Pending current;

    /** @param isStopped is polled by several threads */
    FirstLoad(LiveImport.Loads loads, ImportState state, BooleanSupplier isStopped) {
        this.loads = loads;
        this.state = state;
        this.isStopped = isStopped;
    }

    /** Checks that the table of a database may be replaced. It will be, even if the snapshots have no key for it. */
    void include(int database) {
        databases.computeIfAbsent(database, this::prepare);
    }

    private Pending prepare(int database) {
        var table = state.unclaimed(database);
        var found = loads.target().describe(table.name());
        if (found.getLoad().getDescription().equals(DESCRIPTION)) {
            loads.target()
                    .cancel(LoadRequest.newBuilder()
                            .setTable(table.name())
                            .setGeneration(found.getLoad().getTable().getCreatedEpoch())
                            .build());
        } else if (found.hasLoad()) {
            throw new TransferFailure("table '" + table.name() + "' has an unfinished "
                    + found.getLoad().getDescription() + "; remove it with 'aitta table cancel-load " + table.name()
                    + "', and start again");
        }
        table.requireReplaceable();
        return new Pending(
                table.name(), new KeyLoad(loads.directory(), KeyLoad.DEFAULT_MEMORY_BYTES, found.getLimits()));
    }

    /** See {@link Snapshots.Sink}. */
    void add(Coverage.Key key, Row row, long expiresAtMillis) {
        var pending = databases.computeIfAbsent(key.database(), this::prepare);
        if (current != null && current != pending) {
            current.keys.releaseMemory();
        }
        current = pending;
        var problem = pending.keys.add(row, expiresAtMillis);
        if (problem.isPresent() && !key.name().equals(pending.lastFailedKey)) {
            pending.lastFailedKey = key.name();
            fail(key.database(), key.name(), problem.get().message());
        }
    }

    /** The threads of a load call this too, while the importing thread waits for them. */
    private synchronized void fail(int database, ByteString key, String problem) {
        state.fail(database, key, problem);
    }

    /**
     * Loads and replaces the tables, one after the other.
     *
     * @throws CancellationException if it is stopped
     */
    void replaceTables() throws IOException {
        for (var entry : databases.entrySet()) {
            try {
                replace(entry.getKey(), entry.getValue());
            } catch (LoadException e) {
                if (isStopped.getAsBoolean()) {
                    throw new CancellationException();
                }
                throw new TransferFailure(Exceptions.messageOf(e));
            }
            state.adopt(entry.getKey());
        }
    }

    private void replace(int database, Pending pending) throws IOException {
        var old = loads.target().describe(pending.table).getTable();
        var table = state.unclaimed(database);
        boolean isAbandoned = table.requireReplaceable();
        var request = BeginLoadRequest.newBuilder()
                .setTable(pending.table)
                .setMode(isAbandoned ? LoadMode.LOAD_MODE_OVERWRITE : LoadMode.LOAD_MODE_IF_EMPTY)
                .setReplacesEpoch(old.getCreatedEpoch())
                .setDescription(DESCRIPTION)
                .setSource(DESCRIPTION + " " + state.run)
                .setEstimatedBytes(pending.keys.estimatedBytes())
                .build();
        var loader = TableLoader.begin(loads.target(), request, loads.listener(), isStopped);
        try {
            loader.fill(pending.keys.rows(loader.load().getVersion(), (key, problem) -> fail(database, key, problem)));
            var commands = new ArrayList<List<ByteString>>();
            commands.add(Element.of("FOLLOW", "START", state.run, LiveImportState.START)
                    .items());
            if (loads.target().describe(pending.table).getTable().getPartitions() == 1) {
                table.indexes().forEach(index -> commands.add(IndexDefinitions.bytesOf(index)));
            }
            // The load may have taken hours, in which an abandoned import was detached and its table put to use.
            table.requireReplaceable();
            loader.finish(commands);
        } catch (IOException | RuntimeException e) {
            cancel(loader, pending.table);
            throw e;
        }
    }

    private void cancel(TableLoader loader, String table) {
        try {
            loader.cancel();
        } catch (AittaException e) {
            if (e.reason() != ErrorReason.LOAD_CONFLICT) {
                loads.listener()
                        .warn("table '" + table + "' may keep an unfinished load until you repeat this command,"
                                + " or run 'aitta table cancel-load " + table + "'");
            }
        }
    }

    @Override
    public void close() {
        databases.values().forEach(pending -> pending.keys.close());
    }
}
