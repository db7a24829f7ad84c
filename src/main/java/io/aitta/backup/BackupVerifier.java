package io.aitta.backup;

import io.aitta.backup.BackupChain.Link;
import io.aitta.backup.BackupRepository.Catalog;
import io.aitta.backup.Manifest.TableBackup;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;

/**
 * Verifies the checksums of all backups, that their base backups exist, and that the log of a continuous backup is
 * one {@link LogChain} that continues the newest backup. Not thread-safe.
 */
public final class BackupVerifier {
    /**
     * The result of the check.
     *
     * @param problems one sentence for each problem; empty if nothing is corrupt or missing
     * @param interrupted whether there is an unfinished backup
     */
    public record Report(int backups, int files, long bytes, List<String> problems, boolean interrupted) {}

    /** The progress: the files that are complete, the bytes that were read, and the size of all files. */
    public record State(int files, long bytes, long totalBytes) {}

    private final BackupRepository repository;
    private final Consumer<State> listener;
    private final List<String> problems = new ArrayList<>();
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
        var catalog = repository.catalog();
        var manifests = catalog.manifests();
        catalog.unreadable().values().forEach(corrupt -> problems.add(corrupt.getMessage()));
        totalBytes = manifests.stream().mapToLong(Manifest::bytes).sum();
        var chain = new BackupChain(manifests);
        for (Manifest manifest : manifests) {
            try {
                ClusterData.of(repository, manifest);
            } catch (BackupException.Corrupt corrupt) {
                problems.add(corrupt.getMessage());
            }
            for (TableBackup table : manifest.tables()) {
                verify(chain, manifest, table);
            }
        }
        verifyLog();
        verifyEndOfLog(catalog);
        return new Report(
                manifests.size(),
                files,
                bytes,
                List.copyOf(problems),
                !catalog.unfinished().isEmpty());
    }

    /**
     * Verifies the log of a continuous backup. Its size is not known in advance, so the reported total grows as the log
     * is read.
     */
    private void verifyLog() throws IOException {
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
                    bytes += batch.bytes();
                    bytesRead += batch.bytes();
                    totalBytes += batch.bytes();
                    listener.accept(new State(files, bytesRead, totalBytes));
                } catch (BackupException.Corrupt corrupt) {
                    problems.add(corrupt.getMessage());
                }
            }
        }
    }

    /** Verifies that nothing is missing at either end of the log, and that its newest changes can be restored. */
    private void verifyEndOfLog(Catalog catalog) throws IOException {
        var log = repository.log();
        var listing = log.list();
        var newest = catalog.manifests().stream().reduce((older, newer) -> newer);
        var span = newest.flatMap(Manifest::log);
        if (span.isPresent()
                && (span.get().end().batch() > listing.last()
                        || span.get().start().group() < listing.first())) {
            problems.add("the log has lost batches from " + span.get().start().group() + " on, which backup "
                    + newest.get().number() + " has seen");
        } else if (problems.isEmpty() && newest.isPresent()) {
            log.head(listing)
                    .filter(head -> RestorableRanges.of(head, catalog, Manifest.Scope.CLUSTER)
                            .awaitsFullBackup())
                    .ifPresent(head -> problems.add("the log has a gap after the newest backup, so its newest changes"
                            + " cannot be restored. 'aitta backup create' with --follow or --full closes the gap"));
        }
    }

    private void verify(BackupChain chain, Manifest manifest, TableBackup table) throws IOException {
        if (!table.hasAllSlots()) {
            problems.add("backup " + manifest.number() + " lacks some partitions of table '" + table.name() + "'");
            return;
        }
        for (var file : table.files()) {
            var link = new Link(manifest.directory(), table, file);
            try {
                ChunkReader.verify(repository.storage(), link, count -> {
                    bytesRead += count;
                    listener.accept(new State(files, bytesRead, totalBytes));
                });
            } catch (BackupException.Corrupt corrupt) {
                problems.add(corrupt.getMessage());
            }
            try {
                chain.of(link);
            } catch (BackupException.Corrupt missing) {
                problems.add(missing.getMessage());
            }
            files++;
            bytes += file.bytes();
        }
    }
}
