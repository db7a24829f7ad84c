package io.aitta.transfer.load;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaClient;
import io.aitta.client.AittaException;
import io.aitta.client.AittaTable;
import io.aitta.client.Consistency;
import io.aitta.client.KeyRange;
import io.aitta.client.ScanOptions;
import io.aitta.client.ScanPage;
import io.aitta.common.Feature;
import io.aitta.common.SizeLimits;
import io.aitta.proto.v1.BeginLoadRequest;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.KeyLimits;
import io.aitta.proto.v1.LoadMode;
import io.aitta.proto.v1.LoadRequest;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.TableLoad;
import io.aitta.proto.v1.Topology;
import io.aitta.transfer.IndexDefinitions;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.DoubleConsumer;

/** What an import asks of the cluster about one table. Methods throw {@link AittaException} or {@link LoadException}. */
final class ImportedTable {
    /** Marks the loads of imports, which a later import may cancel: a running import then writes its keys instead. */
    private static final String SOURCE_PREFIX = "imported keys ";

    /** For a command that may not ask for the limits. */
    private static final KeyLimits HIGHEST_LIMITS = KeyLimits.newBuilder()
            .setKeyBytes(SizeLimits.MAX_REQUEST / 4)
            .setValueBytes(SizeLimits.MAX_VALUE)
            .setNameBytes(SizeLimits.MAX_REQUEST / 4)
            .setRequestBytes(SizeLimits.MAX_REQUEST)
            .build();

    /** @param obstacle why the table cannot be loaded, even if it is empty */
    private record Access(KeyLimits limits, long nowMillis, Optional<String> obstacle) {
        static Access denied(String obstacle) {
            return new Access(HIGHEST_LIMITS, System.currentTimeMillis(), Optional.of(obstacle));
        }
    }

    final String name;
    private final AittaClient client;
    private final AittaTable table;
    private final LoadTarget loads;
    private final Access access;
    private final long accessNanos;

    ImportedTable(AittaClient client, String name, Duration timeout) {
        this.client = client;
        this.name = name;
        table = client.table(name).withDeadline(timeout).withConsistency(Consistency.STRONG);
        loads = LoadTarget.of(client);
        access = askForAccess();
        accessNanos = System.nanoTime();
    }

    private Access askForAccess() {
        int version = topology().getClusterVersion();
        if (!Feature.LOADS.isEnabledAt(version)) {
            return Access.denied("the cluster version is " + version + ", and a load needs 'aitta upgrade finalize'");
        }
        try {
            var described = loads.describe(name);
            return new Access(described.getLimits(), described.getNowMillis(), Optional.empty());
        } catch (AittaException failure) {
            if (failure.reason() != ErrorReason.PERMISSION_DENIED) {
                throw failure;
            }
            return Access.denied("a load needs the role admin for the table");
        }
    }

    private Topology topology() {
        return client.admin().getTopology(GetTopologyRequest.getDefaultInstance());
    }

    Optional<Table> find() {
        return topology().getTablesList().stream()
                .filter(one -> one.getName().equals(name))
                .findAny();
    }

    /** Changes when the table is replaced. */
    String identity() {
        return name + "@" + find().map(Table::getCreatedEpoch).orElse(0L) + " of "
                + topology().getClusterId();
    }

    KeyLimits limits() {
        return access.limits;
    }

