package io.aitta.backup.restore;

import io.aitta.backup.BackupException;
import io.aitta.backup.BackupFile;
import io.aitta.backup.BackupRepository;
import io.aitta.backup.ChunkReader;
import io.aitta.backup.ClusterData;
import io.aitta.backup.Manifest;
import io.aitta.backup.Manifest.Scope;
import io.aitta.backup.Manifest.TableBackup;
import io.aitta.backup.restore.ChangeReplay.Part;
import io.aitta.client.AittaException;
import io.aitta.proto.v1.Table;
import io.aitta.transfer.Checkpoint;
import io.aitta.transfer.Pump;
import io.aitta.transfer.Totals;
import io.aitta.transfer.WriteWindow;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * Restores tables to their state in a backup, or at a time in the log, and then scripts and users.
 * {@link RestorePlanner} finds the files. The restore verifies them and checks the target tables, and writes only if
 * nothing is wrong. If it is to delete data, it also makes a dry run. After writing, it reads the tables back: see
 * {@link ReadBack}. An interrupted restore can be resumed: see {@link RestoreProgress}. Only {@link #stop} may be
 * called from other threads.
 */
public final class Restore {
    private static final int TRIES = 10;

    /** A resumed restore writes about this much again, which takes a few seconds. */
    private static final long SAVE_PROGRESS_EVERY_BYTES = 32 << 20;

    /**
     * The options of a restore.
     *
     * @param as the new name of the table; only for a single table; empty to keep the name
     * @param number the number of the backup to restore; empty for the newest, or the one that {@code untilMillis}
     *     needs.
     * @param untilMillis the point in time to restore, in Unix milliseconds by the clocks of the cluster that was
     *     backed up; later changes are left out. Empty to restore all changes
     * @param batch with {@code untilMillis}, a batch of the log that says which occurrence of that time is meant, if the
     *     clock was set back. Alone, the last batch to apply. Otherwise empty
     * @param partitions the number of partitions of new tables that were sharded or split; empty to use the count from the backup
     * @param overwrite whether to delete the data of existing tables first
     * @param temporary the directory for the temporary database and the progress file
     */
    public record Options(
            Scope scope,
            Optional<String> as,
            OptionalInt number,
            OptionalLong untilMillis,
            OptionalLong batch,
            OptionalInt partitions,
            boolean overwrite,
            Path temporary) {
        public static final Options DEFAULT = new Options(
                Scope.CLUSTER,
                Optional.empty(),
                OptionalInt.empty(),
                OptionalLong.empty(),
                OptionalLong.empty(),
                OptionalInt.empty(),
                false,
                Path.of(System.getProperty("java.io.tmpdir")));
    }

    /**
     * The result of a restore.
     *
     * @param number the number of the backup that was restored
     * @param logUntilMillis the time before which all writes were restored with the help of a continuous backup's log,
     *     in Unix milliseconds; 0 if no log was used
     * @param expired the number of keys that were left out because they had expired
     * @param notCompared the number of keys that were written but not compared, because they expire too soon
     * @param usersLeftOut the number of the backup's users that another cluster than their own has rejected
     * @param warnings a message for each thing that could not be restored as it was, such as a user or a number of
     *     replicas
     */
    public record Result(
            int number,
            long logUntilMillis,
            List<Restored> tables,
            long rows,
            long bytes,
            long expired,
            long notCompared,
            int scripts,
            int users,
            int usersLeftOut,
            List<String> warnings) {}

    /**
     * @param replicas the table's number of replicas after the restore. It may be below {@code replicasBefore}, the
     *     number in the backup, for example if the cluster has fewer nodes
     */
    public record Restored(String table, String as, int partitions, int replicas, int replicasBefore) {}

    /** The passes of a restore, in their order. */
    public enum Phase {
        READ_LOG,
        VERIFY,
        DRY_RUN,
        WRITE,
        READ_BACK
    }

    /**
     * The progress of a restore.
     *
     * @param rows the keys that were written
     * @param bytes their size
     * @param done the bytes of backup files that this phase has read so far; in READ_LOG, the number of batches;
     *     in READ_BACK, the size of the keys that were read
     * @param total the value of {@code done} at the end of this phase
     */
    public record State(Phase phase, long rows, long bytes, long done, long total) {}

    /**
     * @param partitions the number of partitions that the table had when it was backed up
     * @param exists whether the target table existed before the restore
     */
    private record Plan(TableBackup table, int partitions, String as, boolean exists, List<Part> parts) {
        /**
         * The files that the table's restore reads. A file occurs once for each part that needs it.
         */
        Stream<BackupFile> files() {
            return parts.stream().flatMap(part -> part.full().stream());
        }

        /** The bytes that one pass reads. */
        long bytes() {
            long logged = parts.stream()
                    .flatMap(part -> part.logged().stream())
                    .mapToLong(ChangeSpool::bytes)
                    .sum();
            return logged + files().mapToLong(stored -> stored.file().bytes()).sum();
        }
    }

    private final BackupRepository repository;
    private final RestoreTarget target;
    private final Options options;
    private final Consumer<State> listener;
    private final List<String> warnings = new ArrayList<>();
    private final Omissions omissions;
    private final long saveProgressEveryBytes;

    private Phase phase = Phase.READ_LOG;

    /** The keys that have been written so far, also by earlier runs. */
    private Totals totals = Totals.NONE;

    private long done;
    private long total;
    private volatile boolean stopped;

    /** @param listener receives the progress after each row, and after each read of a file */
    public Restore(BackupRepository repository, RestoreTarget target, Options options, Consumer<State> listener) {
        this(repository, target, options, listener, SAVE_PROGRESS_EVERY_BYTES);
    }

    /** Like the other constructor, but saves the progress each time that this many bytes have been written. */
    public Restore(
            BackupRepository repository,
            RestoreTarget target,
            Options options,
            Consumer<State> listener,
            long saveProgressEveryBytes) {
        this.saveProgressEveryBytes = saveProgressEveryBytes;
        this.repository = repository;
        this.target = target;
        this.options = options;
        this.listener = listener;
        this.omissions = new Omissions(target, warnings::add);
    }

    /**
     * Asks the restore to stop. {@link #run} then throws, and what was written remains. May be called from any thread.
     */
    public void stop() {
        stopped = true;
    }

    /** The warnings so far, as in {@link Result}. After a failure, they tell in which state the tables are. */
    public List<String> warnings() {
        return List.copyOf(warnings);
    }

    /**
     * Restores the tables.
     *
     * @throws BackupException if the restore was rejected or stopped, or a table differs from what was written
     * @throws AittaException if the cluster does not accept a request
     */
    public Result run() throws IOException {
        try (var planner = new RestorePlanner(repository, options, this::showBatches, warnings::add)) {
            var found = planner.plan(table -> checkTarget(plan(table, 1, List.of())));
            var plans = plansOf(found);
            plans.forEach(this::checkTarget);
            ClusterData clusterData;
            try {
                clusterData = clusterData(found.backup(), found.clusterData());
                verify(plans);
            } catch (BackupException.Corrupt corrupt) {
                throw new BackupException.Corrupt(corrupt.getMessage() + planner.adviceForCorrupt(found));
            }
            var clock = clusterClock();
            if (options.overwrite() && plans.stream().anyMatch(this::hasData)) {
                dryRun(plans, clock);
            }
            return restore(found, plans, clusterData, clock, RestoreProgress.of(setup(), found, warnings::add));
        }
    }

    /**
     * Continues a restore with the same options that has failed, or was stopped or killed. The verification and the dry
     * run are not repeated. Throws as {@link #run} does, and also if there is no such restore.
     */
    public Result resume() throws IOException {
        var progress = RestoreProgress.read(setup(), warnings::add);
        try (var planner = new RestorePlanner(repository, options, this::showBatches, warnings::add)) {
            var found = planner.planAgain(progress.choice());
            var plans = plansOf(found);
            for (Plan plan : plans) {
                boolean hasBegun = progress.hasBegun(plan.as());
                if (hasBegun && !plan.exists()) {
                    throw new BackupException("the table '" + plan.as() + "' was dropped after the restore had begun to"
                            + " write it; start again with --overwrite instead of --resume");
                } else if (!hasBegun && !progress.choice().overwrite()) {
                    checkTarget(plan);
                }
            }
            return restore(found, plans, clusterData(found.backup(), found.clusterData()), clusterClock(), progress);
        }
    }

    /** Whether an interrupted restore with the same options has left its progress. */
    boolean isResumable() throws IOException {
        var setup = setup();
        return setup.file()
                .read()
                .filter(saved -> saved.choice().what().equals(setup.description()))
                .isPresent();
    }

    private RestoreProgress.Setup setup() {
        return new RestoreProgress.Setup(repository.location(), target.clusterId(), options, saveProgressEveryBytes);
    }

    private List<Plan> plansOf(RestorePlanner.Plan found) {
        return found.tables().stream()
                .map(table -> plan(table.table(), table.partitions(), table.parts()))
                .toList();
    }

    private void showBatches(long read, long all) {
        done = read;
        total = all;
        advance(0);
    }

    private ClusterData clusterData(Manifest manifest, Optional<ClusterData> logged) throws IOException {
        if (options.scope().tablesOnly()) {
            return ClusterData.NONE;
        }
        return logged.isPresent() ? logged.get() : ClusterData.of(repository, manifest);
    }

    private Result restore(
            RestorePlanner.Plan found,
            List<Plan> plans,
            ClusterData clusterData,
            InstantSource clock,
            RestoreProgress progress)
            throws IOException {
        var manifest = found.backup();
        omissions.ofScope(
                manifest, options.scope(), plans.stream().map(Plan::as).toList());
        // The cluster may reject a table, so all are created or altered before any loses its data.
        var restored = plans.stream().map(this::prepare).toList();
        var readBack = new ReadBack(target, clock);
        progress.saveStart();
        totals = progress.totals();
        writeAll(plans, clock, readBack, progress);
        var users = new UserRestore(target, warnings::add, this::checkStopped);
        try {
            readAll(plans, readBack);
            for (var script : clusterData.scripts()) {
                checkStopped();
                target.storeScript(script);
            }
            // Restore the users last, so that applications are kept out until their data is there.
            users.restore(clusterData.users(), manifest.clusterId());
            if (!options.scope().tablesOnly() && !manifest.scope().tablesOnly()) {
                omissions.ofUsers(clusterData.users());
            }
        } catch (RuntimeException failure) {
            warnings.add("the restore is incomplete: all keys are written, but they may be unchecked, and scripts and"
                    + " users may be missing. " + progress.advice());
            throw failure;
        }
        progress.end();
        readBack.check();
        return new Result(
                manifest.number(),
                found.logUntilMillis(),
                restored,
                totals.written(),
                totals.bytes(),
                totals.leftOut(),
                totals.written() - readBack.comparedKeys(),
                clusterData.scripts().size(),
                users.restored(),
                users.leftOut(),
                warnings());
    }

    private void writeAll(List<Plan> plans, InstantSource clock, ReadBack readBack, RestoreProgress progress)
            throws IOException {
        begin(Phase.WRITE, plans.stream().mapToLong(Plan::bytes).sum());
        for (int i = 0; i < plans.size(); i++) {
            Plan plan = plans.get(i);
            try {
                write(plan, clock, readBack.of(plan.as()), progress);
            } catch (IOException | RuntimeException failure) {
                warnings.add("the restore is incomplete: it has written " + i + " of " + plans.size()
                        + " tables, and table '" + plan.as() + "' may lack keys. " + progress.advice());
                throw failure;
            }
        }
        progress.saveNow();
        if (readBack.expiredFields() > 0) {
            warnings.add(readBack.expiredFields() + " fields of hashes are left out, because they have expired");
        }
    }

    private void readAll(List<Plan> plans, ReadBack readBack) {
        begin(Phase.READ_BACK, totals.bytes());
        for (Plan plan : plans) {
            if (plan.exists() || totals.written() > 0) {
                readBack.compare(plan.as(), bytes -> advance(Math.min(bytes, total - done)));
            }
        }
        // The size of a row includes its key, and a collection is read in other parts than it was written in.
        advance(total - done);
    }

    private Plan plan(TableBackup table, int partitions, List<Part> parts) {
        String as = options.as().orElse(table.name());
        return new Plan(table, partitions, as, target.table(as).isPresent(), parts);
    }

    /** Checks that no existing data would be lost, and that the table can take the search indexes. */
    private void checkTarget(Plan plan) {
        int partitions = target.table(plan.as())
                .map(Table::getPartitions)
                .orElse(plan.table().sharded() ? options.partitions().orElse(1) : 1);
        if (partitions > 1 && !plan.table().indexes().isEmpty()) {
            throw new BackupException("the table '" + plan.table().name() + "' has search indexes, which need one"
                    + " partition, but '" + plan.as() + "' would have " + partitions
                    + "; restore it to a new table with --as, and without --partitions");
        }
        if (!options.overwrite() && hasData(plan)) {
            throw new BackupException("the table '" + plan.as()
                    + "' has data; --overwrite removes it first, --as restores to another table, and --resume"
                    + " continues an interrupted restore");
        }
    }

    private void verify(List<Plan> plans) throws IOException {
        var files = new LinkedHashMap<String, BackupFile>();
        plans.stream()
                .flatMap(Plan::files)
                .forEach(
                        stored -> files.put(stored.name(stored.file().segments().get(0)), stored));
        begin(
                Phase.VERIFY,
                files.values().stream()
                        .mapToLong(stored -> stored.file().bytes())
                        .sum());
        for (BackupFile stored : files.values()) {
            ChunkReader.verify(repository.storage(), stored, this::advance);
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
        var measuring = BackupRows.unlessExpired(
                (key, row) -> {
                    keyBytes.accumulateAndGet(row.key().size(), Math::max);
                    valueBytes.accumulateAndGet(row.largestItemBytes(), Math::max);
                    return CompletableFuture.completedStage(true);
                },
                clock);
        begin(Phase.DRY_RUN, plans.stream().mapToLong(Plan::bytes).sum());
        for (Plan plan : plans) {
            pump(rowsOf(plan), measuring, newWindow(), now -> {});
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
        int partitions =
                table.sharded() || plan.partitions() > 1 ? options.partitions().orElse(plan.partitions()) : 1;
        int replicas;
        omissions.ofTable(plan.as(), table, partitions, existing);
        if (existing.isEmpty()) {
            replicas = Math.max(1, Math.min(table.replicas(), target.nodes()));
            target.create(plan.as(), table, partitions, replicas);
        } else {
            partitions = existing.get().getPartitions();
            replicas = existing.get().getReplicas();
            target.alter(plan.as(), table);
            if (partitions > options.partitions().orElse(partitions)) {
                warnings.add("table '" + plan.as() + "' exists, so it keeps its " + partitions
                        + " partitions; 'aitta table merge' returns it to one");
            }
        }
        if (replicas < table.replicas()) {
            warnings.add("table '" + plan.as() + "' has " + replicas + " replicas here, it had " + table.replicas()
                    + "; 'aitta table set-replicas' changes that");
        }
        table.learners().forEach((zone, count) -> restoreLearners(plan.as(), zone, count));
        return new Restored(table.name(), plan.as(), partitions, replicas, table.replicas());
    }

    /**
     * Sets a table's learners in one zone. A rejection is only a warning: this cluster may lack the zone, which is no
     * reason not to restore the data.
     */
    private void restoreLearners(String table, String zone, int count) {
        try {
            target.setLearners(table, zone, count);
        } catch (AittaException.Rejected rejected) {
            warnings.add("table '" + table + "' does not get its learners in zone '" + zone + "': "
                    + rejected.getMessage() + "; 'aitta table set-learners' adds them later");
        }
    }

    private void write(Plan plan, InstantSource clock, ValueDigest digest, RestoreProgress progress)
            throws IOException {
        checkStopped();
        if (hasValueLimit(plan)) {
            // The limit may have been lowered after larger values were written, so disable it until they are restored.
            target.alter(plan.as(), plan.table().withoutMaxValueBytes());
        }
        try {
            if (!progress.hasBegun(plan.as())) {
                if (progress.overwrites() && plan.exists()) {
                    target.flush(plan.as());
                }
                progress.beginTable(plan.as());
            }
            // The indexes come before the keys, because a table without an index might split while it is filled.
            if (!plan.table().indexes().isEmpty()) {
                target.createIndexes(plan.as(), plan.table().indexes());
            }
            var window = newWindow();
            var sink =
                    BackupRows.unlessExpired((key, row) -> target.write(plan.as(), row, key.expiresAtMillis()), clock);
            // The pump may pass a row to the sink more than once, so the digest takes it from the source.
            Pump.Source<BackupRows.Key> rows = (from, pump) -> rowsOf(plan).forEach((key, row) -> {
                digest.add(row, key.expiresAtMillis());
                progress.write(key, row, pump, window);
            });
            progress.endTable(pump(rows, sink, window, now -> {
                totals = progress.totals().plus(now);
                advance(0);
            }));
            totals = progress.totals();
        } finally {
            if (hasValueLimit(plan)) {
                target.alter(plan.as(), plan.table());
            }
        }
    }

    private BackupRows rowsOf(Plan plan) {
        return new BackupRows(events -> {
            for (Part part : plan.parts()) {
                new ChangeReplay(repository.storage(), options.temporary(), part, this::advance).run(events);
            }
        });
    }

    private static WriteWindow<Boolean> newWindow() {
        return new WriteWindow<>(Pump.MAX_ROWS, TRIES);
    }

    /** Sends all rows of a table to {@code sink}. Any failure aborts this. */
    private Totals pump(
            Pump.Source<BackupRows.Key> rows,
            Pump.Sink<BackupRows.Key> sink,
            WriteWindow<Boolean> window,
            Consumer<Totals> afterRow)
            throws IOException {
        var pump = new Pump<BackupRows.Key>(
                sink,
                window,
                Checkpoint.none(),
                failure -> {
                    throw failure.cause().orElseThrow();
                },
                afterRow.andThen(now -> checkStopped()));
        pump.run(rows);
        return pump.totals();
    }

    private void checkStopped() {
        if (stopped) {
            throw new BackupException(
                    phase == Phase.WRITE || phase == Phase.READ_BACK
                            ? "the restore was stopped and is incomplete"
                            : "the restore was stopped before it had changed anything");
        }
    }

    private void begin(Phase next, long bytes) {
        phase = next;
        done = 0;
        total = bytes;
    }

    private void advance(long fileBytes) {
        done += fileBytes;
        listener.accept(new State(phase, totals.written(), totals.bytes(), done, total));
        checkStopped();
    }

    /** Reads the cluster's time once, and advances it by the monotonic clock. */
    private InstantSource clusterClock() {
        Instant start = target.now();
        long startNanos = System.nanoTime();
        return () -> start.plusNanos(System.nanoTime() - startNanos);
    }
}
