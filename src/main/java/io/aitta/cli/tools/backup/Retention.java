package io.aitta.cli.tools.backup;

import io.aitta.cli.tools.backup.BackupRepository.Catalog;
import java.io.IOException;
import java.util.Collection;
import java.util.List;
import java.util.NavigableSet;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.TreeSet;

/**
 * Deletes old backups, and what failed runs have left. Every backup that remains can be restored, even if this is killed
 * midway. It is safe beside a new backup, whose bases are in the newest ones, which are never deleted.
 */
public final class Retention {
    private Retention() {}

    /**
     * @param made the backup that has just been completed
     * @param keep how many of the newest backups with its scope remain, besides their bases; empty to keep all
     * @return the numbers of the backups that were deleted, in ascending order
     */
    public static List<Integer> apply(BackupRepository repository, Manifest made, OptionalInt keep) throws IOException {
        return apply(repository, repository.catalog(), made, keep);
    }

    /**
     * As {@link #apply}, but keeps the backups from a given one on.
     *
     * @param newest the newest backup with its scope in the catalog
     * @param oldestKept the number of a backup with the same scope; empty to keep all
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
        // The newest first, so that no manifest outlasts its base.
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

    /** Backups with another scope stay, because they may be the only ones of a table, or of the users. */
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

    /** Returns these backups, and all that they need. One whose manifest is unreadable may need any older one. */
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
