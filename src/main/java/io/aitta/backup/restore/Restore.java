package io.aitta.backup.restore;

import io.aitta.backup.BackupChain;
import io.aitta.backup.BackupChain.Link;
import io.aitta.backup.BackupException;
import io.aitta.backup.BackupLog.Head;
import io.aitta.backup.BackupRepository;
import io.aitta.backup.BackupRepository.Catalog;
import io.aitta.backup.ChunkReader;
import io.aitta.backup.ClusterData;
import io.aitta.backup.Manifest;
import io.aitta.backup.Manifest.Scope;
import io.aitta.backup.Manifest.TableBackup;
import io.aitta.backup.RestorableRanges;
import io.aitta.client.AittaException;
import io.aitta.common.SlotRange;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.User;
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
 * Restores tables to their state in a backup, at a time between two backups, or at a time in the log of a continuous
 * backup, and then scripts and users. It first verifies all files that it needs and checks the target tables, and writes
 * only if nothing is wrong. If it is to delete data, it also makes a dry run. Only {@link #stop} may be called from other
 * threads.
 */
public final class Restore {
    private static final int TRIES = 10;

    /**
     * The options of a restore.
     *
     * @param as the new name of the table; only for a single table; empty to keep the name
     * @param number the number of the backup to restore; empty for the newest, or the one that {@code untilMillis}
     *     needs. The log of a continuous backup is applied only if this is empty
     * @param untilMillis the point in time to restore, in Unix milliseconds by the clocks of the cluster that was
     *     backed up; later changes are left out. Empty to restore all changes
     * @param partitions the number of partitions of new sharded tables; empty to use the count from the backup
     * @param overwrite whether to delete the data of existing tables first
     * @param temporary the directory for the temporary database
     */
    public record Options(
            Scope scope,
            Optional<String> as,
            OptionalInt number,
            OptionalLong untilMillis,
            OptionalInt partitions,
            boolean overwrite,
            Path temporary) {
        public static final Options DEFAULT = new Options(
                Scope.CLUSTER,
                Optional.empty(),
                OptionalInt.empty(),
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
            int scripts,
            int users,
            List<String> warnings) {}

    /**
     * @param replicas the table's number of replicas after the restore. It may be below {@code replicasBefore}, the
     *     number in the backup, for example if the cluster has fewer nodes
     */
    public record Restored(String table, String as, int partitions, int replicas, int replicasBefore) {}

    /** The passes over the files of the backup, in their order. */
    public enum Phase {
        READ_LOG,
        VERIFY,
        DRY_RUN,
        WRITE
    }

    /**
     * The progress of a restore.
     *
     * @param rows the keys that were written
     * @param bytes their size
     * @param done the bytes of backup files that this phase has read so far; in READ_LOG, the number of batches
     * @param total the value of {@code done} at the end of this phase
     */
    public record State(Phase phase, long rows, long bytes, long done, long total) {}

    /** The files of the backups for some slots, and the changes from the log that follow them. */
    private record Part(SlotRange slots, List<Link> links, Optional<ChangeSpool> logged) {}

    /**
     * @param partitions the number of partitions that the table had when it was backed up
     * @param exists whether the target table existed before the restore
     */
    private record Plan(TableBackup table, int partitions, String as, boolean exists, List<Part> parts) {
        /**
         * The files that the table's restore reads. A file from before a split occurs once for each partition that
         * needs it.
         */
        Stream<Link> files() {
            return parts.stream().flatMap(part -> part.links().stream());
        }

        /** The bytes that one pass reads. */
        long bytes() {
            long logged = parts.stream()
                    .flatMap(part -> part.logged().stream())
                    .mapToLong(ChangeSpool::bytes)
                    .sum();
            return logged + files().mapToLong(link -> link.file().bytes()).sum();
        }
    }

    private final BackupRepository repository;
    private final RestoreTarget target;
    private final Options options;
    private final Consumer<State> listener;
    /** The point in time to restore, in Unix milliseconds; {@link Long#MAX_VALUE} to restore all changes. */
    private final long untilMillis;

    private final List<String> warnings = new ArrayList<>();

    private Phase phase = Phase.READ_LOG;

    /** The totals of the tables that have been written completely. */
    private Totals totals = Totals.NONE;

    /** The totals of the table that is being written. */
    private Totals ofTable = Totals.NONE;

    private long done;
    private long total;
    private volatile boolean stopped;

    /** @param listener receives the progress after each row, and after each read of a file */
    public Restore(BackupRepository repository, RestoreTarget target, Options options, Consumer<State> listener) {
        this.repository = repository;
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
        var catalog = repository.catalog();
        var log = repository.log();
        var head = options.number().isPresent() ? Optional.<Head>empty() : log.head(log.list());
        var base = head.flatMap(end -> baseForLog(end, catalog));
        return base.isPresent() ? restoreWithLog(catalog, base.get(), head.get()) : restoreBackups(catalog, head);
    }

    /** Returns the backup from which the log leads to the wanted state; empty if the log does not have that state. */
    private Optional<Manifest> baseForLog(Head head, Catalog catalog) {
        boolean isInLog = options.untilMillis().isPresent()
                ? RestorableRanges.of(head, catalog, options.scope()).contains(untilMillis)
                : catalog.manifests().stream()
                        .filter(backup -> backup.scope().covers(options.scope())
                                || backup.scope().equals(head.checkpoint().scope()))
                        .allMatch(
                                backup -> backup.startedMillis() < head.newest().readMillis());
        return RestorableRanges.basesOf(head, catalog).stream()
                .filter(backup -> isInLog && backup.restorableFromMillis() <= untilMillis)
                .reduce((older, newer) -> newer);
    }

    private Result restoreWithLog(Catalog catalog, Manifest base, Head head) throws IOException {
        rejectIfPartial(base, catalog);
        var inBase = base.tables().stream()
                .filter(table -> options.scope().includes(table.name()))
                .toList();
        inBase.forEach(Restore::checkHasAllSlots);
        // Reading the log may take long, so the tables that are certain to be restored are checked first.
        for (var logged : head.ofGroup().tables().orElseThrow()) {
            base.table(logged.name(), logged.definition().epoch())
                    .filter(inBase::contains)
                    .ifPresent(table -> checkTarget(plan(table, 1, List.of())));
        }
        try (var staged = new StagedLog(base, options.scope(), untilMillis, options.temporary())) {
            staged.read(repository.log(), head, this::showBatches, warnings::add);
            var chain = new BackupChain(catalog.manifests());
            var plans = staged.tables().stream()
                    .map(table -> plan(chain, base, table))
                    .toList();
            if (plans.isEmpty()) {
                throw new BackupException("the continuous backup has " + noTable() + " at "
                        + (options.untilMillis().isPresent() ? Instant.ofEpochMilli(untilMillis) : "its end")
                        + "; 'aitta backup search' finds when a table was dropped");
            }
            var clusterData = clusterData(base, staged.clusterData());
            return restore(base, staged.completeUntil(), plans, clusterData);
        }
    }

    private void showBatches(long read, long all) {
        done = read;
        total = all;
        advance(0);
    }

    /**
     * Restores from the numbered backups alone.
     *
     * @param head the end of a continuous backup's log that cannot provide the wanted state, for the error message;
     *     empty if no log was considered
     */
    private Result restoreBackups(Catalog catalog, Optional<Head> head) throws IOException {
        var chain = new BackupChain(catalog.manifests());
        Manifest manifest;
        List<Plan> plans;
        try {
            manifest = manifest(catalog, chain);
            rejectIfPartial(manifest, catalog);
            plans = plans(chain, manifest);
        } catch (BackupException e) {
            if (head.isEmpty() || options.untilMillis().isEmpty() || e instanceof BackupException.Corrupt) {
                throw e;
            }
            var ranges = RestorableRanges.of(head.get(), catalog, options.scope()).ranges().stream()
                    .map(RestorableRanges.Range::toString)
                    .toList();
            throw new BackupException(
                    Instant.ofEpochMilli(untilMillis) + " cannot be restored. The continuous backup has "
                            + (ranges.isEmpty() ? "no time yet" : String.join(", and ", ranges))
                            + ". Of the numbered backups, " + e.getMessage(),
                    e);
        }
        return restore(manifest, 0, plans, clusterData(manifest, Optional.empty()));
    }

    private ClusterData clusterData(Manifest manifest, Optional<ClusterData> logged) throws IOException {
        if (options.scope().tablesOnly()) {
            return ClusterData.NONE;
        }
        return logged.isPresent() ? logged.get() : ClusterData.of(repository, manifest);
    }

    private Result restore(Manifest manifest, long logUntilMillis, List<Plan> plans, ClusterData clusterData)
            throws IOException {
        plans.forEach(this::checkTarget);
        verify(plans);
        var clock = clusterClock();
        if (options.overwrite() && plans.stream().anyMatch(this::hasData)) {
            dryRun(plans, clock);
        }
        // The cluster may reject a table, so all are created or altered before any loses its data.
        var restored = plans.stream().map(this::prepare).toList();
        begin(Phase.WRITE, plans.stream().mapToLong(Plan::bytes).sum());
        for (Plan plan : plans) {
            write(plan, clock);
        }
        for (var script : clusterData.scripts()) {
            checkStopped();
            target.storeScript(script);
        }
        // Restore the users last, so that applications are kept out until their data is there.
        int users = restoreUsers(clusterData.users(), manifest.clusterId());
        return new Result(
                manifest.number(),
                logUntilMillis,
                restored,
                totals.written(),
                totals.bytes(),
                totals.leftOut(),
                clusterData.scripts().size(),
                users,
                List.copyOf(warnings));
    }

    /** Creates the users, and returns how many of them now exist as they were in the backup. */
    private int restoreUsers(List<User> users, String fromCluster) {
        if (!users.isEmpty() && target.isOrWas(fromCluster)) {
            warnings.add("users are not restored into their own cluster, where revoked tokens would work again");
            return 0;
        }
        int restored = 0;
        for (User user : users) {
            checkStopped();
            try {
                target.createUser(user);
                restored++;
                if (user.getOldTokensCount() > 0) {
                    warnings.add(
                            "user '" + user.getName() + "' was rotating its token; only the newest one is restored");
                }
            } catch (AittaException.Rejected rejected) {
                if (rejected.reason() == ErrorReason.AUTHENTICATION_OFF) {
                    warnings.add("users are not restored: " + rejected.getMessage());
                    break;
                } else if (rejected.reason() != ErrorReason.USER_EXISTS) {
                    throw rejected;
                }
                warnings.add("user '" + user.getName() + "' is not restored: " + rejected.getMessage());
            }
        }
        return restored;
    }

    private Manifest manifest(Catalog catalog, BackupChain chain) {
        if (options.untilMillis().isPresent() && !catalog.manifests().isEmpty()) {
            return chain.until(untilMillis);
        }
        int number = options.number().orElse(catalog.newest());
        return catalog.manifest(number)
                .orElseThrow(() -> new BackupException(
                        "there is no " + (catalog.newest() == 0 ? "complete backup" : "backup " + number) + " in '"
                                + repository.location() + "'"));
    }

    /**
     * Rejects a backup that was chosen automatically, covers less than was asked for, and is mixed with backups of
     * other scopes. For example, the backup of one table must not be taken for a backup of the cluster only because it
     * is the newest.
     */
    private void rejectIfPartial(Manifest manifest, Catalog catalog) {
        Scope scope = manifest.scope();
        if (options.number().isEmpty()
                && !scope.covers(options.scope())
                && catalog.manifests().stream().anyMatch(other -> !other.scope().equals(scope))) {
            throw new BackupException("backup " + manifest.number() + " has "
                    + scope.table().map(name -> "only the table '" + name + "'").orElse("no users and scripts")
                    + ", unlike others in '" + repository.location()
                    + "'; choose one from 'aitta backup list' with --until NUMBER");
        }
    }

    private List<Plan> plans(BackupChain chain, Manifest manifest) {
        var tables = manifest.tables().stream()
                .filter(table -> options.scope().includes(table.name()))
                .toList();
        if (tables.isEmpty()) {
            throw new BackupException("backup " + manifest.number() + " holds " + noTable());
        }
        var plans = new ArrayList<Plan>();
        for (TableBackup table : tables) {
            checkHasAllSlots(table);
            var parts = table.files().stream()
                    .map(file ->
                            new Part(file.slots(), chain.until(manifest, table, file, untilMillis), Optional.empty()))
                    .toList();
            plans.add(plan(table, table.partitions(), parts));
        }
        return plans;
    }

    private String noTable() {
        return options.scope().table().map(name -> "no table '" + name + "'").orElse("no table");
    }

    private Plan plan(BackupChain chain, Manifest base, StagedLog.StagedTable table) {
        var parts = new ArrayList<Part>();
        for (var staged : table.parts()) {
            List<Link> links = staged.file()
                    .map(file ->
                            chain.of(new Link(base.directory(), table.inBackup().orElseThrow(), file)))
                    .orElse(List.of());
            staged.changes().parts().forEach(slots -> parts.add(new Part(slots, links, Optional.of(staged.changes()))));
        }
        return plan(table.definition(), table.partitions(), parts);
    }

    private Plan plan(TableBackup table, int partitions, List<Part> parts) {
        String as = options.as().orElse(table.name());
        return new Plan(table, partitions, as, target.table(as).isPresent(), parts);
    }

    private static void checkHasAllSlots(TableBackup table) {
        if (!table.hasAllSlots()) {
            throw new BackupException.Corrupt("the backup lacks some partitions of table '" + table.name() + "'");
        }
    }

    /** Checks that no existing data would be lost. */
    private void checkTarget(Plan plan) {
        if (!options.overwrite() && hasData(plan)) {
            throw new BackupException("the table '" + plan.as()
                    + "' has data; --overwrite removes it first, --as restores" + " to another table");
        }
    }

    private void verify(List<Plan> plans) throws IOException {
        var files = new LinkedHashMap<String, Link>();
        plans.stream()
                .flatMap(Plan::files)
                .forEach(link -> files.put(link.name(link.file().segments().get(0)), link));
        begin(
                Phase.VERIFY,
                files.values().stream().mapToLong(link -> link.file().bytes()).sum());
        for (Link link : files.values()) {
            ChunkReader.verify(repository.storage(), link, this::advance);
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
            pump(plan, measuring, now -> {});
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
            partitions = table.sharded() ? options.partitions().orElse(plan.partitions()) : 1;
            replicas = Math.max(1, Math.min(table.replicas(), target.nodes()));
            target.create(plan.as(), table, partitions, replicas);
        } else {
            partitions = existing.get().getPartitions();
            replicas = existing.get().getReplicas();
            target.alter(plan.as(), table);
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
            var sink =
                    BackupRows.unlessExpired((key, row) -> target.write(plan.as(), row, key.expiresAtMillis()), clock);
            totals = totals.plus(pump(plan, sink, now -> {
                ofTable = now;
                advance(0);
            }));
            ofTable = Totals.NONE;
        } finally {
            if (hasValueLimit(plan)) {
                target.alter(plan.as(), plan.table());
            }
        }
    }

    /**
     * Sends all rows of a table to {@code sink}. Any failure aborts this, and it cannot be resumed: a table that has
     * only some of its keys must be restored again with {@code --overwrite}.
     */
    private Totals pump(Plan plan, Pump.Sink<BackupRows.Key> sink, Consumer<Totals> afterRow) throws IOException {
        var pump = new Pump<BackupRows.Key>(
                sink,
                new WriteWindow<>(Pump.MAX_ROWS, TRIES),
                Checkpoint.none(),
                failure -> {
                    throw failure.cause().orElseThrow();
                },
                afterRow.andThen(now -> checkStopped()));
        pump.run(new BackupRows(events -> {
            for (Part part : plan.parts()) {
                var replay = new ChangeReplay(
                        repository.storage(),
                        options.temporary(),
                        part.slots(),
                        part.links(),
                        part.logged(),
                        untilMillis,
                        this::advance);
                replay.run(events);
            }
        }));
        return pump.totals();
    }

    private void checkStopped() {
        if (stopped) {
            throw new BackupException(
                    phase == Phase.WRITE
                            ? "the restore was stopped and is incomplete; --overwrite deletes its data and starts again"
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
        var now = totals.plus(ofTable);
        listener.accept(new State(phase, now.written(), now.bytes(), done, total));
        checkStopped();
    }

    /** Reads the cluster's time once, and advances it by the monotonic clock. */
    private InstantSource clusterClock() {
        Instant start = target.now();
        long startNanos = System.nanoTime();
        return () -> start.plusNanos(System.nanoTime() - startNanos);
    }
}
