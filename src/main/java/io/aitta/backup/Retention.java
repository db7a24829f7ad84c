package io.aitta.backup;

import io.aitta.backup.BackupRepository.Catalog;
import java.io.IOException;
import java.util.Collection;
import java.util.List;
import java.util.NavigableSet;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.TreeSet;

/**
 * Deletes old backups, and what failed runs have left. Every backup that remains can be restored, even if the process
 * is killed midway. It is safe to run while a new backup is being made: that backup is based on the newest backups,
 * which are never deleted.
 */
public final class Retention {
    private Retention() {}

    /**
     * @param made the backup that has just been completed
     * @param keep how many of the newest backups with the same scope as {@code made} to keep, in addition to the
     *     backups on which they are based; empty to keep all
     * @return the numbers of the backups that were deleted, in ascending order
     */
    public static List<Integer> apply(BackupRepository repository, Manifest made, OptionalInt keep) throws IOException {
        return apply(repository, repository.catalog(), made, keep);
    }

    /**
     * Like {@link #apply}, but keeps the backup {@code oldestKept} and all later ones, instead of a fixed number.
     *
     * @param newest the newest backup in the catalog that has the scope to which the retention applies
     * @param oldestKept the number of the oldest backup with that scope to keep; empty to keep all
     */
    static void deleteBefore(
            BackupRepository repository, Catalog catalog, Manifest newest, Optional<Integer> oldestKept)
            throws IOException {
        var keep = oldestKept.stream()
                .mapToInt(oldest -> (int) catalog.manifests().stream()
                        .filter(manifest -> manifest.scope().equals(newest.scope()) && manifest.number() >= oldest)
                        .count())
                .findAny();
        apply(repository, catalog, newest, keep);
    }

    private static List<Integer> apply(BackupRepository repository, Catalog catalog, Manifest made, OptionalInt keep)
            throws IOException {
        var expired = keep.isEmpty() ? new TreeSet<Integer>() : expired(catalog, made.scope(), keep.getAsInt());
        // Delete the newest first, so that no manifest outlasts the backup on which it is based.
        for (int number : expired.descendingSet()) {
            repository.deleteManifest(number);
        }
        for (String directory : catalog.directories()) {
            int number = BackupRepository.numberOf(directory);
            // A higher number may belong to a run in progress.
            if (expired.contains(number) || number <= made.number() && !isInUse(catalog, directory)) {
                repository.storage().deleteDirectory(directory);
            }
        }
        return List.copyOf(expired);
    }

    private static boolean isInUse(Catalog catalog, String directory) {
        return catalog.unreadable().containsKey(BackupRepository.numberOf(directory))
                || catalog.manifests().stream()
                        .anyMatch(manifest -> manifest.directory().equals(directory));
    }

    /**
     * The numbers of the backups to delete. Backups with another scope are kept, because they may be the only backups
     * of a table, or of the users.
     */
    private static NavigableSet<Integer> expired(Catalog catalog, Manifest.Scope scope, int keep) {
        var alike = catalog.manifests().stream()
                .filter(manifest -> manifest.scope().equals(scope))
                .map(Manifest::number)
                .toList();
        var expired = new TreeSet<Integer>();
        if (alike.size() >= keep) {
            expired.addAll(alike);
            expired.addAll(catalog.unreadable().keySet());
            expired.tailSet(alike.get(alike.size() - keep)).clear();
        }
        var kept = new TreeSet<>(catalog.unreadable().keySet());
        catalog.manifests().forEach(manifest -> kept.add(manifest.number()));
        kept.removeAll(expired);
        expired.removeAll(withBases(catalog, kept));
        return expired;
    }

    /**
     * Returns the numbers of these backups, and of all backups on which they are based. A backup whose manifest is
     * unreadable is assumed to need all older backups.
     */
    static NavigableSet<Integer> withBases(Catalog catalog, Collection<Integer> numbers) {
        var needed = new TreeSet<>(numbers);
        for (Integer number = needed.floor(Integer.MAX_VALUE); number != null; number = needed.lower(number)) {
            if (catalog.unreadable().containsKey(number)) {
                int unreadable = number;
                catalog.manifests().stream()
                        .map(Manifest::number)
                        .filter(older -> older < unreadable)
                        .forEach(needed::add);
                needed.addAll(catalog.unreadable().headMap(number).keySet());
            } else {
                catalog.manifest(number).ifPresent(manifest -> needed.addAll(manifest.bases()));
            }
        }
        return needed;
    }
}
