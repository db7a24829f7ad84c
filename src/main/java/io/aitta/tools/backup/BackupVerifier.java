package io.aitta.tools.backup;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.ArrayListMultimap;
import com.google.common.collect.ListMultimap;
import io.aitta.tools.backup.BackupRepository.Catalog;
import io.aitta.tools.backup.Manifest.TableBackup;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/**
 * Verifies the checksums of all full backups, that the log is one {@link LogChain} that continues the newest of them,
 * and that it has each incremental backup. Not thread-safe.
 */
public final class BackupVerifier {
    /**
     * The result of the check.
     *
     * @param problems one sentence for each problem; empty if nothing is corrupt or missing
     * @param interrupted whether there is an unfinished backup
     * @param unusedKeys the ids of the old keys that no backup needs any more; empty if there is a problem
     */
    public record Report(
            int backups, int files, long bytes, List<String> problems, boolean interrupted, List<String> unusedKeys) {}

    /** The progress: the files that are complete, the bytes that were read, and the size of all files. */
    public record State(int files, long bytes, long totalBytes) {}

    private record Fork(String table, long epoch, String problem) {}

    private final BackupRepository repository;
    private final Consumer<State> listener;
    private final List<String> problems = new ArrayList<>();

    /** The newest full backup with the log's scope. */
    private Optional<Manifest> base = Optional.empty();

    /** By table, the comparisons of the log with that backup that are in progress. */
    private final Map<String, ForkCheck> forkChecks = new HashMap<>();

    /** The failed comparisons, of the tables that the log still has. */
    private final List<Fork> forks = new ArrayList<>();

    /** The table copies, by the batch after which each began. */
    private final ListMultimap<Long, Manifest> copiesByStart = ArrayListMultimap.create();

    private int files;
    private long bytes;
    private long bytesRead;
    private long totalBytes;

    /** @param listener receives the progress after each read */
    public BackupVerifier(BackupRepository repository, Consumer<State> listener) {
        this.repository = repository;
        this.listener = listener;
    }

    /**
     * Reads and checks all files. Corrupt and missing files are in the report.
     *
     * @throws IOException if the storage cannot be read
     */
    public Report run() throws IOException {
        // A retention deletes a backup before its log. So in this order, a concurrent one does not look like a loss.
        long firstBatch = repository.log().list().first();
        var catalog = repository.catalog();
        var manifests = catalog.manifests();
        catalog.unreadable().values().forEach(corrupt -> problems.add(corrupt.getMessage()));
        totalBytes = manifests.stream().mapToLong(Manifest::bytes).sum();
        for (Manifest manifest : manifests) {
            try {
                ClusterData.of(repository, manifest);
            } catch (BackupException.Corrupt corrupt) {
                problems.add(corrupt.getMessage());
            }
            for (TableBackup table : manifest.tables()) {
                verify(manifest, table);
            }
        }
        verifyBases(catalog);
        verifyLog(catalog);
        verifyEndsOfLog(catalog, firstBatch);
        return new Report(
                catalog.backups().size(),
                files,
                bytes,
                List.copyOf(problems),
                !catalog.unfinished().isEmpty(),
                problems.isEmpty() ? repository.unusedKeys() : List.of());
    }

    private void verifyBases(Catalog catalog) {
        var numbers = catalog.manifests().stream().map(Manifest::number).collect(Collectors.toSet());
        for (Backup backup : catalog.backups()) {
            backup.bases().stream()
                    .filter(needed -> !numbers.contains(needed))
                    .forEach(needed -> problems.add("backup " + backup.number() + " needs the data of backup " + needed
                            + ", which is missing"));
        }
    }

    /** Verifies the log. Its size is not known in advance, so the reported total grows as the log is read. */
    private void verifyLog(Catalog catalog) throws IOException {
        catalog.tableCopies()
                .forEach(copy -> copy.log()
                        .ifPresent(span -> copiesByStart.put(span.start().batch(), copy)));
        var unseen = new ArrayList<>(catalog.increments());
        readLog(
                catalog,
                batch -> unseen.removeIf(
                        backup -> backup.batch() == batch.header().sequence() && backup.batchId() == batch.id()));
        forks.forEach(fork -> problems.add(fork.problem()));
        unseen.forEach(backup -> problems.add("backup " + backup.number() + " cannot be restored, because the log has"
                + " lost batch " + backup.batch()));
    }

    private void readLog(Catalog catalog, Consumer<LogBatch> receiver) throws IOException {
        var log = repository.log();
        var listing = log.list();
        files += listing.tail().size() + listing.merged().size();
        try (var reader = log.read(listing, listing.first())) {
            while (true) {
                try {
                    var batch = reader.next();
                    if (batch == null) {
                        return;
                    }
                    receiver.accept(batch);
                    checkHistory(catalog, batch, reader.chain());
                    bytes += batch.bytes();
                    bytesRead += batch.bytes();
                    totalBytes += batch.bytes();
                    listener.accept(new State(files, bytesRead, totalBytes));
                } catch (BackupException.Corrupt corrupt) {
                    problems.add(corrupt.getMessage());
                    forkChecks.clear();
                }
            }
        }
    }

