package io.aitta.cli.tools.backup;

import io.aitta.cli.tools.backup.BackupChain.Link;
import io.aitta.cli.tools.backup.Manifest.TableBackup;
import io.aitta.cli.tools.transfer.Checkpoint;
import io.aitta.cli.tools.transfer.Pump;
import io.aitta.cli.tools.transfer.Totals;
import io.aitta.cli.tools.transfer.WriteWindow;
import io.aitta.client.AittaException;
import io.aitta.common.SlotRange;
import java.io.IOException;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;

/**
 * Restores tables to their state in a backup, or at a time between two backups. It first verifies all files that it
 * needs and checks the target tables, and writes only if nothing is wrong. If it is to delete data, it also makes a
 * dry run. Only {@link #stop} may be called from other
 * threads.
 */
public final class Restore {
    private static final int MAX_ROWS = 2_048;
    private static final int TRIES = 10;

    /**
     * The options of a restore.
     *
     * @param table the table in the backup; empty for all tables
     * @param as the new name of the table; only together with {@code table}; empty to keep the name
     * @param number the backup; empty for the newest, or the one that {@code untilMillis} needs
     * @param untilMillis leaves out later changes; in Unix milliseconds, by the clocks of the cluster that was backed
     *     up; empty if none
     * @param partitions the number of partitions of new sharded tables; empty to use the count from the backup
     * @param overwrite whether to delete the data of existing tables first
     */
    public record Options(
            Optional<String> table,
            Optional<String> as,
            OptionalInt number,
            OptionalLong untilMillis,
            OptionalInt partitions,
            boolean overwrite) {
        public static final Options DEFAULT = new Options(
                Optional.empty(),
                Optional.empty(),
                OptionalInt.empty(),
                OptionalLong.empty(),
                OptionalInt.empty(),
                false);
    }

    /**
     * The result of a restore.
     *
     * @param number the backup that was restored
     * @param expired the number of keys that were left out because they had expired
     */
    public record Result(int number, List<Restored> tables, long rows, long bytes, long expired) {}

    /** @param replicas the current number of replicas; below the previous number if the cluster has fewer nodes */
    public record Restored(String table, String as, int partitions, int replicas, int replicasBefore) {}

    /** The progress of a restore. Rows are keys. */
    public record State(int partitionsDone, int partitions, long rows, long bytes) {}

    /** @param exists whether the target table existed before the restore */
    private record Plan(TableBackup table, String as, boolean exists, Map<SlotRange, List<Link>> partitions) {}

    private final BackupDirectory directory;
    private final RestoreTarget target;
    private final Options options;
    private final Consumer<State> listener;
    /** {@link Long#MAX_VALUE} to restore all changes. */
    private final long untilMillis;

    /** Whether all checks have passed. */
    private boolean isWriting;

    /** Of the tables that are complete. */
    private Totals totals = Totals.NONE;

    private int done;
    private int total;
    private volatile boolean stopped;

    /** @param listener receives the progress after each row */
    public Restore(BackupDirectory directory, RestoreTarget target, Options options, Consumer<State> listener) {
        this.directory = directory;
        this.target = target;
        this.options = options;
        this.listener = listener;
        this.untilMillis = options.untilMillis().orElse(Long.MAX_VALUE);
    }

    /**
     * Asks the restore to stop. {@link #run} then throws, and what was written remains. May be called from any thread.
     */
    public void stop() {
        stopped = true;
    }

    /**
     * Restores the tables.
     *
     * @throws BackupException if the restore was rejected, in which case nothing was written, or if it was stopped
     * @throws AittaException if the cluster does not accept a request
     */
    public Result run() throws IOException {
        var manifests = directory.manifests();
        if (manifests.isEmpty()) {
            throw new BackupException("there is no complete backup in '" + directory.root() + "'");
        }
        var chain = new BackupChain(manifests);
        Manifest manifest = manifest(chain, manifests);
        var plans = plans(chain, manifest);
        for (Plan plan : plans) {
            check(plan);
        }
        var clock = clusterClock();
        if (options.overwrite() && plans.stream().anyMatch(this::hasData)) {
            dryRun(plans, clock);
        }
        // The cluster may reject a table, so all are created or altered before any loses its data.
        var restored = plans.stream().map(this::prepare).toList();
        isWriting = true;
        total = plans.stream().mapToInt(plan -> plan.partitions().size()).sum();
        for (Plan plan : plans) {
            write(plan, clock);
        }
        return new Result(manifest.number(), restored, totals.written(), totals.bytes(), totals.leftOut());
    }

    private Manifest manifest(BackupChain chain, List<Manifest> manifests) throws IOException {
        if (options.number().isPresent()) {
            int number = options.number().getAsInt();
            return manifests.stream()
                    .filter(manifest -> manifest.number() == number)
                    .findFirst()
                    .orElseThrow(() ->
                            new BackupException("there is no backup " + number + " in '" + directory.root() + "'"));
        }
        return options.untilMillis().isPresent() ? chain.until(untilMillis) : manifests.get(manifests.size() - 1);
    }

