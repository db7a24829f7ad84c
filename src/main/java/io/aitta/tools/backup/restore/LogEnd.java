package io.aitta.tools.backup.restore;

import io.aitta.tools.backup.BackupException;
import io.aitta.tools.backup.BackupLog.Head;
import io.aitta.tools.backup.ClockPeriod;
import io.aitta.tools.backup.RestorableRanges.Range;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;

/** The place in the log of a continuous backup up to which a restore applies it. */
sealed interface LogEnd {
    /** No later batch is read. */
    long lastBatch();

    /** All changes up to the end of a batch, whatever their times are. */
    record AtBatch(long lastBatch) implements LogEnd {}

    /** The changes up to a time of one period, in Unix milliseconds. */
    record AtTime(ClockPeriod period, long millis) implements LogEnd {
        @Override
        public long lastBatch() {
            return period.lastBatch();
        }
    }

    /**
     * Finds a time in the log.
     *
     * @param batch a batch of the wanted period; empty if any period may have the time
     * @return empty if none of the ranges has the time
     * @throws BackupException if the clock has shown the time more than once
     */
    static Optional<LogEnd> find(Head head, List<Range> ranges, long millis, OptionalLong batch) {
        var periods = ClockPeriod.of(head).stream()
                .filter(period -> period.hasTime(millis) && (batch.isEmpty() || period.hasBatch(batch.getAsLong())))
                .toList();
        var restorable = periods.stream()
                .filter(period ->
                        ranges.stream().anyMatch(range -> period.hasBatch(range.batch()) && range.contains(millis)))
                .toList();
        if (periods.size() > 1 && !restorable.isEmpty()) {
            Instant time = Instant.ofEpochMilli(millis);
            var candidates = restorable.stream()
                    .map(period -> "--until " + time + "@" + period.firstBatch() + " for the run of the clock from "
                            + Instant.ofEpochMilli(period.fromMillis()) + " to "
                            + Instant.ofEpochMilli(period.toMillis()))
                    .toList();
            throw new BackupException("the cluster's clock was set back, and has passed " + time + " "
                    + periods.size() + " times. Of those that can be restored, the earliest first, give "
                    + String.join(", or ", candidates));
        }
        return restorable.stream().findFirst().map(period -> new AtTime(period, millis));
    }
}
