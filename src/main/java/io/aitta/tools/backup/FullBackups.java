package io.aitta.tools.backup;

import io.aitta.proto.v1.Table;
import io.aitta.tools.backup.BackupRepository.Catalog;
import io.aitta.tools.backup.BackupRepository.StartedRun;
import io.aitta.tools.backup.LogBatch.Gap;
import io.aitta.tools.backup.Manifest.Scope;
import io.aitta.tools.transfer.BinlogCursor;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;

/** What a writer of the log needs to know about the full backups that the log continues. Thread-safe. */
record FullBackups(BackupRepository repository, BackupSource source, Scope scope) {
    private static final Duration PROBE_TIMEOUT = Duration.ofSeconds(10);

    /**
     * Rejects a backup that could never succeed, for example because the location belongs to another cluster, or the token lacks a
     * permission. It creates no file.
     */
    void checkPossible(Catalog catalog) {
        if (catalog.unreadable().get(catalog.newest()) instanceof BackupException.MissingKey wrongKeyFile) {
            throw wrongKeyFile;
        }
        var topology = source.topology();
        catalog.manifests().forEach(backup -> repository.checkCluster(backup.clusterId(), topology.getClusterId()));
        // Require the table to exist only before the first backup. If it is dropped later, it may be created again.
        if (newest(catalog).isEmpty()) {
            BackupCreator.tablesIn(topology, scope);
        }
        if (scope.tablesOnly()) {
            topology.getTablesList().stream()
                    .filter(table -> BackupCreator.isOfUsers(table) && scope.includes(table.getName()))
                    .findFirst()
                    .ifPresent(source::requirePermission);
        } else {
            BackupCreator.asAdministrator(source::users);
        }
    }

    Optional<Manifest> newest(Catalog catalog) {
        return catalog.fullBackups(scope).stream().reduce((older, newer) -> newer);
    }

    /**
     * Asks the cluster whether it has lost the history of a backup. A full backup is ahead of the log at first. If a
     * disk is put back meanwhile, the log may continue without a gap, but in another history than the backup. So this
     * must be checked once the log has caught up with the backup.
     */
    boolean hasForked(BaseBackups bases) throws IOException {
        for (Manifest backup : bases.all()) {
            if (hasForked(backup)) {
                return true;
            }
        }
        return false;
    }

    private boolean hasForked(Manifest backup) throws IOException {
        for (Table table : source.topology().getTablesList()) {
            var files = backup.table(table.getName(), table.getCreatedEpoch())
                    .map(Manifest.TableBackup::files)
                    .orElse(List.of());
            for (var file : files) {
                if (file.partition() >= table.getPartitions() || hasForked(table, file)) {
                    return true;
                }
            }
        }
        return false;
    }

    private boolean hasForked(Table table, Manifest.PartitionFile file) throws IOException {
        var cursor = new BinlogCursor(table.getName(), table.getCreatedEpoch(), file.partition(), file.end());
        var request = cursor.request(1).setUntilIndex(file.index()).build();
        try (var reading = source.read(table, request)) {
            return cursor.read(() -> reading.next(PROBE_TIMEOUT), changes -> {}) instanceof BinlogCursor.Lost lost
                    && lost.isFork();
        }
    }

    /**
     * Whether an interrupted backup can still be completed, and the log has all changes since its start.
     *
     * @param gaps the gaps of the log
     */
    boolean canResume(List<Gap> gaps, Consumer<String> warnings) throws IOException {
        return resumable(scope, gaps, warnings).isPresent();
    }

    /** Like {@link #canResume}, for the copy of a switched table. */
    boolean canResumeCopy(TableSwitch switched, List<Gap> gaps, Consumer<String> warnings) throws IOException {
        return resumable(Scope.of(switched.table()), gaps, warnings)
                .filter(begun -> switched.isAttachedAt(begun.logStart()))
                .isPresent();
    }

    /** The first awaited switch whose generation the log follows, and the cluster still has. */
    Optional<TableSwitch> nextToCopy(BaseBackups bases) {
        return bases.awaited().stream()
                .filter(switched -> switched.attachedIn() != 0)
                .filter(switched -> source.topology().getTablesList().stream()
                        .anyMatch(table -> table.getName().equals(switched.table())
                                && table.getCreatedEpoch() == switched.epoch()))
                .findFirst();
    }

    private Optional<StartedRun> resumable(Scope ofBackup, List<Gap> gaps, Consumer<String> warnings)
            throws IOException {
        Optional<StartedRun> interrupted;
        try {
            interrupted = repository.resumable(repository.catalog());
        } catch (BackupException.Corrupt corrupt) {
            warnings.accept(corrupt.getMessage() + "; the interrupted backup is not resumed");
            return Optional.empty();
        }
        if (interrupted.isEmpty()) {
            return interrupted;
        }
        var topology = source.topology();
        return interrupted.filter(begun -> begun.scope().equals(ofBackup)
                && begun.clusterId().equals(topology.getClusterId())
                && begun.logStart().isPresent()
                && gaps.stream().allMatch(gap -> gap.precedes(begun.logStart(), begun.startedMillis()))
                && begun.tables().stream()
                        .allMatch(wanted -> topology.getTablesList().stream()
                                .anyMatch(table -> table.getName().equals(wanted.name())
                                                && table.getCreatedEpoch() == wanted.epoch()
                                        || PartitionBackup.succeeds(table, wanted.name(), wanted.epoch()))));
    }
}