    /** Checks that the log is of the same history as the newest full backup, from which a restore starts. */
    private void checkHistory(Catalog catalog, LogBatch batch, LogChain chain) throws IOException {
        batch.header()
                .checkpoint()
                .ifPresent(checkpoint ->
                        base = catalog.fullBackups(checkpoint.scope()).stream().reduce((older, newer) -> newer));
        // After a gap, the table is attached again, and its log indexes cannot be compared with earlier ones.
        forkChecks
                .keySet()
                .removeIf(name -> !chain.tables().containsKey(name)
                        || requireNonNull(chain.tables().get(name)).attachedIn()
                                == batch.header().sequence());
        if (!forkChecks.isEmpty()) {
            batch.forEach(
                    Manifest.Scope.CLUSTER,
                    (stream, changes) -> Optional.ofNullable(forkChecks.get(stream.table()))
                            .ifPresent(check -> check.see(stream, changes)));
            forkChecks
                    .entrySet()
                    .removeIf(check -> advance(
                            check.getValue(),
                            batch,
                            requireNonNull(chain.tables().get(check.getKey()))));
        }
        batch.header()
                .tables()
                .ifPresent(tables -> forks.removeIf(fork -> tables.stream()
                        .noneMatch(table -> table.name().equals(fork.table())
                                && table.definition().epoch() == fork.epoch())));
        if (base.flatMap(Manifest::log)
                .filter(span -> span.start().batch() == batch.header().sequence())
                .isPresent()) {
            chain.tables().forEach((name, logged) -> forkChecks.put(name, new ForkCheck(base.orElseThrow(), logged)));
        }
        for (Manifest copy : copiesByStart.get(batch.header().sequence())) {
            var logged = chain.tables().get(copy.scope().table().orElseThrow());
            if (logged != null && base.isPresent() && base.get().number() < copy.number()) {
                forkChecks.put(logged.name(), new ForkCheck(copy, logged));
            }
        }
    }

    /** Returns whether the check has ended. */
    private boolean advance(ForkCheck check, LogBatch batch, LogBatch.LoggedTable table) {
        try {
            check.advance(batch.header(), table);
            return check.isDone();
        } catch (BackupException.Forked fork) {
            forks.add(new Fork(
                    table.name(),
                    table.definition().epoch(),
                    fork.getMessage() + ". The next 'aitta backup create' replaces it with a full backup"));
            return true;
        }
    }

    /** Verifies that nothing is missing at either end of the log, and that its newest changes can be restored. */
    private void verifyEndsOfLog(Catalog catalog, long firstBatch) throws IOException {
        var log = repository.log();
        var listing = log.list();
        var claims = new Claims(repository.storage());
        Set<Integer> standAlone = claims.hasRetention() ? claims.manual() : Set.of();
        for (Manifest backup : catalog.manifests()) {
            // The retention keeps the log only for the backups of the log's scope, and not for an older manual one.
            boolean needsLog = base.isPresent()
                    && base.get().scope().equals(backup.scope())
                    && (base.get().number() == backup.number() || !standAlone.contains(backup.number()));
            var span = backup.log().orElse(null);
            if (span == null) {
                continue;
            }
            if (span.end().batch() > listing.last() || needsLog && span.start().group() < firstBatch) {
                problems.add("the log has lost batches from " + span.start().group() + " on, which backup "
                        + backup.number() + " has seen");
            }
        }
        // The loss of a batch that a backup names has been reported already.
        if (listing.hasLostItsEnd() && catalog.lastNamedBatch() <= listing.last()) {
            problems.add("the log has lost its batches after " + listing.last()
                    + ". The next 'aitta backup create' continues it with a full backup");
        }
        if (problems.isEmpty() && base.isPresent()) {
            log.head(listing)
                    .ifPresent(head -> verifyNewestState(RestorableRanges.of(head, catalog, Manifest.Scope.CLUSTER)));
        }
    }

    private void verifyNewestState(RestorableRanges restorable) {
        if (restorable.awaitsFullBackup()) {
            problems.add("the log has a gap after the newest backup, so its newest changes"
                    + " cannot be restored. The next 'aitta backup create' closes the gap");
        }
        restorable
                .awaitedCopies()
                .forEach(table -> problems.add("table '" + table
                        + "' was merged, restored or imported, so its newest state cannot be restored until"
                        + " the continuous backup or the next 'aitta backup create' has copied it"));
    }

    private void verify(Manifest manifest, TableBackup table) throws IOException {
        if (!table.hasAllSlots()) {
            problems.add("backup " + manifest.number() + " lacks some partitions of table '" + table.name() + "'");
            return;
        }
        for (var file : table.files()) {
            var stored = new BackupFile(manifest.directory(), table, file);
            try {
                ChunkReader.verify(repository.storage(), stored, count -> {
                    bytesRead += count;
                    listener.accept(new State(files, bytesRead, totalBytes));
                });
            } catch (BackupException.Corrupt corrupt) {
                problems.add(corrupt.getMessage());
            }
            files++;
            bytes += file.bytes();
        }
    }
}
