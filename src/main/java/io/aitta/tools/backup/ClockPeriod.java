package io.aitta.tools.backup;

import io.aitta.kv.Evaluator;
import io.aitta.tools.backup.BackupLog.Head;
import io.aitta.tools.backup.LogBatch.ClockJump;
import io.aitta.tools.backup.Manifest.Scope;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/**
 * Consecutive batches of the log during which the cluster's clock did not jump. Times can be compared only within one
 * period. After a jump backward, several periods have the same time; after a jump forward, no period has some times.
 *
 * @param fromMillis when the first batch was read
 * @param toMillis when the last batch was read
 * @param behind the tables that the last batch could not read to their end, with the times until which they are complete
 */
public record ClockPeriod(long firstBatch, long lastBatch, long fromMillis, long toMillis, Map<String, Long> behind) {
    /** The difference up to which two clocks agree, and a change of the clock is no jump. The replicas use the same. */
    public static final long TOLERANCE_MILLIS = Evaluator.MAX_AHEAD_MILLIS;

    /** The maximum number of jumps in a checkpoint. The batches before these jumps belong to no period. */
    static final int MAX_JUMPS = 1_000;

    /** The periods that still have batches in the log, in the order of the log. */
    public static List<ClockPeriod> of(Head head) {
        var periods = new ArrayList<ClockPeriod>();
        var jumps = head.checkpoint().steps();
        long first = head.listing().first();
        long from = head.firstMillis();
        for (ClockJump jump : jumps) {
            if (jump.batch() > first) {
                if (jumps.size() < MAX_JUMPS || !jump.equals(jumps.get(0))) {
                    periods.add(new ClockPeriod(first, jump.batch() - 1, from, jump.fromMillis(), jump.behind()));
                }
                first = jump.batch();
                from = jump.toMillis();
            }
        }
        var newest = head.newest();
        periods.add(new ClockPeriod(first, head.listing().last(), from, newest.readMillis(), newest.behind()));
        return periods;
    }

    public boolean hasTime(long millis) {
        return fromMillis <= millis && millis <= toMillis;
    }

    public boolean hasBatch(long batch) {
        return firstBatch <= batch && batch <= lastBatch;
    }

    /** The time before which the period has every write to the tables in a scope. */
    long completeUntil(Scope scope) {
        return behind.keySet().stream()
                .filter(scope::includes)
                .mapToLong(behind::get)
                .reduce(toMillis, Math::min);
    }

    /** The earliest time of this period at which a backup was complete; {@link Long#MAX_VALUE} if there is none. */
    public long firstMillisAfter(Manifest backup) {
        long end = backup.log().map(span -> span.end().batch()).orElse(firstBatch);
        if (end < firstBatch) {
            return fromMillis;
        }
        boolean isLater = backup.log().isPresent() && end >= lastBatch;
        return isLater ? Long.MAX_VALUE : Math.max(fromMillis, backup.restorableFromMillis());
    }
}
