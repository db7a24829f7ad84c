package io.aitta.tools.transfer.load;

import com.google.common.math.LongMath;
import com.google.common.util.concurrent.Uninterruptibles;
import io.aitta.client.AittaClient;
import io.aitta.client.AittaException;
import io.aitta.client.AittaTable;
import io.aitta.client.Consistency;
import io.aitta.common.Backoff;
import io.aitta.common.Release;
import io.aitta.common.SizeLimits;
import io.aitta.proto.v1.BeginLoadRequest;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.DescribeLoadResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.KeyLimits;
import io.aitta.proto.v1.LoadMode;
import io.aitta.proto.v1.LoadRequest;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.TableLoad;
import io.aitta.proto.v1.Topology;
import io.aitta.tools.transfer.IndexDefinitions;
import io.aitta.tools.transfer.TableRows;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.DoubleConsumer;

/**
 * What an import asks of the cluster about one table. Methods throw {@link AittaException} or {@link LoadException}.
 *
 * <p>The load of a killed import looks like that of a running one, so an import may cancel the load of another, which then writes its
 * keys instead. An operator's cancellation must stop an import, though. To tell the two apart, an import cancels a load only if the
 * table has keys, or just before it begins its own load or creates the table.
 */
final class ImportedTable {
    /** Marks the loads of imports. */
    private static final String SOURCE_PREFIX = "imported keys ";

    /** How long another import may take from the cancellation of a load to its next request. */
    private static final Duration SUCCESSOR_TIMEOUT = Duration.ofSeconds(20);

    private static final Backoff POLL_MILLIS = new Backoff(20, 1_000);

    /** Each conflict is with the load of another import, and a Redis Cluster has at most this many shards. */
    private static final int MAX_CREATE_ATTEMPTS = 1_000;

    /** For a command that may not ask for the limits. */
    private static final KeyLimits HIGHEST_LIMITS = KeyLimits.newBuilder()
            .setKeyBytes(SizeLimits.MAX_REQUEST / 4)
            .setValueBytes(SizeLimits.MAX_VALUE)
            .setNameBytes(SizeLimits.MAX_REQUEST / 4)
            .setRequestBytes(SizeLimits.MAX_REQUEST)
            .build();

    /**
     * @param latestMillis the latest time that it may have been in the cluster; 0 if the command may not ask
     * @param obstacle why the table cannot be loaded, even if it is empty
     */
    private record Access(KeyLimits limits, long latestMillis, Optional<String> obstacle) {
        static Access denied(String obstacle) {
            return new Access(HIGHEST_LIMITS, 0, Optional.of(obstacle));
        }
    }

    final String name;
    private final AittaClient client;
    private final AittaTable table;
    private final LoadTarget loads;
    private final Access access;

    // The cluster's time, and when it was read. This machine's wall clock may be wrong.
    private final long clusterMillis;
    private final long clusterNanos;

    /** The table's generation when the load or the writes began; 0 if there was no table. */
    private long generation;

    /** The generation that this import loads; 0 before {@link #begin}. */
    private long ownLoad;

    ImportedTable(AittaClient client, String name, Duration timeout) {
        this.client = client;
        this.name = name;
        table = client.table(name).withDeadline(timeout).withConsistency(Consistency.STRONG);
        loads = LoadTarget.of(client);
        access = askForAccess();
        clusterMillis = client.clusterTime().await().toEpochMilli();
        clusterNanos = System.nanoTime();
    }

    private Access askForAccess() {
        Release.CURRENT.problemAsClientOf(topology().getClusterVersion()).ifPresent(problem -> {
            throw new LoadException(problem);
        });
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
        return name + "@" + currentGeneration() + " of " + topology().getClusterId();
    }

    private long currentGeneration() {
        return find().map(Table::getCreatedEpoch).orElse(0L);
    }

    KeyLimits limits() {
        return access.limits;
    }

    /** The length above which a string is stored as a large bitmap; empty if the command may not ask for the limits. */
    OptionalInt bitmapThreshold() {
        if (access.obstacle.isPresent()) {
            return OptionalInt.empty();
        }
        int maxBitmap = access.limits.getBitmapBytes();
        boolean allowsNone = maxBitmap > 0 && maxBitmap <= access.limits.getValueBytes();
        return OptionalInt.of(allowsNone ? Integer.MAX_VALUE : access.limits.getValueBytes());
    }

