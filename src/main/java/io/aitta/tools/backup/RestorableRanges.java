package io.aitta.tools.backup;

import com.google.common.collect.Maps;
import io.aitta.tools.backup.BackupLog.Head;
import io.aitta.tools.backup.BackupRepository.Catalog;
import io.aitta.tools.backup.LogBatch.Gap;
import io.aitta.tools.backup.Manifest.Scope;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;

/**
 * The times to which a continuous backup can restore. They follow from the manifests and the end of the log. The files
 * in between are not read; {@link BackupVerifier} checks whether they are intact. Times are Unix milliseconds by the
 * cluster's clock.
 *
 * @param ranges the restorable times, in the order of the log. Between two ranges, the log had a gap, the clock jumped,
 *     or no full backup or copy of a switched table was complete yet
 * @param lastBatchMillis when the newest batch was read from the cluster
 * @param behind the tables that the newest batch could not read to their end, each with the time until which the log
 *     has all its writes
 * @param awaitsFullBackup whether the newest changes cannot be restored before another full backup is complete
 * @param awaitedCopies the tables whose newest state cannot be restored before they are copied: see {@link TableSwitch}
 */
public record RestorableRanges(
        List<Range> ranges,
        long lastBatchMillis,
        Map<String, Long> behind,
        boolean awaitsFullBackup,
        List<String> awaitedCopies) {

    private static final Comparator<Range> BY_START = Comparator.comparingLong(Range::fromMillis);
    /**
     * A range in which every point in time can be restored. Both ends are included.
     *
     * @param batch the first batch of the range's {@link ClockPeriod}, which tells apart ranges that have the same time
     */
    public record Range(long fromMillis, long toMillis, long batch) {
        public boolean contains(long millis) {
            return fromMillis <= millis && millis <= toMillis;
        }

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
                .filter(gap -> gap.affects(wanted))
                .toList();
        var ranges = new ArrayList<Range>();
        var copies = catalog.tableCopies();
        for (ClockPeriod period : ClockPeriod.of(head)) {
            var holes = new HashMap<TableSwitch, Range>();
            head.checkpoint().switches().stream()
                    .filter(switched -> wanted.includes(switched.table()))
                    .forEach(switched -> holeOf(switched, period, copies).ifPresent(hole -> holes.put(switched, hole)));
            backups.stream()
                    .filter(backup -> head.startOf(backup) >= head.listing().first())
                    .flatMap(backup -> rangeOf(backup, period, gaps, wanted).stream()
                            .flatMap(range ->
                                    without(
                                            range,
                                            Maps.filterKeys(holes, switched -> !switched.precedes(backup))
                                                    .values())
                                            .stream()))
                    .sorted(BY_START)
                    .forEach(range -> add(ranges, range));
        }
        boolean awaitsFullBackup =
                backups.stream().noneMatch(backup -> gaps.stream().allMatch(gap -> gap.precedes(backup)));
        var behind = new TreeMap<>(head.newest().behind());
        behind.keySet().removeIf(table -> !wanted.includes(table));
        List<String> awaitedCopies = awaitsFullBackup
                ? List.of()
                : BaseBackups.of(backups.get(backups.size() - 1), copies, head.checkpoint()).awaited().stream()
                        .map(TableSwitch::table)
                        .filter(wanted::includes)
                        .toList();
        return new RestorableRanges(
                List.copyOf(ranges), head.newest().readMillis(), behind, awaitsFullBackup, awaitedCopies);
    }

    /** The times of a period at which a table may have been switched already, but had no copy yet. */
    public static Optional<Range> holeOf(TableSwitch switched, ClockPeriod period, List<Manifest> copies) {
        long lastBatch = switched.batch() - 1;
        if (lastBatch > period.lastBatch() || !switched.isCurrent() && switched.endBatch() <= period.firstBatch()) {
            return Optional.empty();
        }
        long from = period.hasBatch(lastBatch) ? switched.fromMillis() + 1 : period.fromMillis();
        long next = Math.min(
                switched.copyAmong(copies).map(period::firstMillisAfter).orElse(Long.MAX_VALUE),
                period.hasBatch(switched.endBatch()) ? switched.endMillis() : Long.MAX_VALUE);
        return from < next ? Optional.of(new Range(from, next - 1, period.firstBatch())) : Optional.empty();
    }

    private static List<Range> without(Range range, Collection<Range> holes) {
        var parts = new ArrayList<Range>();
        long from = range.fromMillis();
        for (Range hole : holes.stream().sorted(BY_START).toList()) {
            parts.add(new Range(from, Math.min(range.toMillis(), hole.fromMillis() - 1), range.batch()));
            from = Math.max(from, hole.toMillis() + 1);
        }
        parts.add(new Range(from, range.toMillis(), range.batch()));
        parts.removeIf(part -> part.fromMillis() > part.toMillis());
        return parts;
    }

    /** The backups from which a restore can continue with the log, the oldest first. */
    public static List<Manifest> basesOf(Head head, Catalog catalog) {
        return catalog.fullBackups(head.checkpoint().scope());
    }

    /** The times of a period to which one backup can be rolled forward. */
    private static Optional<Range> rangeOf(Manifest backup, ClockPeriod period, List<Gap> gaps, Scope wanted) {
        long to = period.completeUntil(wanted);
        for (Gap gap : gaps) {
            if (!gap.precedes(backup) && gap.lastBatch() <= period.lastBatch()) {
                // A gap of release 0.2.0 has no batch numbers. That release has recorded no jumps either.
                boolean isInPeriod = gap.nextBatch() == 0 || period.hasBatch(gap.lastBatch());
                to = Math.min(to, isInPeriod ? gap.fromMillis() : Long.MIN_VALUE);
            }
        }
        long from = period.firstMillisAfter(backup);
        return from <= to ? Optional.of(new Range(from, to, period.firstBatch())) : Optional.empty();
    }

    /** Appends a range, or joins it with the last range if the two overlap in the same period. */
    private static void add(List<Range> ranges, Range next) {
        Range last = ranges.isEmpty() ? null : ranges.get(ranges.size() - 1);
        if (last != null
                && last.batch() == next.batch()
                && next.fromMillis() <= last.toMillis()
                && last.fromMillis() <= next.toMillis()) {
            ranges.set(
                    ranges.size() - 1,
                    new Range(
                            Math.min(last.fromMillis(), next.fromMillis()),
                            Math.max(last.toMillis(), next.toMillis()),
                            last.batch()));
        } else {
            ranges.add(next);
        }
    }
}
