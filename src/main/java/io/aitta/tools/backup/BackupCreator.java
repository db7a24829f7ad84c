package io.aitta.tools.backup;

import static io.aitta.tools.backup.PartitionBackup.SEGMENT_BYTES;

import io.aitta.client.AittaException;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.Topology;
import io.aitta.tools.backup.BackupRepository.Catalog;
import io.aitta.tools.backup.BackupRepository.StartedRun;
import io.aitta.tools.backup.Manifest.LogSpan;
import io.aitta.tools.backup.Manifest.Scope;
import io.aitta.tools.backup.Manifest.TableBackup;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/**
 * Creates one full backup, with a file for each partition. Only {@link #stop} may be called from other threads.
 *
 * <p>If reading a partition fails, for example because its node was lost, the read continues after the partition's last
 * complete segment, on any node and at a later log index. The backup has every write that was acknowledged before
 * {@link #run} was called. In the end, {@link CutAligner} completes the transactions across partitions.
 *
 * <p>The manifest is written only after all files have been read back. So a complete backup was restorable at the time
 * when it was made.
 */
public final class BackupCreator {
    /** The number of partitions that are read concurrently. */
    public static final int PARALLEL = 4;

    private final BackupRepository repository;
    private final BackupStorage storage;
    private final BackupSource source;
    private final Scope scope;
    private final BackupProgress progress;
    private final PartitionBackup copies;

    /**
     * @param listener receives the progress, from any thread but never concurrently
     * @param warnings receives a message for each non-fatal problem; called in the same way
     */
    public BackupCreator(
            BackupRepository repository,
            BackupSource source,
            Scope scope,
            Consumer<BackupProgress.State> listener,
            Consumer<String> warnings) {
        this(
                repository,
                source,
                scope,
                new BackupProgress(listener, warnings),
                PartitionBackup.Timeout.NORMAL,
                SEGMENT_BYTES);
    }

    BackupCreator(
            BackupRepository repository,
            BackupSource source,
            Scope scope,
            BackupProgress progress,
            PartitionBackup.Timeout timeout,
            long segmentBytes) {
        this.repository = repository;
        this.storage = repository.storage();
        this.source = source;
        this.scope = scope;
        this.progress = progress;
        this.copies = new PartitionBackup(source, storage, timeout, segmentBytes, progress);
    }

    /**
     * Asks the backup to stop. {@link #run} then throws, and the backup can be resumed. May be called from any thread.
     */
    public void stop() {
        copies.stop();
    }

    /** @throws BackupException after {@link #stop} */
    void canStopped() {
        copies.canStopped();
    }

    /** @throws BackupException if {@link #stop} is called before or meanwhile */
    void pause(long millis) {
        copies.pause(millis);
    }

    /**
     * Creates the backup, and deletes an interrupted one.
     *
     * @throws BackupException if the backup was rejected or stopped
     * @throws AittaException if the cluster cannot be read
     */
    public Manifest run() throws IOException {
        return run(false);
    }

    /** @param resume whether to resume an interrupted backup, which then keeps its original start time */
    public Manifest run(boolean resume) throws IOException {
        try (var lock = storage.lock(BackupRepository.LOCK).orElse(null)) {
            return create(resume, lock != null, OptionalLong.empty());
        }
    }

    /**
     * @param isLocked whether the caller has the repository's lock; false if the storage has no locks
     * @param startedMillis an earlier time to count as the backup's start; empty for now
     */
    Manifest create(boolean resume, boolean isLocked, OptionalLong startedMillis) throws IOException {
        return create(resume, isLocked, startedMillis, Optional.empty());
    }

    /** Like {@link #create}, for a {@linkplain Manifest#isTableCopy table copy} that supplements the backups of a scope. */
    Manifest createCopyFor(Scope ofLog, boolean resume, boolean isLocked) throws IOException {
        return create(resume, isLocked, OptionalLong.empty(), Optional.of(ofLog));
    }

    private Manifest create(boolean resume, boolean isLocked, OptionalLong startedMillis, Optional<Scope> copyFor)
            throws IOException {
        var catalog = repository.catalog();
        catalog.unreadable().values().forEach(corrupt -> progress.warn(corrupt.getMessage() + "; it is ignored"));
        var resumed = resume ? repository.resumable(catalog) : Optional.<StartedRun>empty();
        var begun = resumed.isPresent() ? resumed.get() : plan(catalog, startedMillis);
        if (!begun.scope().equals(scope)) {
            throw new BackupException("the interrupted backup had another --table or --tables-only; give the same,"
                    + " or leave out --resume to start a new backup");
        }
        var clusterData = scope.tablesOnly() ? Optional.<ClusterData>empty() : Optional.of(clusterData(source));
        long storeBytes = estimateSize(begun);
        if (resumed.isEmpty()) {
            // Without a lock, an unfinished backup may still be in progress, so it is left for Retention to delete.
            discard(isLocked ? catalog.unfinished() : List.of());
            checkSpace(storeBytes);
            repository.begin(begun);
        }
        if (clusterData.isPresent()) {
            clusterData.get().writeTo(storage, begun.directory());
        }
        var manifest = copyUnlessOvertaken(begun, copyFor);
        repository.complete(manifest);
        return manifest;
    }

    /** Unfinished backups are deleted before the new one starts, because they may fill the disk. */
    void discard(List<String> unfinished) throws IOException {
        for (String directory : unfinished) {
            progress.warn(
                    "'" + storage.locate(directory) + "' is an unfinished backup; it is deleted, and a new one starts");
            storage.deleteDirectory(directory);
        }
    }

