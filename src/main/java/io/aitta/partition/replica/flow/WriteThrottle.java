package io.aitta.partition.replica.flow;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.NodeId;
import io.aitta.raft.Status;
import io.aitta.raft.Term;
import java.time.Duration;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * Slows down the writes of a primary until a learner has caught up. It periodically checks the learner's lag, increases
 * the pressure while the lag does not shrink, and reduces it when the lag is gone. A batch is delayed by at most
 * {@link #MAX_GAP}, and waiting writes are processed within about a second.
 *
 * <p>Throttling stops {@link #DURATION} after the orchestrator last asked for it, when the term ends, or when the node
 * is no longer a learner. All times are on one monotonic clock. Thread-safe.
 */
public final class WriteThrottle {
    static final Duration DURATION = Duration.ofSeconds(3);
    static final Duration MAX_GAP = Duration.ofMillis(50);
    /** The interval between two checks of the learner's lag. */
    private static final Duration CHECK_INTERVAL = Duration.ofMillis(50);
    /** A learner that lacks at most this many entries counts as caught up, and the pressure is reduced. */
    private static final long NEAR = 4;
    /** The increase of pressure after a check without progress. Full pressure is reached after about a second. */
    private static final double PRESSURE_INCREASE = 0.05;

    private static final double PRESSURE_DECREASE = 0.01;
    /**
     * A check counts as progress if the learner's lag is at most this fraction of its lag at the previous check. At
     * that rate, the lag falls to about a third in ten seconds.
     */
    private static final double PROGRESS = 0.995;

    private volatile Optional<NodeId> learner = Optional.empty();

    @GuardedBy("this")
    private Term term = Term.ZERO;

    @GuardedBy("this")
    private long endsAtNanos;

    @GuardedBy("this")
    private long checkAtNanos;

    @GuardedBy("this")
    private OptionalLong lastLag = OptionalLong.empty();
    /** How much writes are slowed down, from 0 to 1. */
    @GuardedBy("this")
    private double pressure;

    @GuardedBy("this")
    private long nextBatchAtNanos;

    /** Starts or extends the throttling. Does nothing unless this replica is primary and the node is its learner. */
    public synchronized void startOrExtend(NodeId node, Status status, long nowNanos) {
        if (status.role() != Status.Role.PRIMARY || !status.membership().isLearner(node)) {
            return;
        }
        if (!learner.equals(Optional.of(node)) || !term.equals(status.term())) {
            learner = Optional.of(node);
            term = status.term();
            lastLag = OptionalLong.empty();
            checkAtNanos = nowNanos;
            nextBatchAtNanos = nowNanos;
            pressure = 0;
        }
        endsAtNanos = nowNanos + DURATION.toNanos();
    }

    /** The learner for which writes are slowed down now. */
    public Optional<NodeId> learner(Optional<Status> status, long nowNanos) {
        return learner.isEmpty() ? learner : learnerOf(status, nowNanos);
    }

    private synchronized Optional<NodeId> learnerOf(Optional<Status> status, long nowNanos) {
        boolean continues = learner.isPresent()
                && nowNanos - endsAtNanos < 0
                && status.filter(now -> now.role() == Status.Role.PRIMARY
                                && now.term().equals(term)
                                && now.membership().isLearner(learner.get()))
                        .isPresent();
        if (!continues) {
            learner = Optional.empty();
        }
        return learner;
    }

    /**
     * Adjusts the pressure to the learner's lag, at most once in each {@link #CHECK_INTERVAL}.
     *
     * @param lag number of entries that the learner lacks; empty if it is not known, for example while the learner
     *     fetches a snapshot
     */
    public synchronized void onLag(OptionalLong lag, long nowNanos) {
        if (learner.isEmpty() || nowNanos - checkAtNanos < 0) {
            return;
        }
        checkAtNanos = nowNanos + CHECK_INTERVAL.toNanos();
        if (lag.isEmpty() || lag.getAsLong() <= NEAR) {
            pressure = Math.max(0, pressure - PRESSURE_DECREASE);
        } else if (lastLag.isPresent() && lag.getAsLong() > lastLag.getAsLong() * PROGRESS) {
            pressure = Math.min(1, pressure + PRESSURE_INCREASE);
        }
        lastLag = lag;
    }

    /** The earliest time for the next batch. */
    public synchronized long nextBatchAtNanos(long nowNanos) {
        return learner.isEmpty() ? nowNanos : nextBatchAtNanos;
    }

    /**
     * The maximum number of operations in the next batch, at least 1.
     *
     * @param waiting the number of queued operations
     * @param fitting the limit that applies without throttling
     */
    public synchronized int mostOperations(int waiting, int fitting) {
        if (learner.isEmpty()) {
            return fitting;
        }
        // Even at full pressure, keep batches large enough to drain the current queue in about a second.
        int least = 1 + waiting * (int) MAX_GAP.toMillis() / 1_000;
        return Math.min(fitting, Math.max(least, (int) (fitting * (1 - pressure))));
    }

    public synchronized void onBatchProposed(long nowNanos) {
        nextBatchAtNanos = nowNanos + (long) (pressure * MAX_GAP.toNanos());
    }
}
