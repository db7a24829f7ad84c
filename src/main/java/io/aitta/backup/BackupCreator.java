package io.aitta.backup;

import static io.aitta.backup.PartitionBackup.SEGMENT_BYTES;
import static java.util.Objects.requireNonNull;

import io.aitta.backup.BackupRepository.Begun;
import io.aitta.backup.BackupRepository.Catalog;
import io.aitta.backup.Manifest.LogSpan;
import io.aitta.backup.Manifest.Scope;
import io.aitta.backup.Manifest.TableBackup;
import io.aitta.backup.PartitionBackup.Copy;
import io.aitta.client.AittaException;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.Topology;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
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

    /** How often partitions may be copied again because their changes were gone, before the backup fails. */
    private static final int MAX_COPIES_FOR_CUT = 3;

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
    void checkStopped() {
        copies.checkStopped();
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
        var catalog = repository.catalog();
        catalog.unreadable().values().forEach(corrupt -> progress.warn(corrupt.getMessage() + "; it is ignored"));
        var resumed = resume ? repository.resumable(catalog) : Optional.<Begun>empty();
        var begun = resumed.isPresent() ? resumed.get() : plan(catalog, startedMillis);
        if (!begun.scope().equals(scope)) {
            throw new BackupException("the interrupted backup had another --table or --tables-only; give the same,"
                    + " or leave out --resume to start a new backup");
        }
        var clusterData = scope.tablesOnly() ? Optional.<ClusterData>empty() : Optional.of(clusterData(source));
        if (resumed.isEmpty()) {
            // Without a lock, an unfinished backup may still be in progress, so it is left for Retention to delete.
            discard(isLocked ? catalog.unfinished() : List.of());
            repository.begin(begun);
        }
        if (clusterData.isPresent()) {
            clusterData.get().writeTo(storage, begun.directory());
        }
        estimateSize(begun);
        var manifest = copyUnlessOvertaken(begun);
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

    private Begun plan(Catalog catalog, OptionalLong startedMillis) throws IOException {
        var logStart = endOfLog();
        // Take the timestamp before reading, so that the backup includes every write acknowledged before it.
        long started = startedMillis.orElseGet(() -> source.now().toEpochMilli());
        var topology = source.topology();
        var tables = tablesIn(topology, scope);
        catalog.manifests().forEach(manifest -> repository.checkCluster(manifest.clusterId(), topology.getClusterId()));
        String directory = BackupRepository.newDirectory(catalog.newest() + 1);
        return new Begun(
                directory,
                topology.getClusterId(),
                started,
                true,
                scope,
                tables,
                BackupFormat.WRITTEN,
                logStart,
                topology.getEpoch());
    }

    private Optional<BackupLog.Mark> endOfLog() throws IOException {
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
     * @throws BackupException if the scope names a table that does not exist
     */
    static List<TableBackup> tablesIn(Topology topology, Scope scope) {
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

    private void estimateSize(Begun begun) {
        var tables = begun.tables().stream().map(TableBackup::name).collect(Collectors.toSet());
        try {
            progress.expect(source.partitionsWithLoad(begun.scope().table()).stream()
                    .filter(partition -> tables.contains(partition.getTable()))
                    .toList());
        } catch (AittaException e) {
            progress.warn("the sizes of the partitions are unknown, so the time that is left may be wrong: "
                    + e.messageWithReason());
        }
    }

    static ClusterData clusterData(BackupSource source) {
        try {
            return source.clusterData();
        } catch (AittaException e) {
            throw new BackupException(
                    "the cluster's users and scripts cannot be read: " + e.messageWithReason()
                            + "; --tables-only makes a backup without them",
                    e);
        }
    }

    /** Returns whether this is a user table. System table names start with an underscore. */
    static boolean isOfUsers(Table table) {
        return !table.getName().startsWith("_");
    }

    private Manifest copyUnlessOvertaken(Begun begun) throws IOException {
        try {
            return copy(begun);
        } catch (BackupException | NoSuchFileException failure) {
            // A concurrent run that completes first deletes this run's files. If that happened, report it as the cause.
            repository.checkNotOvertaken(begun.number());
            throw failure;
        }
    }

    private Manifest copy(Begun begun) throws IOException {
        List<TableBackup> copied;
        var pool = Executors.newFixedThreadPool(PARALLEL, work -> {
            var thread = new Thread(work, "aitta-backup");
            thread.setDaemon(true);
            return thread;
        });
        try {
            copied = new Run(begun, pool).copyAll();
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
                                begun.topologyEpoch())));
        // Reading verifies the checksum.
        ClusterData.of(repository, manifest);
        return manifest;
    }

    /** Returns the current state of the tables with which the backup was started. */
    private static List<Table> present(Begun begun, Topology topology) {
        if (!topology.getClusterId().equals(begun.clusterId())) {
            throw new BackupException("the backup started in cluster " + begun.clusterId() + ", and this is cluster "
                    + topology.getClusterId() + "; leave out --resume to start a new backup");
        }
        return begun.tables().stream()
                .map(wanted -> topology.getTablesList().stream()
                        .filter(table ->
                                table.getName().equals(wanted.name()) && table.getCreatedEpoch() == wanted.epoch())
                        .findFirst()
                        .orElseThrow(() -> new BackupException("the table '" + wanted.name()
                                + "' was dropped after the backup started; leave out --resume to start a new backup")))
                .toList();
    }

    /**
     * One run of the backup, which copies partitions until each table has a file for every slot. Parents are copied
     * before their children, because a parent's file tells whether it still includes a child's slots.
     */
    private final class Run {
        private final Begun begun;
        private final ExecutorService pool;
        private final Map<String, SortedMap<Integer, Copy>> files = new HashMap<>();
        private final Set<String> aligned = new HashSet<>();
        private int copiesForCut;

        Run(Begun begun, ExecutorService pool) {
            this.begun = begun;
            this.pool = pool;
            begun.tables().forEach(table -> files.put(table.name(), new TreeMap<>()));
        }

        List<TableBackup> copyAll() throws IOException {
            long progressNanos = System.nanoTime();
            while (true) {
                var topology = source.topology();
                var tables = present(begun, topology);
                progress.begin(tables.stream().mapToInt(Table::getPartitions).sum());
                var started = new LinkedHashMap<Partition, Future<Copy>>();
                tables.forEach(table -> topology.getPartitionsList().stream()
                        .filter(partition -> partition.getTable().equals(table.getName()) && isDue(partition))
                        .forEach(partition -> started.put(partition, start(table, partition))));
                for (var copy : started.entrySet()) {
                    filesOf(copy.getKey().getTable()).put(copy.getKey().getPartition(), await(copy.getValue()));
                    progressNanos = System.nanoTime();
                }
                for (Table table : tables) {
                    if (!aligned.contains(table.getName()) && backupOf(table).hasAllSlots()) {
                        align(table.getName());
                        progressNanos = System.nanoTime();
                    }
                }
                if (aligned.size() == tables.size()) {
                    return tables.stream()
                            .map(table -> backupOf(table).withIndexes(source.indexesIfPossible(table)))
                            .toList();
                }
                if (started.isEmpty()) {
                    copies.awaitTopology(progressNanos);
                }
            }
        }

        private void align(String table) throws IOException {
            var outcome = CutAligner.align(filesOf(table).values());
            if (outcome == CutAligner.Outcome.ALIGNED) {
                aligned.add(table);
            } else if (outcome == CutAligner.Outcome.COPIED_AGAIN && ++copiesForCut == MAX_COPIES_FOR_CUT) {
                throw new BackupException(
                        "table '" + table + "' has transactions across partitions, so its binlogs must"
                                + " keep all changes while it is copied, and they are too short. Raise"
                                + " aitta.replication.retention-size, and start a new backup");
            }
        }

        /** The files that were written so far for one of the backup's tables, by partition. */
        private SortedMap<Integer, Copy> filesOf(String table) {
            return requireNonNull(files.get(table));
        }

        private TableBackup backupOf(Table table) {
            return TableBackup.of(
                    table,
                    filesOf(table.getName()).values().stream().map(Copy::file).toList());
        }

        private boolean isDue(Partition partition) {
            var done = filesOf(partition.getTable());
            return (!partition.hasParent() || done.containsKey(partition.getParent()))
                    && done.values().stream()
                            .noneMatch(copy -> copy.file().slots().contains(partition.getFirstSlot()));
        }

        private Future<Copy> start(Table table, Partition partition) {
            return pool.submit(() -> copies.copy(begun, table, partition));
        }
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

    private static Copy await(Future<Copy> result) throws IOException {
        try {
            return result.get();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new BackupException("interrupted", e);
        } catch (ExecutionException e) {
            if (e.getCause() instanceof IOException failure) {
                throw failure;
            }
            if (e.getCause() instanceof RuntimeException failure) {
                throw failure;
            }
            throw new IllegalStateException(e.getCause());
        }
    }
}
