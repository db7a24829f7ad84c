package io.aitta.partition.replica.flow;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.NodeId;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/**
 * Measures on a primary how far its learners lag in time: the age of the oldest committed entry that a learner has not
 * acknowledged. This needs only the primary's monotonic clock, and keeps growing while a learner is down or cut off. It is
 * an upper bound for the writes that a failover to the learner would lose. Thread-safe.
 *
 * <p>Commit times are kept only for entries that a learner lacks. If there are too many, adjacent commit times are
 * merged, so a reported lag may be too high by a small fraction.
 */
public final class LearnerLags {
    private static final int MAX_COMMITS = 64;
    private static final long RESOLUTION_NANOS = TimeUnit.MILLISECONDS.toNanos(10);

    /** The entries after the previous commit, up to {@code index}, were committed at {@code nanos} or later. */
    private record Commit(long index, long nanos) {}

    /** The commit times of the entries that some learner lacks, the oldest first. */
    @GuardedBy("this")
    private final ArrayList<Commit> commits = new ArrayList<>();

    /** For each learner, the last index that it is known to have acknowledged. */
    @GuardedBy("this")
    private final Map<NodeId, Long> acknowledged = new HashMap<>(0);

    /**
     * Records the commit index and the learners' progress. Call it after each step of the replica.
     *
     * @param learners the group's learners; empty unless the replica is primary
     * @param matchOf the index that a learner has acknowledged; empty if that is not known now
     */
    public synchronized void update(
            long commitIndex, List<NodeId> learners, Function<NodeId, OptionalLong> matchOf, long now) {
        if (learners.isEmpty() && acknowledged.isEmpty()) {
            return;
        }
        acknowledged.keySet().retainAll(learners);
        long least = Long.MAX_VALUE;
        for (NodeId learner : learners) {
            long match = matchOf.apply(learner).orElse(acknowledged.getOrDefault(learner, 0L));
            acknowledged.put(learner, match);
            least = Math.min(least, match);
        }
        while (!commits.isEmpty() && commits.get(0).index() <= least) {
            commits.remove(0);
        }
        if (commitIndex > least) {
            add(commitIndex, now);
        }
    }

    @GuardedBy("this")
    private void add(long index, long now) {
        Commit last = commits.isEmpty() ? null : commits.get(commits.size() - 1);
        if (last != null && index <= last.index()) {
            return;
        }
        if (last != null && now - last.nanos() < RESOLUTION_NANOS) {
            commits.set(commits.size() - 1, new Commit(index, last.nanos()));
            return;
        }
        commits.add(new Commit(index, now));
        if (commits.size() > MAX_COMMITS) {
            mergeClosest(now);
        }
    }

    /** Merges the two adjacent commits whose merging causes the smallest error in a lag, relative to their age. */
    @GuardedBy("this")
    private void mergeClosest(long now) {
        int best = 0;
        double leastError = Double.MAX_VALUE;
        for (int i = 0; i + 2 < commits.size(); i++) {
            long end = commits.get(i + 2).nanos();
            double error = (double) (end - commits.get(i).nanos()) / (now - end + RESOLUTION_NANOS);
            if (error < leastError) {
                best = i;
                leastError = error;
            }
        }
        Commit later = commits.remove(best + 1);
        commits.set(best, new Commit(later.index(), commits.get(best).nanos()));
    }

    /** The lag of each learner in milliseconds; 0 if it has every committed entry. */
    public synchronized Map<NodeId, Long> millis(long now) {
        var lags = new HashMap<NodeId, Long>();
        acknowledged.forEach((learner, match) -> lags.put(
                learner,
                commits.stream()
                        .filter(commit -> commit.index() > match)
                        .findFirst()
                        .map(oldest -> TimeUnit.NANOSECONDS.toMillis(Math.max(0, now - oldest.nanos())))
                        .orElse(0L)));
        return lags;
    }
}
