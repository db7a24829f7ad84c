package io.aitta.tools.backup.restore;

import io.aitta.common.RecoveryEpochs;
import io.aitta.common.SlotRange;
import io.aitta.proto.v1.BeginLoadRequest;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.LoadMode;
import io.aitta.tools.backup.BackupException;
import io.aitta.tools.backup.BackupFile;
import io.aitta.tools.backup.Manifest;
import io.aitta.tools.backup.Manifest.TableBackup;
import io.aitta.tools.backup.restore.ChangeReplay.Part;
import java.util.List;
import java.util.stream.Stream;

/**
 * A table of a backup, and what it becomes in the target.
 *
 * @param name the name in the target
 * @param partitions the number of partitions in the target
 */
record RestoredTable(TableBackup backup, String name, int partitions, List<Part> parts) {
    /** @throws BackupException if the table cannot have the wanted partitions */
    static RestoredTable of(RestorePlanner.TablePlan plan, Restore.Options options) {
        TableBackup table = plan.table();
        boolean maySplit = table.sharded()
                || plan.partitions() > 1
                || options.scope().table().isPresent();
        int partitions = maySplit ? options.partitions().orElse(plan.partitions()) : 1;
        if (partitions > 1 && !table.indexes().isEmpty()) {
            throw new BackupException("the table '" + table.name()
                    + "' has search indexes, which need one partition; restore it without --partitions");
        }
        return new RestoredTable(table, options.as().orElse(table.name()), partitions, plan.parts());
    }

    /** A table that became sharded keeps its ordered index until its first split, but cannot be created with one. */
    boolean getsOrderedIndex() {
        return backup.options().getOrderedIndex() && !backup.sharded() && partitions == 1;
    }

    BeginLoadRequest request(RestoreChoice choice, long replacesEpoch) {
        return BeginLoadRequest.newBuilder()
                .setTable(name)
                .setMode(choice.overwrite() ? LoadMode.LOAD_MODE_OVERWRITE : LoadMode.LOAD_MODE_IF_EMPTY)
                .setReplacesEpoch(replacesEpoch)
                .setDefinition(CreateTableRequest.newBuilder()
                        .setPartitions(partitions)
                        .setSinglePartition(!backup.sharded())
                        .setReplicas(Math.max(1, backup.replicas()))
                        .setOptions(backup.options().toBuilder().setOrderedIndex(getsOrderedIndex())))
                .setDescription("restore")
                .setSource(choice.source())
                // A backup is compressed about as well as the store. The log is not counted: it may rewrite a few keys
                // for weeks.
                .setEstimatedBytes(files().mapToLong(RestoredTable::bytesOfRows).sum())
                .setAboveRecoveryEpoch(Math.toIntExact(recoveryEpoch()))
                .build();
    }

    private long recoveryEpoch() {
        long term = files().mapToLong(stored -> stored.file().term()).max().orElse(0);
        long version = logs().mapToLong(StagedChanges::highestVersion).max().orElse(0);
        return Math.max(RecoveryEpochs.ofTerm(term), RecoveryEpochs.ofRevision(version));
    }

    /** About how many bytes the load reads. Rows are read twice if there are changes. */
    long bytesToRead() {
        return files().mapToLong(stored -> stored.file().bytes()).sum()
                + filesOf(parts.stream().filter(part -> part.changes() > 0))
                        .mapToLong(RestoredTable::bytesOfRows)
                        .sum()
                + logs().mapToLong(StagedChanges::bytes).sum();
    }

    List<Part> partsWithin(SlotRange slots) {
        return parts.stream().flatMap(part -> part.within(slots).stream()).toList();
    }

    private static long bytesOfRows(BackupFile file) {
        return SegmentEvents.segmentsOf(file, false).stream()
                .mapToLong(Manifest.Segment::bytes)
                .sum();
    }

    private Stream<BackupFile> files() {
        return filesOf(parts.stream());
    }

    private static Stream<BackupFile> filesOf(Stream<Part> parts) {
        return parts.flatMap(part -> part.full().stream()).distinct();
    }

    private Stream<StagedChanges> logs() {
        return parts.stream().flatMap(part -> part.logged().stream()).distinct();
    }
}