    /** The cluster's time, in Unix milliseconds. */
    long nowMillis() {
        return access.nowMillis + TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - accessNanos);
    }

    /** Whether the table is empty and may be loaded. Warns if it is only empty. */
    boolean canLoad(Consumer<String> warnings) {
        if (hasKeys()) {
            return false;
        }
        if (access.obstacle.isPresent()) {
            warnings.accept("table '" + name + "' is empty, but its keys are written one by one, which is slower: "
                    + access.obstacle.get());
            return false;
        }
        var described = loads.describe(name);
        if (described.hasLoad() && !isImport(described.getLoad())) {
            throw new LoadException("table '" + name + "' has an unfinished "
                    + described.getLoad().getDescription()
                    + ". If that command is no longer running, remove its data with 'aitta table cancel-load " + name
                    + "'");
        }
        return true;
    }

    private boolean hasKeys() {
        try {
            return find().isPresent() && scanFindsKey();
        } catch (AittaException failure) {
            // An import whose node has died during the switch leaves the table sealed.
            if (failure.reason() != ErrorReason.TABLE_PAUSED) {
                throw failure;
            }
            cancelImportsExcept("");
            return scanFindsKey();
        }
    }

    private boolean scanFindsKey() {
        var page = new ScanPage(List.of(), ByteString.EMPTY);
        do {
            page = table.scanPage(KeyRange.all(), ScanOptions.DEFAULT.keysOnly(), page.cursor())
                    .await();
        } while (page.entries().isEmpty() && !page.isLast());
        return !page.entries().isEmpty();
    }

    /** Whether a load has failed because clients or another import are filling the table too. */
    boolean isOvertaken(AittaException failure) {
        return failure.reason() == ErrorReason.TABLE_NOT_EMPTY
                || failure.reason() == ErrorReason.LOAD_CONFLICT
                        && (isImport(loads.describe(name).getLoad()) || hasKeys());
    }

    private static boolean isImport(TableLoad load) {
        return load.getTable().getLoadSource().startsWith(SOURCE_PREFIX);
    }

    private void cancelImportsExcept(String source) {
        var load = access.obstacle.isPresent()
                ? TableLoad.getDefaultInstance()
                : loads.describe(name).getLoad();
        if (isImport(load) && !load.getTable().getLoadSource().equals(SOURCE_PREFIX + source)) {
            cancel(load);
        }
    }

    /** Does nothing if the load has just been completed. */
    private void cancel(TableLoad load) {
        unlessRejected(
                ErrorReason.LOAD_CONFLICT,
                () -> loads.cancel(LoadRequest.newBuilder()
                        .setTable(name)
                        .setGeneration(load.getTable().getCreatedEpoch())
                        .build()));
    }

    /** Begins and cancels a load, because only its placement shows whether it fits. Another load postpones that check to {@link #begin}. */
    void requireSpace(long bytes) {
        unlessRejected(
                ErrorReason.LOAD_CONFLICT,
                () -> cancel(loads.begin(request(UUID.randomUUID().toString(), bytes))));
    }

    /** Resumes the load with this source, or replaces that of another import. */
    TableLoader begin(String source, long bytes, TableLoader.Listener listener, BooleanSupplier isStopped) {
        cancelImportsExcept(source);
        return TableLoader.begin(loads, request(source, bytes), listener, isStopped);
    }

    private BeginLoadRequest request(String source, long bytes) {
        var request = BeginLoadRequest.newBuilder()
                .setTable(name)
                .setMode(LoadMode.LOAD_MODE_IF_EMPTY)
                .setDescription("import")
                .setSource(SOURCE_PREFIX + source)
                .setEstimatedBytes(bytes);
        find().ifPresentOrElse(
                        old -> request.setReplacesEpoch(old.getCreatedEpoch()),
                        () -> request.setDefinition(definition()));
        return request.build();
    }

    private CreateTableRequest definition() {
        return CreateTableRequest.newBuilder()
                .setName(name)
                .setSinglePartition(true)
                .build();
    }

    /** The commands that create the table's search indexes. */
    List<List<String>> indexes() {
        return find().filter(old -> old.getPartitions() == 1).isEmpty() ? List.of() : IndexDefinitions.read(table);
    }

    /** See {@link IndexDefinitions#awaitBuilt}. */
    void awaitBuilt(List<List<String>> indexes, DoubleConsumer progress) {
        IndexDefinitions.awaitBuilt(table, indexes, progress);
    }

    /** Prepares the table for ordinary writes, after which the load of an import could never be finished. */
    AittaTable openForWrites(boolean creates) {
        cancelImportsExcept("");
        if (creates && find().isEmpty()) {
            unlessRejected(ErrorReason.TABLE_EXISTS, () -> client.admin().createTable(definition()));
        }
        return table;
    }

    private static void unlessRejected(ErrorReason harmless, Runnable request) {
        try {
            request.run();
        } catch (AittaException failure) {
            if (failure.reason() != harmless) {
                throw failure;
            }
        }
    }
}