    private StartedRun plan(Catalog catalog, OptionalLong startedMillis) throws IOException {
        var logStart = endOfLog();
        // Take the timestamp before reading, so that the backup includes every write acknowledged before it.
        long started = startedMillis.orElseGet(() -> source.now().toEpochMilli());
        var topology = source.topology();
        var tables = tablesIn(topology, scope);
        catalog.manifests().forEach(manifest -> repository.checkCluster(manifest.clusterId(), topology.getClusterId()));
        String directory = BackupRepository.newDirectory(catalog.newest() + 1);
        return new StartedRun(
                directory, topology.getClusterId(), started, true, scope, tables, logStart, topology.getEpoch());
    }

    private Optional<LogPosition> endOfLog() throws IOException {
        var log = repository.log();
        try {
            return log.head(log.list()).map(BackupLog.Head::mark);
        } catch (BackupException.Corrupt corrupt) {
            progress.warn(corrupt.getMessage() + "; the log cannot continue this backup");
            return Optional.empty();
        }
    }

    /**
     * Returns the user tables in the scope, without files.
     *
     * @throws BackupException if the scope names a table that does not exist, or has tables that the token cannot see
     */
    static List<TableBackup> tablesIn(Topology topology, Scope scope) {
        if (topology.getFiltered() && scope.table().isEmpty()) {
            throw new BackupException.Denied(
                    "a backup of all tables needs the grant 'read-only' for all tables; give --table");
        }
        var tables = topology.getTablesList().stream()
                .filter(table -> isOfUsers(table) && scope.includes(table.getName()))
                .map(table -> TableBackup.of(table, List.of()))
                .toList();
        if (tables.isEmpty() && scope.table().isPresent()) {
            throw new BackupException(
                    "there is no table '" + scope.table().get() + "' in this cluster; 'aitta table list' shows all");
        }
        return tables;
    }

    /** Returns the size of the tables in the stores of their primaries, as far as it is known. */
    private long estimateSize(StartedRun begun) {
        var tables = begun.tables().stream().map(TableBackup::name).collect(Collectors.toSet());
        try {
            var partitions = source.partitionsWithLoad(begun.scope().table()).stream()
                    .filter(partition -> tables.contains(partition.getTable()))
                    .toList();
            progress.expect(partitions);
            return partitions.stream()
                    .mapToLong(partition -> partition.getLoad().getStoreBytes())
                    .sum();
        } catch (AittaException e) {
            progress.warn("the sizes of the partitions are unknown, so the time that is left may be wrong: "
                    + e.messageWithReason());
            return 0;
        }
    }

    /**
     * A backup is compressed less than a store, but has none of its overwritten rows. So its size is known only within a
     * factor of about two, and only a backup that cannot be expected to fit is rejected.
     */
    private void checkSpace(long storeBytes) throws IOException {
        long free = storage.freeBytes().orElse(Long.MAX_VALUE);
        String sizes = "'" + repository.location() + "' has " + (free >> 20)
                + " MiB of free space, and the tables take " + (storeBytes >> 20) + " MiB in the cluster";
        if (free < storeBytes / 2) {
            throw new BackupException(
                    sizes + ", so they were not copied; make space there, or choose another location");
        }
        if (free < 2 * storeBytes) {
            progress.warn(sizes + "; their backup may need twice as much");
        }
    }

    static ClusterData clusterData(BackupSource source) {
        return asAdministrator(source::clusterData);
    }

    static <T> T asAdministrator(Supplier<T> read) {
        try {
            return read.get();
        } catch (AittaException e) {
            throw new BackupException(
                    "the cluster's users, scripts and settings cannot be read: " + e.messageWithReason()
                            + "; --tables-only makes a backup without them",
                    e);
        }
    }

    /** Returns whether this is a user table. System table names start with an underscore. */
    static boolean isOfUsers(Table table) {
        return !table.getName().startsWith("_");
    }

    private Manifest copyUnlessOvertaken(StartedRun begun, Optional<Scope> copyFor) throws IOException {
        try {
            return copy(begun, copyFor);
        } catch (BackupException | NoSuchFileException failure) {
            // A concurrent run that completes first deletes this run's files. If that happened, report it as the cause.
            repository.checkNotOvertaken(begun.number());
            throw failure;
        }
    }

    private Manifest copy(StartedRun begun, Optional<Scope> copyFor) throws IOException {
        List<TableBackup> copied;
        var pool = Executors.newFixedThreadPool(PARALLEL, work -> {
            var thread = new Thread(work, "aitta-backup");
            thread.setDaemon(true);
            return thread;
        });
        try {
            copied = new BackupRun(begun, source, storage, copies, progress, pool).copyAll();
        } finally {
            copies.stop();
            end(pool);
        }
        long completed = source.now().toEpochMilli();
        var logEnd = begun.logStart().isPresent() ? endOfLog() : begun.logStart();
        var manifest = new Manifest(
                begun.number(),
                begun.directory(),
                begun.clusterId(),
                begun.startedMillis(),
                completed,
                begun.scope(),
                copied,
                begun.logStart()
                        .map(start -> new LogSpan(
                                start,
                                logEnd.filter(end -> end.batch() > start.batch())
                                        .orElse(start),
                                begun.topologyEpoch())),
                copyFor,
                Set.of());
        // Reading verifies the checksum.
        ClusterData.of(repository, manifest);
        return manifest;
    }

    /** Waits until all writer threads have stopped, because the directory is unlocked next. */
    private static void end(ExecutorService pool) {
        pool.shutdownNow();
        try {
            if (!pool.awaitTermination(90, TimeUnit.SECONDS)) {
                throw new IllegalStateException("the backup did not stop within 90 s: it still reads a partition");
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
