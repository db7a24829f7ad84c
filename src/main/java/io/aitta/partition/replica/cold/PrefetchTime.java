package io.aitta.partition.replica.cold;

import io.aitta.kv.space.TimeLimit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongSupplier;
import java.util.function.LongUnaryOperator;

/** How long a {@link RowPrefetch} may take. Thread-safe. */
public final class PrefetchTime {
    private final LongSupplier clock;

    /** The deadline in nanoseconds, for a number of rows. */
    private final LongUnaryOperator deadline;

    private final AtomicLong rows = new AtomicLong();

    private PrefetchTime(LongSupplier clock, LongUnaryOperator deadline) {
        this.clock = clock;
        this.deadline = deadline;
    }

    /** For a read, which is useless after its deadline. */
    public static PrefetchTime until(long deadlineNanos, LongSupplier clock) {
        return new PrefetchTime(clock, rows -> deadlineNanos);
    }

    /**
     * For a write: its time limit from now on. A row that has to be read from the disk earns as much extra time as a
     * row that a script changes, so by default a prefetch ends after 5 s plus 1 ms for each row, and after a minute at
     * the latest.
     */
    public static PrefetchTime within(TimeLimit limit) {
        long begunNanos = limit.clock().getAsLong();
        return new PrefetchTime(limit.clock(), rows -> begunNanos + limit.nanos() + limit.earnedNanos(rows));
    }

    void countRow() {
        rows.incrementAndGet();
    }

    public boolean isUp() {
        return deadline.applyAsLong(rows.get()) - clock.getAsLong() <= 0;
    }
}
