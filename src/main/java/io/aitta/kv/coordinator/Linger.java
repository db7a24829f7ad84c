package io.aitta.kv.coordinator;

import java.util.OptionalLong;

/**
 * Decides whether the coordinator waits a moment for its next batch before it releases the locks of a committed turn.
 *
 * <p>Under steady traffic, a lane sends its next batch as soon as it has the outcomes of the previous one. If the
 * coordinator waits for that batch, one lock request delivers the write set and takes the new locks. Otherwise each
 * partition commits two entries in a row. But if no batch comes, requests for the locked keys have waited in vain. So
 * the coordinator lingers only after {@link #requiredSeries} consecutive batches have arrived quickly. This threshold
 * backs off exponentially: it doubles whenever a wait times out without a batch, and is halved again after 64
 * successful waits in a row. Not thread-safe.
 */
final class Linger {

    /** The bounds of {@link #quickNanos}. */
    private static final long MIN_QUICK_NANOS = 5_000_000;

    private static final long MAX_QUICK_NANOS = 50_000_000;

    private static final int MIN_SERIES = 2;

    /**
     * The maximum of {@link #requiredSeries}. It bounds the worst case, a client that reads the locked keys just when
     * the coordinator starts to linger: that client is delayed at most once in this many turns.
     */
    private static final int MAX_SERIES = 128;

    private int requiredSeries = MIN_SERIES;

    /** The number of quick batches in a row. */
    private long series;

    /** When the last turn was committed; empty once a batch has begun, or the time for a quick batch has passed. */
    private OptionalLong committedNanos = OptionalLong.empty();

    /**
     * A batch is quick if it begins within this time after the previous commit. That is half of the previous turn, which
     * is about what a lock request that only releases would take.
     */
    private long quickNanos;

    /** @param turnNanos how long the turn has taken */
    void onCommit(long turnNanos, long nowNanos) {
        quickNanos = Math.max(MIN_QUICK_NANOS, Math.min(turnNanos / 2, MAX_QUICK_NANOS));
        committedNanos = OptionalLong.of(nowNanos);
    }

    void onBatch(long nowNanos) {
        // While the coordinator is still lingering, even a late batch counts as quick, because it saves a lock request.
        boolean isQuick = committedNanos.isPresent() && (series >= requiredSeries || isEarly(nowNanos));
        series = isQuick ? series + 1 : 0;
        committedNanos = OptionalLong.empty();
        if (series > requiredSeries && (series - requiredSeries) % (MAX_SERIES / 2) == 0) {
            requiredSeries = Math.max(MIN_SERIES, requiredSeries / 2);
        }
    }

    /** Whether the lock requests that only release locks must wait. The caller must ask again soon. */
    boolean holdsBack(long nowNanos) {
        if (committedNanos.isEmpty() || series < requiredSeries) {
            return false;
        } else if (isEarly(nowNanos)) {
            return true;
        }
        committedNanos = OptionalLong.empty();
        requiredSeries = Math.min(MAX_SERIES, 2 * requiredSeries);
        return false;
    }

    private boolean isEarly(long nowNanos) {
        return nowNanos - committedNanos.getAsLong() < quickNanos;
    }
}