    private List<Plan> plans(BackupChain chain, Manifest manifest) throws IOException {
        var tables = manifest.tables().stream()
                .filter(table -> options.table().isEmpty()
                        || table.name().equals(options.table().get()))
                .toList();
        if (tables.isEmpty()) {
            throw new BackupException("backup " + manifest.number() + " holds "
                    + options.table().map(name -> "no table '" + name + "'").orElse("no table"));
        }
        var plans = new ArrayList<Plan>();
        for (TableBackup table : tables) {
            var partitions = new LinkedHashMap<SlotRange, List<Link>>();
            table.files()
                    .forEach(file -> partitions.put(file.slots(), chain.until(manifest, table, file, untilMillis)));
            String as = options.as().orElse(table.name());
            plans.add(new Plan(table, as, target.table(as).isPresent(), partitions));
        }
        return plans;
    }

    /** Verifies all files that are needed, and that no existing data would be lost. */
    private void check(Plan plan) throws IOException {
        if (!plan.table().hasAllSlots()) {
            throw new BackupException.Corrupt(
                    "the backup lacks some partitions of table '" + plan.table().name() + "'");
        }
        if (!options.overwrite() && hasData(plan)) {
            throw new BackupException("the table '" + plan.as()
                    + "' has data; --overwrite removes it first, --as restores" + " to another table");
        }
        for (Link link : new LinkedHashSet<>(
                plan.partitions().values().stream().flatMap(List::stream).toList())) {
            ChunkReader.verify(directory.file(link), link);
            checkStopped();
        }
    }

    private boolean hasData(Plan plan) {
        return plan.exists() && !target.isEmpty(plan.as());
    }

    /**
     * Computes all rows without writing them. Only that shows whether the changes can be replayed, whether the
     * temporary directory is usable and large enough, and which sizes the cluster must accept.
     */
    private void dryRun(List<Plan> plans, InstantSource clock) throws IOException {
        var keyBytes = new AtomicInteger(1);
        var valueBytes = new AtomicInteger();
        var measuring = BackupRows.expiring(
                row -> {
                    keyBytes.accumulateAndGet(row.key().size(), Math::max);
                    valueBytes.accumulateAndGet(row.largestItemBytes(), Math::max);
                    return CompletableFuture.completedStage(true);
                },
                clock);
        for (Plan plan : plans) {
            pump(plan, measuring, now -> {}, () -> {});
        }
        for (Plan plan : plans) {
            if (plan.exists()) {
                target.checkWrite(plan.as(), keyBytes.get(), valueBytes.get());
            }
        }
    }

    private static boolean hasValueLimit(Plan plan) {
        return plan.table().options().getMaxValueBytes() != 0;
    }

    private Restored prepare(Plan plan) {
        TableBackup table = plan.table();
        var existing = target.table(plan.as());
        int partitions;
        int replicas;
        if (existing.isEmpty()) {
            partitions = table.sharded() ? options.partitions().orElse(table.partitions()) : 1;
            replicas = Math.max(1, Math.min(table.replicas(), target.nodes()));
            target.create(plan.as(), table, partitions, replicas);
        } else {
            partitions = existing.get().getPartitions();
            replicas = existing.get().getReplicas();
            target.alter(plan.as(), table);
        }
        return new Restored(table.name(), plan.as(), partitions, replicas, table.replicas());
    }

    private void write(Plan plan, InstantSource clock) throws IOException {
        checkStopped();
        if (hasValueLimit(plan)) {
            // The limit may have been lowered after larger values were written, so disable it until they are restored.
            target.alter(plan.as(), plan.table().withoutMaxValueBytes());
        }
        try {
            if (options.overwrite() && plan.exists()) {
                target.flush(plan.as());
            }
            var sink = BackupRows.expiring(row -> target.write(plan.as(), row), clock);
            totals = totals.plus(pump(plan, sink, now -> inform(totals.plus(now)), () -> done++));
        } finally {
            if (hasValueLimit(plan)) {
                target.alter(plan.as(), plan.table());
            }
        }
    }

    /** Any failure aborts it, and it is not resumed: a table with a part of its keys must be overwritten. */
    private Totals pump(Plan plan, Pump.Sink<BackupRows.Key> sink, Consumer<Totals> afterRow, Runnable afterPartition)
            throws IOException {
        var pump = new Pump<BackupRows.Key>(
                sink,
                new WriteWindow<>(MAX_ROWS, TRIES),
                Checkpoint.none(),
                failure -> {
                    throw failure.cause().orElseThrow();
                },
                afterRow.andThen(now -> checkStopped()));
        pump.run(new BackupRows(events -> {
            for (var partition : plan.partitions().entrySet()) {
                new ChangeReplay(directory, partition.getKey(), untilMillis).run(partition.getValue(), events);
                afterPartition.run();
            }
        }));
        return pump.totals();
    }

    private void checkStopped() {
        if (stopped) {
            throw new BackupException(
                    isWriting
                            ? "the restore was stopped and is incomplete; --overwrite deletes its data and starts again"
                            : "the restore was stopped before it had changed anything");
        }
    }

    private void inform(Totals now) {
        listener.accept(new State(done, total, now.written(), now.bytes()));
    }

    /** Reads the cluster's time once, and advances it by the monotonic clock. */
    private InstantSource clusterClock() {
        Instant start = target.now();
        long startNanos = System.nanoTime();
        return () -> start.plusNanos(System.nanoTime() - startNanos);
    }
}
