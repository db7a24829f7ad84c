package io.aitta.backup;

import io.aitta.backup.BackupLog.Head;
import io.aitta.backup.BackupRepository.Catalog;
import io.aitta.backup.LogBatch.Gap;
import io.aitta.backup.Manifest.Scope;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;

/**
 * The times to which a continuous backup can restore. They follow from the manifests and the end of the log. The files
 * in between are not read; {@link BackupVerifier} checks whether they are intact. Times are Unix milliseconds by the
 * cluster's clock.
 *
 * @param ranges the restorable periods, the oldest first. Between two of them, the log had a gap, or no full backup was
 *     complete yet
 * @param lastBatchMillis when the newest batch was read from the cluster
 * @param behind the tables that the newest batch could not read to their end, each with the time until which the log
 *     has all its writes
 * @param awaitsFullBackup whether the newest changes cannot be restored before another full backup is complete
 */
public record RestorableRanges(
        List<Range> ranges, long lastBatchMillis, Map<String, Long> behind, boolean awaitsFullBackup) {
    /** A period in which every point in time can be restored. Both ends are included. */
    public record Range(long fromMillis, long toMillis) {
        @Override
        public String toString() {
            return Instant.ofEpochMilli(fromMillis) + " to " + Instant.ofEpochMilli(toMillis);
        }
    }

    /**
     * @param wanted what is to be restored. A gap or a lag in another table does not matter
     * @return empty if the repository has no continuous backup that includes the wanted tables
     */
    public static Optional<RestorableRanges> of(BackupRepository repository, Catalog catalog, Scope wanted)
            throws IOException {
        var log = repository.log();
        return log.head(log.list())
                .filter(head ->
                        wanted.table().map(head.checkpoint().scope()::includes).orElse(true))
                .map(head -> of(head, catalog, wanted));
    }

    public static RestorableRanges of(Head head, Catalog catalog, Scope wanted) {
        var backups = basesOf(head, catalog);
        var gaps = head.checkpoint().gaps().stream()
                .filter(gap -> gap.tables().isEmpty() || gap.tables().stream().anyMatch(wanted::includes))
                .sorted(Comparator.comparingLong(Gap::fromMillis))
                .toList();
        long end = head.newest().completeUntil(wanted);
        var ranges = new ArrayList<Range>();
        long start = head.firstMillis();
        for (Gap gap : gaps) {
            within(start, gap.fromMillis(), backups).ifPresent(ranges::add);
            start = Math.max(start, gap.toMillis());
        }
        within(start, end, backups).ifPresent(ranges::add);
        long completeSince = start;
        boolean awaitsFullBackup = backups.stream().allMatch(backup -> backup.startedMillis() < completeSince);
        var behind = new TreeMap<>(head.newest().behind());
        behind.keySet().removeIf(table -> !wanted.includes(table));
        return new RestorableRanges(List.copyOf(ranges), head.newest().readMillis(), behind, awaitsFullBackup);
    }

    /** The backups from which a restore can continue with the log, the oldest first. */
    public static List<Manifest> basesOf(Head head, Catalog catalog) {
        return catalog.manifests().stream()
                .filter(backup -> backup.scope().equals(head.checkpoint().scope()))
                .toList();
    }

    /** The restorable part of a period in which the log is complete. */
    private static Optional<Range> within(long fromMillis, long toMillis, List<Manifest> backups) {
        return backups.stream()
                .filter(backup -> backup.startedMillis() >= fromMillis)
                .findFirst()
                .map(backup -> new Range(backup.restorableFromMillis(), toMillis))
                .filter(range -> range.fromMillis() <= range.toMillis());
    }

    public boolean contains(long millis) {
        return ranges.stream().anyMatch(range -> range.fromMillis() <= millis && millis <= range.toMillis());
    }
}