    /** The cluster's time, in Unix milliseconds. */
    long nowMillis() {
        return clusterMillis + TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - clusterNanos);
    }

    /** When a key expires that is loaded now with this time to live. If the cluster doubts its time, that is late rather than early. */
    long expiryAfter(long timeToLiveMillis) {
        return LongMath.saturatedAdd(nowMillis() + Math.max(0, access.latestMillis - clusterMillis), timeToLiveMillis);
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
        unfinishedLoad().filter(load -> !isImport(load.getTable())).ifPresent(this::rejectBecauseOf);
        return true;
    }

    /** Also empty if the command may not ask. */
    private Optional<TableLoad> unfinishedLoad() {
        return access.obstacle.isPresent()
                ? Optional.empty()
                : Optional.of(loads.describe(name))
                        .filter(DescribeLoadResponse::hasLoad)
                        .map(DescribeLoadResponse::getLoad);
    }

    private void rejectBecauseOf(TableLoad load) {
        throw new LoadException("table '" + name + "' has an unfinished " + load.getDescription()
                + ". If that command is no longer running, remove its data with 'aitta table cancel-load " + name
                + "'");
    }

    private boolean hasKeys() {
        try {
            return find().isPresent() && TableRows.hasKeys(table);
        } catch (AittaException failure) {
            // An import whose node has died during the switch leaves the table sealed.
            if (failure.reason() != ErrorReason.TABLE_PAUSED) {
                throw failure;
            }
            unfinishedLoad().filter(load -> isImport(load.getTable())).ifPresent(this::unseal);
            return TableRows.hasKeys(table);
        }
    }

    /** Resumes a load, which aborts its switch. If its import is only slow, it tries the switch again. */
    private void unseal(TableLoad load) {
        var resume = request("", 0).toBuilder()
                .setSource(load.getTable().getLoadSource())
                // No table has this epoch, so no new load begins if that one has just ended.
                .setReplacesEpoch(Long.MAX_VALUE);
        unlessRejected(ErrorReason.LOAD_CONFLICT, () -> loads.begin(resume.build()));
    }

    /**
     * Whether a load has failed because clients or another import are filling the table too.
     *
     * @param hadBegun false if the cluster has rejected the beginning of the load
     */
    boolean isOvertaken(AittaException failure, boolean hadBegun) {
        return failure.reason() == ErrorReason.TABLE_NOT_EMPTY
                || failure.reason() == ErrorReason.LOAD_CONFLICT && (!hadBegun || awaitSuccessor());
    }

    /** Whether another import shows itself after this one's load has ended. If none does, an operator or the cluster has ended it. */
    private boolean awaitSuccessor() {
        long startNanos = System.nanoTime();
        for (int polls = 0; System.nanoTime() - startNanos < SUCCESSOR_TIMEOUT.toNanos(); polls++) {
            // A node may still show this import's own load.
            var other = unfinishedLoad().map(TableLoad::getTable).filter(load -> load.getCreatedEpoch() != ownLoad);
            if (other.isPresent()) {
                return isImport(other.get());
            } else if (find().filter(now -> now.getCreatedEpoch() != generation).isPresent() || hasKeys()) {
                return true;
            }
            Uninterruptibles.sleepUninterruptibly(Duration.ofMillis(POLL_MILLIS.delay(polls)));
        }
        return false;
    }

    private static boolean isImport(Table generation) {
        return generation.getLoadSource().startsWith(SOURCE_PREFIX);
    }

    private void cancelImportsExcept(String source) {
        unfinishedLoad()
                .filter(load -> isImport(load.getTable()))
                .filter(load -> !load.getTable().getLoadSource().equals(SOURCE_PREFIX + source))
                .ifPresent(this::cancel);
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
        var request = request(source, bytes);
        generation = request.getReplacesEpoch();
        cancelImportsExcept(source);
        var loader = TableLoader.begin(loads, request, listener, isStopped);
        ownLoad = loader.load().getTable().getCreatedEpoch();
        return loader;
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

    /** Prepares the table for ordinary writes. {@link #confirmWrites} must follow them. */
    AittaTable openForWrites(boolean creates) {
        settleLoad();
        for (int attempt = 1; creates && find().isEmpty(); attempt++) {
            try {
                // A load reserves the name of its table.
                cancelImportsExcept("");
                unlessRejected(ErrorReason.TABLE_EXISTS, () -> client.admin().createTable(definition()));
                break;
            } catch (AittaException failure) {
                if (failure.reason() != ErrorReason.LOAD_CONFLICT
                        || access.obstacle.isPresent()
                        || attempt == MAX_CREATE_ATTEMPTS) {
                    throw failure;
                }
                settleLoad();
            }
        }
        generation = currentGeneration();
        return table;
    }

    /**
     * Rejects a load that would discard the written keys. The load of an import is cancelled if it can never be finished. Otherwise it
     * is unsealed, because a killed import may have left the table sealed against writes.
     */
    private void settleLoad() {
        unfinishedLoad().ifPresent(load -> {
            if (!isImport(load.getTable())) {
                if (load.getMode() != LoadMode.LOAD_MODE_MERGE) {
                    rejectBecauseOf(load);
                }
            } else if (hasKeys()) {
                cancel(load);
            } else {
                unseal(load);
            }
        });
    }

    /** Throws unless the written keys are still in the table. An import replaces only an empty table, and a merge keeps all keys. */
    void confirmWrites() {
        settleLoad();
        var now = find().orElse(Table.getDefaultInstance());
        if (generation != 0
                && now.getCreatedEpoch() != generation
                && !isImport(now)
                && !now.getLoadSource().equals(TableLoader.MERGE_SOURCE)) {
            throw new LoadException("table '" + name + "' was restored or dropped during the import, so it lacks"
                    + " the keys that were written before; start again without --resume");
        }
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
