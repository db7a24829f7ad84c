package io.aitta.tools.backup;

import io.aitta.tools.backup.BackupRepository.Catalog;
import java.io.IOException;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.NavigableSet;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/**
 * Deletes old backups with their part of the log, and what failed runs have left. Every backup that remains can be restored, even if the process
 * is killed midway. It is safe to run while a new backup is being made: that backup is based on the newest backups,
 * which are never deleted. Neither are the backups on which another command has {@link Claims}.
 */
public final class Retention {
    private Retention() {}

    /** Keeps every retention from deleting a backup that was made without {@code --keep}. */
    public static void keepForever(BackupRepository repository, Backup made) throws IOException {
        new Claims(repository.storage()).claimManual(made.number());
    }

    /**
     * Whether a backup for {@link #keepForever} must be a full one. An incremental one would keep another command's retention
     * from ever shortening the log.
     */
    public static boolean isShared(BackupRepository repository) throws IOException {
        return new Claims(repository.storage()).hasRetention();
    }

    /**
     * @param made the backup that has just been completed
     * @param keep how many of the newest backups with the same scope as {@code made} to keep, in addition to the
     *     backups on which they are based; empty to keep all
     * @param warnings is told if the {@link Claims} of another command keep backups
     * @return the numbers of the backups that were deleted, in ascending order
     */
    public static List<Integer> apply(
            BackupRepository repository, Backup made, OptionalInt keep, Consumer<String> warnings) throws IOException {
        var catalog = repository.catalog();
        if (keep.isEmpty()) {
            return deleteBefore(repository, catalog, made, Optional.empty(), Optional.empty(), warnings);
        }
        int count = keep.getAsInt();
        var claims = new Claims(repository.storage());
        var alike = numbersOf(catalog, made.scope());
        claims.claim(count, made.number());
        releaseOldClaims(claims, count, catalog, alike);
        var oldestKept = oldestOfNewest(alike, count);
        if (claims.areAllClaimed(made.scope())) {
            warnings.accept(
                    "--keep deletes nothing, because this location has the history of a continuous backup, which only"
                            + " its --retention shortens. If that backup has ended for good, delete '"
                            + repository.storage().locate(Claims.ofContinuous(made.scope())) + "'");
            oldestKept = Optional.empty();
        }
        return deleteBefore(repository, catalog, made, oldestKept, Optional.of(count), warnings);
    }

    /** Empty if there are fewer numbers. */
    private static Optional<Integer> oldestOfNewest(List<Integer> ascending, int count) {
        return count <= ascending.size() ? Optional.of(ascending.get(ascending.size() - count)) : Optional.empty();
    }

    /** Schedules with the same {@code --keep} share a directory, so the claims on backups with another scope stay. */
    private static void releaseOldClaims(Claims claims, int keep, Catalog catalog, List<Integer> alike)
            throws IOException {
        var claimed = claims.numbersOf(keep);
        int oldest = oldestOfNewest(alike.stream().filter(claimed::contains).toList(), keep)
                .orElse(0);
        catalog.backups().stream()
                .map(Backup::number)
                .filter(number -> !alike.contains(number))
                .forEach(claimed::remove);
        for (int number : claimed.headSet(oldest)) {
            claims.release(keep, number);
        }
    }

