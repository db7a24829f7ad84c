package io.aitta.partition.replica;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import org.jspecify.annotations.Nullable;

/**
 * Tracks how fresh a replica is, using only this node's monotonic clock. Suppose that a request was sent at time t and
 * the primary responded with log index i. Then everything committed before t is at or below i, so a replica that has
 * applied the log up to i is at least as fresh as t. Strong reads and writes through this node provide such evidence at
 * no cost. Thread-safe.
 *
 * <p>Under steady traffic, the newest evidence is usually slightly ahead of the replica. So this class keeps three
 * pieces of evidence: the newest that the replica has reached, the next that it will reach, and the newest of all.
 */
final class StalenessTracker {
    private record Evidence(long index, long sentNanos) {
        boolean isNewerThan(@Nullable Evidence other) {
            return other == null || sentNanos - other.sentNanos > 0;
        }
    }

    /** The evidence that the replica has reached, will reach next, and received last. Each may be null. */
    @GuardedBy("this")
    private @Nullable Evidence reached;

    @GuardedBy("this")
    private @Nullable Evidence awaited;

    @GuardedBy("this")
    private @Nullable Evidence newest;

    /**
     * @param index everything that was committed before the request was sent is at or below this index
     * @param sentNanos when the request was sent, or an earlier time
     * @param applied how far the replica has applied the log
     */
    synchronized void offer(long index, long sentNanos, long applied) {
        advance(applied);
        var offered = new Evidence(index, sentNanos);
        if (index <= applied) {
            reach(offered);
        } else if (awaited == null) {
            awaited = offered;
        } else if (offered.isNewerThan(newest)) {
            newest = offered;
        }
    }

    /**
     * Whether a replica that has applied the log up to {@code applied} has everything that was committed before
     * {@code nowNanos - maxStalenessNanos}.
     */
    synchronized boolean isWithin(long maxStalenessNanos, long applied, long nowNanos) {
        advance(applied);
        return reached != null && nowNanos - reached.sentNanos() <= maxStalenessNanos;
    }

    @GuardedBy("this")
    private void advance(long applied) {
        while (awaited != null && awaited.index() <= applied) {
            reach(awaited);
            awaited = newest;
            newest = null;
        }
    }

    @GuardedBy("this")
    private void reach(Evidence evidence) {
        if (evidence.isNewerThan(reached)) {
            reached = evidence;
        }
    }
}
