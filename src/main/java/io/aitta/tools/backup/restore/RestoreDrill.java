package io.aitta.tools.backup.restore;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.Lists;
import io.aitta.tools.backup.BackupException;
import io.aitta.tools.backup.BackupFile;
import io.aitta.tools.backup.BackupLog.Head;
import io.aitta.tools.backup.BackupRepository;
import io.aitta.tools.backup.LogBatch.Header;
import io.aitta.tools.backup.Manifest;
import io.aitta.tools.backup.Manifest.PartitionFile;
import io.aitta.tools.backup.Manifest.TableBackup;
import io.aitta.tools.backup.RestorableRanges;
import io.aitta.tools.backup.RowDigest;
import io.aitta.tools.backup.restore.ChangeReplay.Part;
import io.aitta.tools.backup.restore.PartitionDigests.Sum;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.LongConsumer;

/**
 * Proves without a cluster that a backup restores what the cluster had. The newest full backup has the
 * {@link RowDigest} of each partition, and two replays must reproduce it: one of that backup itself, and one of the
 * previous backup with the log, up to the log index at which the partition was read. The digest comes from the store
 * and the log from the binlog, so a fault on either path shows. For one use by one thread.
 */
public final class RestoreDrill {
    private static final String ADVICE = "'aitta backup create' with --full adds a full backup to compare with";

    /**
     * @param base the number of the backup that was rolled forward; 0 if there is none
     * @param full the number of the full backup that it was compared with
     * @param partitions how many partitions were rolled forward and compared
     * @param keys the number of keys in those partitions
     * @param problems a sentence for each partition that differs, or for the file that has stopped the drill
     * @param skipped a sentence for everything that could not be compared
     */
    public record Report(int base, int full, int partitions, long keys, List<String> problems, List<String> skipped) {}

    private record Id(String table, int partition) {}

    private final BackupRepository repository;
    private final Path temporary;
    private final LongConsumer progress;
    private final PartitionDigests digests;
    private final Map<Id, Sum> expected = new HashMap<>();
    private final List<String> problems = new ArrayList<>();
    private final List<String> skipped = new ArrayList<>();
    private int partitions;
    private long keys;

    /**
     * @param temporary the directory for the staged log and the temporary database
     * @param progress receives the number of bytes after each read of a backup's file
     */
    public RestoreDrill(BackupRepository repository, Path temporary, LongConsumer progress) {
        this.repository = repository;
        this.temporary = temporary;
        this.progress = progress;
        this.digests = new PartitionDigests(repository.storage(), temporary, progress);
    }

    /**
     * Returns empty if the repository has no full backup.
     *
     * @throws BackupException if the temporary directory fails, or no batch of the log can be read
     */
    public Optional<Report> run() throws IOException {
        var catalog = repository.catalog();
        var head = repository.log().head(repository.log().list());
        var backups = head.map(end -> RestorableRanges.basesOf(end, catalog))
                .filter(bases -> !bases.isEmpty())
                .orElse(catalog.manifests());
        var newestFirst = Lists.reverse(backups);
        if (newestFirst.isEmpty()) {
            return Optional.empty();
        }
        Manifest full = newestFirst.get(0);
        var base = newestFirst.stream().skip(1).findFirst().filter(found -> head.isPresent());
        try {
            for (Manifest copy : catalog.tableCopies()) {
                if (copy.number() > full.number()) {
                    replay(copy);
                }
            }
            // The full backup comes last, because its digests are the expected ones.
            replay(repository.joined(full, full.scope(), OptionalLong.empty()));
            if (base.isPresent()) {
                var copies = catalog.tableCopies().stream()
                        .filter(copy -> copy.number() < full.number())
                        .toList();
                rollForward(
                        head.orElseThrow(),
                        repository.joined(base.get(), base.get().scope(), OptionalLong.empty()),
                        copies,
                        full);
            } else {
                skipped.add("no changes are replayed, because no log leads from an earlier full backup to backup "
                        + full.number() + "; " + ADVICE);
            }
        } catch (BackupException.Corrupt corrupt) {
            problems.add("the drill has stopped, because " + corrupt.getMessage());
        } catch (BackupException.Forked fork) {
            skipped.add("no changes are replayed, because " + fork.getMessage() + "; " + ADVICE);
        }
        return Optional.of(new Report(
                base.map(Manifest::number).orElse(0),
                full.number(),
                partitions,
                keys,
                List.copyOf(problems),
                List.copyOf(skipped)));
    }

