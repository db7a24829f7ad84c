package io.aitta.tools.backup.restore;

import io.aitta.client.AittaException;
import io.aitta.common.Exceptions;
import io.aitta.common.PartitionId;
import io.aitta.common.Release;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Table;
import io.aitta.tools.backup.BackupException;
import io.aitta.tools.backup.BackupRepository;
import io.aitta.tools.backup.ClusterData;
import io.aitta.tools.backup.Manifest;
import io.aitta.tools.backup.Manifest.Scope;
import io.aitta.tools.backup.Manifest.TableBackup;
import io.aitta.tools.transfer.load.LoadException;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;

/**
 * Restores tables to their state in a backup, or at a time in the log, and then scripts and users.
 * {@link RestorePlanner} finds the files. Each table is loaded beside the existing one, and replaces it when all tables are
 * verified: see {@link RestoreLoads}. An interrupted restore can be resumed on any machine: see {@link RestoreChoice}.
 * For one use. Only {@link #stop} may be called from other threads.
 */
public final class Restore {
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
     * @param partitions the number of partitions of a single table, or of all that were sharded or split; empty to use the
     *     count from the backup
     * @param overwrite whether to replace tables that have data, and the loads of an unfinished restore
     * @param temporary the directory for temporary files
     * @param withUsers whether to restore the users even if the backup is not authenticated
     */
    public record Options(
            Scope scope,
            Optional<String> as,
            OptionalInt number,
            OptionalLong untilMillis,
            OptionalLong batch,
            OptionalInt partitions,
            boolean overwrite,
            Path temporary,
            boolean withUsers) {
        public static final Options DEFAULT = new Options(
                Scope.CLUSTER,
                Optional.empty(),
                OptionalInt.empty(),
                OptionalLong.empty(),
                OptionalLong.empty(),
                OptionalInt.empty(),
                false,
                Path.of(System.getProperty("java.io.tmpdir")),
                false);
    }

    /**
     * The result of a restore.
     *
     * @param number the number of the backup that was restored
     * @param startedMillis when that backup began, in Unix milliseconds
     * @param logUntilMillis the time before which all writes were restored with the help of a continuous backup's log,
     *     in Unix milliseconds; 0 if no log was used
     * @param replacedEarlier the number of tables that the interrupted restore had replaced; their keys are not counted
     * @param usersLeftOut the number of the backup's users that another cluster than their own has rejected, or that
     *     are not authenticated
     * @param settingsLeftOut the number of the backup's settings that another cluster than their own has rejected
     * @param warnings a message for each thing that could not be restored as it was, such as a user or a number of
     *     replicas
     */
    public record Result(
            int number,
            long startedMillis,
            long logUntilMillis,
            List<Restored> tables,
            long rows,
            long bytes,
            int replacedEarlier,
            int scripts,
            int users,
            int usersLeftOut,
            int settingsLeftOut,
            List<String> warnings) {}

    /**
     * @param replicas the number of replicas that the table wants after the restore. It differs from
     *     {@code replicasBefore}, the number in the backup, only if the table existed with another number
     */
    public record Restored(String table, String as, int partitions, int replicas, int replicasBefore) {}

    /** The steps of a restore, in their order. LOAD and VERIFY alternate if there are several large tables. */
    public enum Phase {
        READ_LOG,
        LOAD,
        VERIFY,
        SWITCH,
        BUILD_INDEXES
    }

    /**
     * The progress of a restore.
     *
     * @param rows the keys that were loaded
     * @param bytes the size of their stored rows
     * @param done how far this phase is, in a unit of its own
     * @param total the value of {@code done} at the end of this phase
     */
    public record State(Phase phase, long rows, long bytes, long done, long total) {}

    private static final int INDEX_PROGRESS_STEPS = 10_000;

    private final BackupRepository repository;
    private final RestoreTarget target;
    private final Options options;
    private final List<String> warnings = new CopyOnWriteArrayList<>();
    private final RestoreMeter meter;
    private volatile boolean stopped;

    /** @param listener receives the progress, from several threads, but from one at a time */
    public Restore(BackupRepository repository, RestoreTarget target, Options options, Consumer<State> listener) {
        this.repository = repository;
        this.target = target;
        this.options = options;
        this.meter = new RestoreMeter(listener, warnings::add);
    }

    /** Asks the restore to stop. {@link #run} then throws, and the loads remain. May be called from any thread. */
    public void stop() {
        stopped = true;
        repository.storage().stopRetrying();
    }

