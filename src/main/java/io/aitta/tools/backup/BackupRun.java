package io.aitta.tools.backup;

import static java.util.Objects.requireNonNull;

import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.Topology;
import io.aitta.tools.backup.BackupRepository.StartedRun;
import io.aitta.tools.backup.Manifest.TableBackup;
import io.aitta.tools.backup.PartitionBackup.Copy;
import java.io.IOException;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;

/**
 * One run of a full backup, which copies partitions until each table has a file for every slot. Parents are copied
 * before their children, because a parent's file tells whether it still includes a child's slots. A table that is
 * switched to its next generation meanwhile is copied again. For one use by one thread.
 */
final class BackupRun {
    /** How often partitions may be copied again because their changes were gone, before the backup fails. */
    private static final int MAX_COPIES_FOR_CUT = 3;

    /** How often one table may be copied again because it was switched, before the backup fails. */
    static final int MAX_SWITCHES = 10;

    private final StartedRun begun;
    private final BackupSource source;
    private final BackupStorage storage;
    private final PartitionBackup copies;
    private final BackupProgress progress;
    private final ExecutorService pool;

    /** By table, the creation epoch of the generation that is being copied. */
    private final Map<String, Long> epochs = new LinkedHashMap<>();

    private final Map<String, Integer> switches = new HashMap<>();
    private final Map<String, SortedMap<Integer, Copy>> files = new HashMap<>();
    private final Set<String> aligned = new HashSet<>();
    private Topology topology = Topology.getDefaultInstance();
    private int copiesForCut;

    BackupRun(
            StartedRun begun,
            BackupSource source,
            BackupStorage storage,
            PartitionBackup copies,
            BackupProgress progress,
            ExecutorService pool) {
        this.begun = begun;
        this.source = source;
        this.storage = storage;
        this.copies = copies;
        this.progress = progress;
        this.pool = pool;
        for (TableBackup table : begun.tables()) {
            epochs.put(table.name(), table.epoch());
            files.put(table.name(), new TreeMap<>());
        }
    }

    List<TableBackup> copyAll() throws IOException {
        long progressNanos = System.nanoTime();
        while (true) {
            followTopology();
            var tables = epochs.keySet().stream().map(this::present).toList();
            progress.begin(tables.stream().mapToInt(Table::getPartitions).sum());
            boolean hasCopied = copyDuePartitions(tables);
            boolean hasAligned = alignCompleteTables(tables);
            if (aligned.size() == tables.size()) {
                var copied = tables.stream()
                        .map(table -> backupOf(table).withIndexes(source.indexesIfPossible(table)))
                        .toList();
                // Indexes are read by the table's name, so they may be those of its next generation.
                followTopology();
                if (aligned.size() == tables.size()) {
                    return copied;
                }
            }
            if (hasCopied || hasAligned) {
                progressNanos = System.nanoTime();
            }
            if (!hasCopied) {
                copies.awaitTopology(progressNanos);
            }
        }
    }

    /** Fetches the topology, and discards the files of the tables that were switched. */
    private void followTopology() throws IOException {
        var fetched = source.topology();
        if (!fetched.getClusterId().equals(begun.clusterId())) {
            throw new BackupException("the backup started in cluster " + begun.clusterId() + ", and this is cluster "
                    + fetched.getClusterId() + "; leave out --resume to start a new backup");
        }
        topology = fetched.getEpoch() >= topology.getEpoch() ? fetched : topology;
        for (Table table : topology.getTablesList()) {
            String name = table.getName();
            Long epoch = epochs.get(name);
            if (epoch != null && PartitionBackup.succeeds(table, name, epoch)) {
                countSwitch(name);
                progress.warn("table '" + name + "' was replaced during the backup, and is copied again");
                storage.deleteDirectory(Manifest.directoryOf(begun.directory(), name, epoch));
                epochs.put(name, table.getCreatedEpoch());
                filesOf(name).clear();
                aligned.remove(name);
            }
        }
    }

    private void countSwitch(String table) {
        if (switches.merge(table, 1, Integer::sum) > MAX_SWITCHES) {
            throw new BackupException.TableReplaced(table);
        }
    }

    private Table present(String name) {
        long epoch = requireNonNull(epochs.get(name));
        return topology.getTablesList().stream()
                .filter(table -> table.getName().equals(name) && table.getCreatedEpoch() == epoch)
                .findFirst()
                .orElseThrow(() -> new BackupException("the table '" + name
                        + "' was dropped after the backup started; leave out --resume to start a new backup"));
    }

    /** Returns whether any partition was copied. */
    private boolean copyDuePartitions(List<Table> tables) throws IOException {
        var started = new LinkedHashMap<Partition, Future<Copy>>();
        tables.forEach(table -> topology.getPartitionsList().stream()
                .filter(partition -> partition.getTable().equals(table.getName()) && isDue(partition))
                .forEach(partition -> started.put(partition, start(table, partition))));
        boolean hasCopied = false;
        for (var copy : started.entrySet()) {
            try {
                filesOf(copy.getKey().getTable()).put(copy.getKey().getPartition(), await(copy.getValue()));
                hasCopied = true;
            } catch (BackupException.TableReplaced replaced) {
                // The next topology tells whether the table was switched or dropped.
            }
        }
        return hasCopied;
    }

    /** Returns whether any table had all its files. */
    private boolean alignCompleteTables(List<Table> tables) throws IOException {
        boolean hasAligned = false;
        for (Table table : tables) {
            if (!aligned.contains(table.getName()) && backupOf(table).hasAllSlots()) {
                try {
                    align(table.getName());
                    hasAligned = true;
                } catch (BackupException.TableReplaced replaced) {
                    // A file may be half extended. If only the responding node was out of date, the stored segments are
                    // used again.
                    filesOf(table.getName()).clear();
                    countSwitch(table.getName());
                }
            }
        }
        return hasAligned;
    }

    private void align(String table) throws IOException {
        var outcome = CutAligner.align(filesOf(table).values());
        if (outcome == CutAligner.Outcome.ALIGNED) {
            aligned.add(table);
        } else if (outcome == CutAligner.Outcome.COPIED_AGAIN && ++copiesForCut == MAX_COPIES_FOR_CUT) {
            throw new BackupException("table '" + table + "' has transactions across partitions, so its binlogs must"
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
                && done.values().stream().noneMatch(copy -> copy.file().slots().contains(partition.getFirstSlot()));
    }

    private Future<Copy> start(Table table, Partition partition) {
        return pool.submit(() -> copies.copy(begun, table, partition));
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