    private void replay(Manifest full) throws IOException {
        for (TableBackup table : full.tables()) {
            for (PartitionFile file : table.files()) {
                var found = digests.of(new BackupFile(full.directory(), table, file));
                expected.put(new Id(table.name(), file.partition()), found.sum());
                if (!found.isAsRecorded()) {
                    problems.add(describe(table, file) + " is not restored with the digest that backup " + full.number()
                            + " has recorded. Do not rely on that backup; " + ADVICE);
                }
            }
        }
    }

    private void rollForward(Head head, Manifest base, List<Manifest> copies, Manifest full) throws IOException {
        var end = new LogEnd.AtBatch(head.listing().last());
        try (var staged = new StagedLog(base, copies, base.scope(), end, temporary)) {
            staged.read(
                    repository.log(),
                    head,
                    (done, total) -> progress.accept(0),
                    header -> isEnough(staged, full, header));
            for (TableBackup table : full.tables()) {
                var logged = staged.table(table).filter(found -> found.reaches(table));
                if (logged.isPresent()) {
                    compare(logged.get().parts(), logged.get().base(), full, table);
                } else {
                    skipped.add("table '" + table.name() + "' is not compared, because "
                            + whyNotReached(head, base, full, table));
                }
            }
        }
    }

    private static String whyNotReached(Head head, Manifest base, Manifest full, TableBackup table) {
        // The batch that follows the backup's end may have been read before that end.
        boolean isTooEarly = head.newest().behind().containsKey(table.name())
                || full.log()
                        .filter(span -> head.listing().last() <= span.end().batch() + 1)
                        .isPresent();
        boolean isSwitched = head.checkpoint().switches().stream()
                .anyMatch(switched -> switched.table().equals(table.name()) && !switched.precedes(base));
        if (isSwitched && !isTooEarly) {
            return "it was merged, restored or imported since backup " + base.number() + "; " + ADVICE;
        }
        return isTooEarly
                ? "the log has not caught up yet with backup " + full.number()
                        + "; wait for the continuous backup, or for the next 'aitta backup create' without --full"
                : "the log has a gap between backup " + base.number() + " and backup " + full.number() + "; " + ADVICE;
    }

    private static boolean isEnough(StagedLog staged, Manifest full, Header header) {
        boolean hasCaughtUp = header.behind().isEmpty()
                && full.log()
                        .filter(span -> header.sequence() > span.end().batch() + 1)
                        .isPresent();
        return hasCaughtUp
                || full.tables().stream()
                        .allMatch(table -> staged.table(table)
                                .filter(logged -> logged.reaches(table))
                                .isPresent());
    }

    private void compare(List<Part> parts, Manifest base, Manifest full, TableBackup table) throws IOException {
        for (PartitionFile file : table.files()) {
            Sum wanted = requireNonNull(expected.get(new Id(table.name(), file.partition())));
            Sum replayed = digests.of(parts.stream()
                    .flatMap(part -> part.slots().intersection(file.slots()).stream()
                            .map(slots -> new Part(slots, part.full(), part.logged(), file.index())))
                    .toList());
            partitions++;
            keys += wanted.keys();
            if (replayed.digest() != wanted.digest()) {
                problems.add(describe(table, file) + " differs: backup " + full.number() + " has " + wanted.keys()
                        + " keys, and backup " + base.number() + " with the log gives " + replayed.keys()
                        + ", with another digest. Do not rely on the times between these backups; 'aitta restore' with"
                        + " --until " + full.number() + " restores the later one");
            }
        }
    }

    private static String describe(TableBackup table, PartitionFile file) {
        return "partition " + file.partition() + " of table '" + table.name() + "'";
    }
}