    /** The warnings so far, as in {@link Result}. After a failure, they tell in which state the tables are. */
    public List<String> warnings() {
        return List.copyOf(warnings);
    }

    /**
     * Restores the tables.
     *
     * @throws BackupException if the restore was rejected or stopped, or a replica differs from what was sent
     * @throws AittaException if the cluster does not accept a request
     */
    public Result run() throws IOException {
        checkCluster();
        var before = TargetTables.of(target);
        try (var planner = newPlanner()) {
            var plan = planner.plan(table -> {
                if (!options.overwrite()) {
                    before.requireUnused(options.as().orElse(table.name()));
                }
            });
            return restore(planner, plan, RestoreChoice.of(options, plan));
        }
    }

    /**
     * Continues a restore with the same options that has failed, or was stopped or killed. Throws as {@link #run} does, and also if
     * there is no such restore.
     */
    public Result resume() throws IOException {
        checkCluster();
        var choice = RestoreChoice.find(options, target.tables());
        try (var planner = newPlanner()) {
            var plan = planner.planAgain(choice);
            choice.requireSameBackup(plan.backup());
            return restore(planner, plan, choice);
        }
    }

    private void checkCluster() {
        int version = target.topology().getClusterVersion();
        if (version == 0) {
            throw new BackupException("the node has not joined its cluster yet; run 'aitta wait-healthy' first");
        }
        Release.CURRENT.problemAsClientOf(version).ifPresent(problem -> {
            throw new BackupException(problem);
        });
    }

    private RestorePlanner newPlanner() throws IOException {
        return new RestorePlanner(
                repository, options, (done, total) -> show(Phase.READ_LOG, done, total), warnings::add);
    }

    private Result restore(RestorePlanner planner, RestorePlanner.Plan plan, RestoreChoice choice) throws IOException {
        var tables = plan.tables().stream()
                .map(table -> RestoredTable.of(table, options))
                .toList();
        try {
            ClusterData clusterData = clusterDataOf(plan);
            var before = TargetTables.of(target);
            var pending = before.prepare(tables, choice, warnings::add);
            var loads = new RestoreLoads(target, choice, pending, meter, () -> stopped);
            replaceTables(loads, pending, before, choice);
            pending.forEach(table ->
                    loads.generationOf(table).ifPresent(now -> before.warnOfChangedOptions(now, warnings::add)));
            try {
                var settings =
                        new SettingsRestore(target, clusterData, plan.backup().clusterId(), warnings::add);
                settings.restoreZones(tables.stream().map(RestoredTable::name).toList());
                var restored = tables.stream()
                        .map(table -> complete(
                                table, loads.generationOf(table).orElseGet(() -> before.existing(table.name()))))
                        .toList();
                var users = restoreClusterData(plan.backup(), clusterData, tables);
                tables.forEach(this::awaitIndexes);
                // Last, so that no quota slows the restore down.
                int settingsLeftOut = settings.restoreSettings();
                // Moving the orchestrator may restart nodes.
                settings.restoreZones(List.of(PartitionId.META.table()));
                return new Result(
                        plan.backup().number(),
                        plan.backup().startedMillis(),
                        plan.logUntilMillis(),
                        restored,
                        meter.keys(),
                        meter.bytes(),
                        tables.size() - pending.size(),
                        clusterData.scripts().size(),
                        users.restored(),
                        users.leftOut(),
                        settingsLeftOut,
                        warnings());
            } catch (RuntimeException failure) {
                warnings.add(
                        "the restore is incomplete: all tables are replaced, but learners, scripts, users and settings may be missing,"
                                + " and search indexes may not be built yet. Repeat the command with --resume");
                throw failure;
            }
        } catch (BackupException.Corrupt corrupt) {
            throw new BackupException.Corrupt(corrupt.getMessage() + planner.adviceForCorrupt(plan));
        } catch (LoadException failure) {
            throw new BackupException(Exceptions.messageOf(failure), failure);
        }
    }

    private ClusterData clusterDataOf(RestorePlanner.Plan plan) throws IOException {
        if (options.scope().tablesOnly()) {
            return ClusterData.NONE;
        }
        return plan.clusterData().isPresent() ? plan.clusterData().get() : ClusterData.of(repository, plan.backup());
    }