    /**
     * Like {@link #apply}, but keeps the backup {@code oldestKept} and all later ones, instead of a fixed number.
     *
     * @param newest the newest backup in the catalog that has the scope to which the retention applies
     * @param oldestKept the number of the oldest backup with that scope to keep; empty to keep all
     * @param ownKeep the {@code --keep} of this command; empty if it has none
     */
    static List<Integer> deleteBefore(
            BackupRepository repository,
            Catalog catalog,
            Backup newest,
            Optional<Integer> oldestKept,
            Optional<Integer> ownKeep,
            Consumer<String> warnings)
            throws IOException {
        NavigableSet<Integer> expired = new TreeSet<>();
        var manual = new Claims(repository.storage()).manual();
        if (oldestKept.isPresent()) {
            var claims = new Claims(repository.storage()).bySchedule();
            var unwanted = expired(catalog, newest.scope(), oldestKept.get(), Set.of());
            claims.forEach((keep, numbers) -> {
                if (!ownKeep.equals(Optional.of(keep)) && !Collections.disjoint(numbers, unwanted)) {
                    warnings.accept(
                            "older backups are kept for the schedule with --keep " + keep + ", and so is the log since"
                                    + " then. If that schedule has ended or has another --keep now, delete '"
                                    + repository.storage().locate(Claims.ofSchedule(keep)) + "' with all its files");
                }
            });
            var claimed = claims.values().stream().flatMap(Set::stream).collect(Collectors.toCollection(TreeSet::new));
            // A full backup can be restored alone, so it keeps neither the log nor the increments that follow it.
            var needLog = new TreeSet<>(manual);
            catalog.manifests().stream()
                    .filter(Manifest::holdsAllData)
                    .map(Manifest::number)
                    .forEach(needLog::remove);
            if (!Collections.disjoint(needLog, unwanted)) {
                warnings.accept(
                        "older incremental backups are kept because they were made without --keep, and so is the"
                                + " log since then. To release them, delete the files with their numbers in '"
                                + repository.storage().locate(Claims.MANUAL) + "'");
            }
            claimed.addAll(needLog);
            expired.addAll(expired(catalog, newest.scope(), oldestKept.get(), claimed));
        }
        var oldestFull = catalog.fullBackups(newest.scope()).stream()
                .filter(backup -> !expired.contains(backup.number()))
                .findFirst();
        expired.removeAll(manual);
        if (oldestKept.isPresent() && oldestFull.isPresent()) {
            catalog.tableCopies().stream()
                    .filter(copy -> copy.copyFor().equals(Optional.of(newest.scope()))
                            && copy.number() < oldestFull.get().number())
                    .forEach(copy -> expired.add(copy.number()));
        }
        // Delete the newest first, so that no backup outlasts the backup on which it is based.
        for (int number : expired.descendingSet()) {
            repository.deleteManifest(number);
        }
        for (String directory : catalog.directories()) {
            int number = BackupRepository.numberOf(directory);
            // A higher number may belong to a run in progress.
            if (expired.contains(number) || number <= newest.number() && !isInUse(catalog, directory)) {
                repository.storage().deleteDirectory(directory);
            }
        }

        if (oldestKept.isPresent() && oldestFull.isPresent()) {
            deleteLogBefore(repository.log(), oldestFull.get());
        }
        return List.copyOf(expired);
    }

    private static void deleteLogBefore(BackupLog log, Manifest backup) throws IOException {
        var head = log.head(log.list()).orElse(null);
        if (head != null && head.checkpoint().scope().equals(backup.scope())) {
            log.deleteBefore(head.listing(), head.startOf(backup));
        }
    }

    private static List<Integer> numbersOf(Catalog catalog, Manifest.Scope scope) {
        return catalog.withoutTableCopies().backups().stream()
                .filter(backup -> backup.scope().equals(scope))
                .map(Backup::number)
                .toList();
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
    private static NavigableSet<Integer> expired(
            Catalog catalog, Manifest.Scope scope, int oldestKept, Set<Integer> claimed) {
        var expired = new TreeSet<>(numbersOf(catalog, scope));
        catalog.unreadable().forEach((number, problem) -> {
            if (!(problem instanceof BackupException.Unauthentic)) {
                expired.add(number);
            }
        });
        expired.tailSet(oldestKept).clear();
        expired.removeAll(claimed);
        var kept = new TreeSet<>(catalog.unreadable().keySet());
        catalog.backups().forEach(backup -> kept.add(backup.number()));
        kept.removeAll(expired);
        var needed = withBases(catalog, kept);
        expired.removeAll(needed);
        // The log is kept from the base on, so deleting these increments would free nothing.
        catalog.increments().stream()
                .filter(increment -> needed.contains(increment.base()))
                .forEach(increment -> expired.remove(increment.number()));
        return expired;
    }

    /**
     * Returns the numbers of these backups, and of all backups on which they are based. A backup whose manifest is
     * unreadable is assumed to need all older backups.
     */
    private static NavigableSet<Integer> withBases(Catalog catalog, Collection<Integer> numbers) {
        var needed = new TreeSet<>(numbers);
        for (Integer number = needed.floor(Integer.MAX_VALUE); number != null; number = needed.lower(number)) {
            if (catalog.unreadable().containsKey(number)) {
                int unreadable = number;
                catalog.backups().stream()
                        .map(Backup::number)
                        .filter(older -> older < unreadable)
                        .forEach(needed::add);
                needed.addAll(catalog.unreadable().headMap(number).keySet());
            } else {
                catalog.backup(number).ifPresent(backup -> needed.addAll(backup.bases()));
            }
        }
        return needed;
    }
}
