package io.aitta.platform.time;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.NodeId;
import java.time.Duration;
import java.time.Instant;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * A node's only source of time: {@link #nanos} for durations, and {@link #millis} for instants. Thread-safe.
 *
 * <p>The node trusts its own wall clock last. Every message between nodes has the sender's clocks, and {@link ClusterTime}
 * decides from them what time it is. If that is in doubt, {@link #millis} is the earliest possible time, and
 * {@link #doubtMillis} says how much later it may be. A key expires by the earliest time, and a new time to live counts from
 * the latest one, so no key expires early.
 *
 * <p>If the wall clock jumps ahead of the monotonic clock, either it was set, or the machine was suspended and the
 * monotonic clock stood still. In both cases, leases must be renewed and the other nodes' clocks read again.
 */
public final class NodeClock {
    /**
     * How long a step of most wall clocks must last before the time follows it. A clock that is set right again sooner has
     * changed no expiry. After a single node was suspended, its keys expire up to this much too late.
     */
    public static final Duration STEP_DELAY = Duration.ofMinutes(1);

    /**
     * The wall clock counts as having jumped if it gains more than this on the monotonic clock. A shorter suspension is
     * harmless: a voter's promise not to elect another primary outlasts the primary's lease by more than this.
     */
    private static final long JUMP_MILLIS = 50;

    /** The maximum time to wait for the other nodes' clocks after a jump. Each node sends its time once a second. */
    private static final long TIMEOUT_MILLIS = 2_000;

    /** The same after a start, when the connections must be opened first. */
    private static final long START_TIMEOUT_MILLIS = 5_000;

    private static final long REVIEW_MILLIS = 250;

    /**
     * A node's clocks, as it sends them to other nodes, in Unix milliseconds.
     *
     * @param confirmedMillis 0 if the node has no confirmed time
     */
    public record Reading(long wallMillis, long confirmedMillis) {}

    /**
     * The result of the last review. It holds until {@code untilMillis} on the monotonic clock, unless the wall clock steps.
     *
     * @param wallOffset the wall clock minus the monotonic clock, in milliseconds
     */
    private record View(long wallOffset, ClusterTime.Estimate estimate, long untilMillis) {
        boolean holds(long wallMillis, long monotonicMillis) {
            return monotonicMillis < untilMillis && Math.abs(wallMillis - monotonicMillis - wallOffset) <= JUMP_MILLIS;
        }

        boolean trustsWall() {
            return Math.abs(estimate.offset() - wallOffset) <= JUMP_MILLIS;
        }
    }

    private final LongSupplier wallMillis;
    private final LongSupplier wallMicros;
    private final LongSupplier nanos;

    @GuardedBy("this")
    private final ClusterTime time;

    private volatile View view;

    /** The monotonic time at which the last jump was detected; {@link Long#MIN_VALUE} if there was none. */
    private volatile long jumpedAtNanos = Long.MIN_VALUE;

    /** Until this monotonic time, batches get no timestamp unless another node's clocks are heard. */
    private volatile long unsureUntilMillis = Long.MIN_VALUE;

    public NodeClock() {
        this(System::currentTimeMillis, NodeClock::systemMicros, System::nanoTime, STEP_DELAY);
    }

    /**
     * @param wallMillis Unix time in milliseconds
     * @param nanos the monotonic time, like {@link System#nanoTime()}
     */
    public NodeClock(LongSupplier wallMillis, LongSupplier nanos) {
        this(wallMillis, nanos, STEP_DELAY);
    }

    /** @param stepDelay in place of {@link #STEP_DELAY} */
    public NodeClock(LongSupplier wallMillis, LongSupplier nanos, Duration stepDelay) {
        this(wallMillis, () -> TimeUnit.MILLISECONDS.toMicros(wallMillis.getAsLong()), nanos, stepDelay);
    }

    private NodeClock(LongSupplier wallMillis, LongSupplier wallMicros, LongSupplier nanos, Duration stepDelay) {
        this.wallMillis = wallMillis;
        this.wallMicros = wallMicros;
        this.nanos = nanos;
        this.time = new ClusterTime(stepDelay);
        this.view = new View(measure(), new ClusterTime.Estimate(0, 0, null), Long.MIN_VALUE);
    }

    private static long systemMicros() {
        var now = Instant.now();
        return TimeUnit.SECONDS.toMicros(now.getEpochSecond()) + TimeUnit.NANOSECONDS.toMicros(now.getNano());
    }

    // ---- reading ------------------------------------------------------------------------------------------------

    /** The monotonic time, like {@link System#nanoTime()}. */
    public long nanos() {
        return nanos.getAsLong();
    }

    /** Unix time in milliseconds. It can step in either direction, so the difference of two results is no duration. */
    public long millis() {
        long monotonic = monotonicMillis();
        long wall = wallMillis.getAsLong();
        var now = view;
        if (!now.holds(wall, monotonic)) {
            now = review();
            // The wall clock may have stepped, and been set right again, since it was read.
            wall = now.holds(wall, monotonic) ? wall : monotonic + now.wallOffset();
        }
        return now.trustsWall() ? wall : monotonic + now.estimate().offset();
    }

    /** {@link #millis()} in microseconds. While the wall clock is wrong, it may have only millisecond resolution. */
    public long micros() {
        long first = TimeUnit.MILLISECONDS.toMicros(millis());
        return Math.max(first, Math.min(first + 999, wallMicros.getAsLong()));
    }

    /** How much later than {@link #millis()} it may be; 0 if the time is known. */
    public long doubtMillis() {
        return current().estimate().doubtMillis();
    }

    /**
     * The time by which tokens and certificates expire, in Unix milliseconds. Without a confirmed time, it is the latest
     * possible one, so that a wrong clock revives no credential.
     */
    public long credentialMillis() {
        long confirmedMillis = reading().confirmedMillis();
        return confirmedMillis != 0 ? confirmedMillis : millis() + doubtMillis();
    }

    /** This node's clocks, for other nodes to compare with theirs. */
    public Reading reading() {
        var now = current();
        long monotonic = monotonicMillis();
        Long confirmed = now.estimate().confirmed();
        return new Reading(monotonic + now.wallOffset(), confirmed == null ? 0 : monotonic + confirmed);
    }

    /** Whether the machine may have been suspended since {@code nanosThen} on the monotonic clock. */
    public boolean hasJumpedSince(long nanosThen) {
        current();
        return jumpedAtNanos >= nanosThen;
    }

    /** False while another node's clocks are about to be heard, after a start or a jump. No batch should get a timestamp then. */
    public boolean isSure() {
        current();
        return unsureUntilMillis <= monotonicMillis();
    }

    // ---- the other nodes ----------------------------------------------------------------------------------------

    /**
     * Tells the clock a time that has passed, such as that of the newest stored write. A node that starts and hears no other
     * member counts on from it, instead of expiring keys by a wall clock that nobody has checked.
     */
    public synchronized void startAfter(long passedMillis) {
        time.setPassed(passedMillis - monotonicMillis());
        review();
    }

    /** Sets the nodes whose clocks count, including this one. Those that are down count for the size of a majority too. */
    public synchronized void setMembers(Set<NodeId> members) {
        boolean missedPeers = time.missesPeers();
        time.setMembers(members);
        boolean isConfirmed = review().estimate().confirmed() != null;
        if (!time.missesPeers()) {
            unsureUntilMillis = Long.MIN_VALUE;
        } else if (!isConfirmed && !missedPeers) {
            unsureUntilMillis = monotonicMillis() + START_TIMEOUT_MILLIS;
        }
    }

    /**
     * Takes the clocks from another node's batch of messages, unless the batch may have been on its way for long.
     *
     * @param echoNanos a time of this node's {@link #nanos} before the batch was sent; 0 if the sender knows none
     */
    public synchronized void heard(NodeId from, Reading clocks, long echoNanos) {
        long wallOffset = current().wallOffset();
        long nowNanos = nanos();
        // The round trip that ends with this batch bounds its delay.
        long delayMillis = TimeUnit.NANOSECONDS.toMillis(nowNanos - echoNanos);
        if (echoNanos == 0 || delayMillis < -JUMP_MILLIS || delayMillis > ClusterTime.STEP_MILLIS) {
            return;
        }
        long now = TimeUnit.NANOSECONDS.toMillis(nowNanos);
        long wall = clocks.wallMillis() - now;
        long confirmedMillis = clocks.confirmedMillis();
        Long confirmed = confirmedMillis == 0 ? null : confirmedMillis - now;
        // A review sorts the clocks of all nodes, and this method runs for every batch.
        if (time.heard(from, wall, confirmed, Math.max(0, delayMillis), wallOffset, now)) {
            review();
        }
        if (!time.missesPeers()) {
            unsureUntilMillis = Long.MIN_VALUE;
        }
    }

    // ---- reviewing ----------------------------------------------------------------------------------------------

    private View current() {
        long monotonic = monotonicMillis();
        var now = view;
        return now.holds(wallMillis.getAsLong(), monotonic) ? now : review();
    }

    /** The view is stored last, so that a thread that sees it also sees the jump. */
    private synchronized View review() {
        long offset = measure();
        if (offset - view.wallOffset() > 1) {
            offset = Math.min(offset, measure());
        }
        long now = monotonicMillis();
        if (offset - view.wallOffset() > JUMP_MILLIS) {
            jumpedAtNanos = nanos();
            time.forgetPeers();
            if (time.missesPeers()) {
                unsureUntilMillis = now + TIMEOUT_MILLIS;
            }
        }
        var next = new View(offset, time.review(offset, now), now + REVIEW_MILLIS);
        view = next;
        return next;
    }

    /**
     * Measures the wall clock minus the monotonic clock, in milliseconds. If the thread pauses between the two readings, the
     * result is too high, never too low.
     */
    private long measure() {
        long monotonic = monotonicMillis();
        return wallMillis.getAsLong() - monotonic;
    }

    private long monotonicMillis() {
        return TimeUnit.NANOSECONDS.toMillis(nanos.getAsLong());
    }
}