    private void replaceTables(
            RestoreLoads loads, List<RestoredTable> pending, TargetTables before, RestoreChoice choice)
            throws IOException {
        boolean hasRows = before.hasLoadOf(choice);
        boolean isSwitching = before.hasTableOf(choice);
        try {
            loads.begin(before.tables());
            hasRows = true;
            loads.fill(repository.storage(), options.temporary());
            var now = TargetTables.of(target);
            if (!choice.overwrite()) {
                // Each switch checks this too, but by then other tables may be replaced.
                pending.forEach(table -> now.requireStillEmpty(table.name()));
            }
            pending.forEach(table -> now.warnOfLostIndexes(table, warnings::add));
            isSwitching = true;
            loads.switchAll();
        } catch (IOException | RuntimeException failure) {
            String state = isSwitching
                    ? "it has begun to replace tables, and these may remain: " + String.join(", ", loads.notSwitched())
                    : "no table was changed";
            warnings.add("the restore is incomplete: " + state + ". " + cleanUp(loads, choice, failure, hasRows));
            throw failure;
        }
    }

    /** Cancels the loads unless resuming them makes sense, and returns what the user can do. */
    private String cleanUp(RestoreLoads loads, RestoreChoice choice, Exception failure, boolean hasRows) {
        try {
            boolean isPermanent = failure instanceof AittaException.Rejected rejected
                    ? !hasRows
                            || rejected.reason() == ErrorReason.MALFORMED_REQUEST
                            // After a switch, the conflict may be with another command that is completing the same
                            // restore.
                            || rejected.reason() == ErrorReason.LOAD_CONFLICT
                                    && !TargetTables.of(target).hasTableOf(choice)
                    : failure instanceof BackupException.Corrupt || failure instanceof LoadException.Permanent;
            if (!isPermanent) {
                return "Its loads take disk space until you run 'aitta table cancel-load' for each table, or repeat the command with --resume";
            }
            loads.cancelAll();
            return "It cannot be resumed, so its loads were cancelled";
        } catch (AittaException alsoFailed) {
            return "Its loads could not be cancelled: " + alsoFailed.getMessage()
                    + ". 'aitta check' lists them, and 'aitta table cancel-load' removes them";
        }
    }

    /** Gives a replaced table its learners, and names what it lacks. */
    private Restored complete(RestoredTable table, Table now) {
        TableBackup backup = table.backup();
        if (backup.options().getOrderedIndex() && !table.getsOrderedIndex()) {
            warnings.add("table '" + table.name()
                    + "' gets no ordered index, because a sharded or split table cannot be created with one");
        }
        if (now.getReplicas() < backup.replicas()) {
            warnings.add("table '" + table.name() + "' has " + now.getReplicas() + " replicas here, it had "
                    + backup.replicas() + "; 'aitta table set-replicas' changes that");
        }
        backup.learners().forEach((zone, count) -> {
            try {
                target.setLearners(table.name(), zone, count);
            } catch (AittaException.Rejected rejected) {
                // This cluster may lack the zone.
                warnings.add("table '" + table.name() + "' does not get its learners in zone '" + zone + "': "
                        + rejected.getMessage() + "; 'aitta table set-learners' adds them later");
            }
        });
        return new Restored(backup.name(), table.name(), now.getPartitions(), now.getReplicas(), backup.replicas());
    }

    private UserRestore restoreClusterData(Manifest manifest, ClusterData data, List<RestoredTable> tables) {
        var omissions = new Omissions(target, warnings::add);
        omissions.ofScope(
                manifest,
                options.scope(),
                tables.stream().map(RestoredTable::name).toList());
        for (var script : data.scripts()) {
            canStopped();
            target.storeScript(script);
        }
        // Restore the users last, so that applications are kept out until their data is there.
        var users = new UserRestore(target, warnings::add, this::canStopped);
        users.restore(data.users(), manifest.clusterId(), repository.isEncrypted() || options.withUsers());
        if (!options.scope().tablesOnly() && !manifest.scope().tablesOnly()) {
            omissions.ofUsers(data.users());
        }
        return users;
    }

    private void awaitIndexes(RestoredTable table) {
        target.awaitIndexes(
                table.name(),
                table.backup().indexes(),
                share -> show(Phase.BUILD_INDEXES, (long) (share * INDEX_PROGRESS_STEPS), INDEX_PROGRESS_STEPS));
    }

    private void show(Phase phase, long done, long total) {
        meter.show(phase, done, total);
        canStopped();
    }

    private void canStopped() {
        if (stopped) {
            throw new BackupException("the restore was stopped");
        }
    }
}
