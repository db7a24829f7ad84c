package io.aitta.partition.replica.retention;

import io.aitta.storage.journal.History;
import java.time.Duration;
import java.util.List;

/** The retention rule, for the tests of other packages. */
public final class RetentionPlans {
    private RetentionPlans() {}

    /** The index after which a node's only binlog retains entries, if no reader is known. */
    public static long keptAfter(History history, long flushed, long budgetBytes, Duration keepAge, long nowMillis) {
        var log = new RetentionPlan.Log(history.chunks(), flushed, Long.MAX_VALUE, 0);
        RetentionPlan.trim(List.of(log), budgetBytes, keepAge, nowMillis);
        return log.keptAfter();
    }
}
