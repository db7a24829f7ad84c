package io.aitta.backup;

import io.aitta.backup.BackupException.Corrupt;
import io.aitta.backup.Manifest.PartitionFile;
import io.aitta.backup.Manifest.Segment;
import io.aitta.backup.Manifest.TableBackup;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.IntPredicate;
import java.util.stream.Stream;

/**
 * Finds the files needed to restore a partition: a full backup, followed by incremental ones. For a partition that was
 * created by a split, the first files may be those of its ancestors.
 *
 * @param manifests the manifests of all backups in a repository, by ascending backup number
 */
public record BackupChain(List<Manifest> manifests) {
    /** One link of a chain: a partition's file, with the table and the directory of the backup that it belongs to. */
    public record Link(String directory, TableBackup table, PartitionFile file) {
        int number() {
            return BackupRepository.numberOf(directory);
        }

        /** The name of one of the file's segments in the repository. */
        public String name(Segment segment) {
            return Manifest.fileName(directory, table.name(), table.epoch(), file.partition(), segment.number());
        }
    }

    public BackupChain {
        manifests = List.copyOf(manifests);
    }

    /**
     * Returns a file and those that it builds on, in the order in which they must be applied. The first one is a full
     * backup.
     *
     * @throws Corrupt if a file is missing
     */
    public List<Link> of(Link last) {
        var links = new ArrayList<>(List.of(last));
        var link = last;
        while (!link.file().holdsAllData()) {
            link = before(link);
            links.add(link);
        }
        Collections.reverse(links);
        return links;
    }

    /** Returns the base file of an incremental link. */
    private Link before(Link link) {
        var file = link.file();
        return files(link.table().name(), link.table().epoch(), number -> number == file.base())
                .filter(before -> before.file() != file
                        && before.file().indexOf(file.partition()).equals(OptionalLong.of(file.afterIndex())))
                .findFirst()
                .orElseThrow(() -> new Corrupt(name(link) + " of backup " + link.number() + " needs the data of backup "
                        + link.file().base() + ", which is missing or was replaced"));
    }

    /**
     * Returns the chain of files from which the state of a partition at a given time can be restored. The files may
     * also contain later changes, which the caller must skip.
     *
     * @throws BackupException if the backups do not have this state
     */
    public List<Link> until(Manifest manifest, TableBackup table, PartitionFile file, long untilMillis) {
        var links = of(new Link(manifest.directory(), table, file));
        while (links.get(0).file().timestampMillis() > untilMillis) {
            // The chain's full backup was made after the wanted time, so the chain of an older backup is needed.
            Link tooNew = links.get(0);
            Link older = files(table.name(), table.epoch(), number -> number < tooNew.number())
                    .filter(link -> link.file().slots().contains(file.slots()))
                    .reduce((one, newer) -> newer)
                    .orElseThrow(() -> new BackupException(name(tooNew) + ": the oldest backup is of "
                            + Instant.ofEpochMilli(tooNew.file().timestampMillis()) + ", which is after "
                            + Instant.ofEpochMilli(untilMillis)));
            boolean gap = older.file().timestampMillis() <= untilMillis
                    && older.file().index() < tooNew.file().index();
            if (gap) {
                throw new BackupException(name(tooNew) + ": the changes between backup " + older.number() + " (of "
                        + Instant.ofEpochMilli(older.file().timestampMillis()) + ") and backup " + tooNew.number()
                        + " (of "
                        + Instant.ofEpochMilli(tooNew.file().timestampMillis())
                        + ") were not kept one by one; restore one of the two");
            }
            links = of(older);
        }
        return links;
    }

    /**
     * Returns the oldest backup that has all changes up to a given time.
     *
     * @throws BackupException if there is none, or if a wrong clock leaves open which backup it is
     */
    public Manifest until(long untilMillis) {
        for (int i = 1; i < manifests.size(); i++) {
            Manifest earlier = manifests.get(i - 1);
            Manifest later = manifests.get(i);
            // Either time may be the wrong one.
            long doubtfulFrom = Math.min(
                    later.startedMillis(), manifests.get(Math.max(0, i - 2)).startedMillis());
            if (later.startedMillis() < earlier.startedMillis() - ClockPeriod.TOLERANCE_MILLIS
                    && doubtfulFrom < untilMillis
                    && untilMillis <= earlier.startedMillis()) {
                throw new BackupException("the cluster's clock was set back between backup " + earlier.number() + " (of "
                        + Instant.ofEpochMilli(earlier.startedMillis()) + ") and backup " + later.number() + " (of "
                        + Instant.ofEpochMilli(later.startedMillis()) + "), so " + Instant.ofEpochMilli(untilMillis)
                        + " is ambiguous. Give --until " + earlier.number() + ", or --until " + later.number());
            }
        }
        Manifest newest = manifests.get(manifests.size() - 1);
        return manifests.stream()
                .filter(manifest -> manifest.startedMillis() >= untilMillis)
                .findFirst()
                .orElseThrow(() -> new BackupException("the newest backup, " + newest.number()
                        + ", holds what was written before " + Instant.ofEpochMilli(newest.startedMillis()) + "; "
                        + Instant.ofEpochMilli(untilMillis) + " is later"));
    }

    /**
     * Returns the newest file of a partition; empty if no backup has the partition.
     *
     * @param epoch the topology epoch in which the table was created
     */
    Optional<Link> newest(String table, long epoch, int partition) {
        return files(table, epoch, number -> true)
                .filter(link -> link.file().partition() == partition)
                .reduce((one, newer) -> newer);
    }

    /** Returns the files of a table in the backups with certain numbers, the oldest first. */
    private Stream<Link> files(String name, long epoch, IntPredicate numbers) {
        return manifests.stream()
                .filter(manifest -> numbers.test(manifest.number()))
                .flatMap(manifest -> manifest.table(name, epoch).stream().flatMap(table -> table.files().stream()
                        .map(file -> new Link(manifest.directory(), table, file))));
    }

    private static String name(Link link) {
        return "partition " + link.file().partition() + " of table '"
                + link.table().name() + "'";
    }

    /** The backup that a link belongs to. */
    public Manifest backupOf(Link link) {
        return manifests.stream()
                .filter(manifest -> manifest.directory().equals(link.directory()))
                .findFirst()
                .orElseThrow();
    }
}
