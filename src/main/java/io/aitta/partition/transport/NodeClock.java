package io.aitta.partition.transport;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.NodeId;
import io.aitta.kv.Evaluator;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * The time that decides when keys expire on this node. Also detects whether the machine was suspended. Thread-safe.
 *
 * <p>The time is that of the wall clock while it is within {@link #MAX_ERROR_MILLIS} of the clocks of most nodes.
 * Otherwise the wall clock is considered wrong, and the nearest time within this limit is used. Every message between
 * nodes has the sender's time. Between messages, this node estimates that time with its own monotonic clock. Two nodes
 * cannot tell which clock is wrong, so each uses its own.
 *
 * <p>If the wall clock jumps ahead of the monotonic clock, either it was set, or the machine was suspended and the
 * monotonic clock stood still. In both cases, leases must be renewed and the other nodes' clocks read again. Until the
 * clocks of two other nodes are known, the time from before the jump counts as one more clock. So the jump is only
 * trusted once another node confirms it. A setback of more than {@link #MAX_ERROR_MILLIS} needs that confirmation too,
 * but leaves the leases valid.
 */
public final class NodeClock {
    /**
     * How far this node's time may be from the median of the cluster's clocks. The times of two primaries then differ
     * by at most {@link Evaluator#MAX_AHEAD_MILLIS}, which is what the evaluation of batches tolerates.
     */
    static final long MAX_ERROR_MILLIS = Evaluator.MAX_AHEAD_MILLIS / 2;

    /**
     * The wall clock counts as having jumped if it gains more than this on the monotonic clock. A shorter suspension is
     * harmless: a voter's promise not to elect another primary outlasts the primary's lease by more than this.
     */
    private static final long JUMP_MILLIS = 50;

    /** The maximum time to wait for the other nodes' clocks after a jump. Each node sends its time once a second. */
    private static final long TIMEOUT_MILLIS = 2_000;

    /**
     * A peer's clock that appears to have jumped back is trusted after this long. Until then, its messages may just
     * have been delayed.
     */
    private static final long SETBACK_MILLIS = 3_000;

    private final LongSupplier wallMillis;
    private final LongSupplier wallMicros;
    private final LongSupplier nanos;
    /** The difference between the wall clock and the monotonic clock at the last check. */
    private volatile long offsetMillis;

    /** The monotonic time at which the last jump was detected; {@link Long#MIN_VALUE} if there was none. */
    private volatile long jumpedAtNanos = Long.MIN_VALUE;

    /** Until this monotonic time, batches get no timestamp unless the other nodes' clocks are known again. */
    private volatile long unsureUntilMillis = Long.MIN_VALUE;
    /** The difference between each other node's wall clock and this node's monotonic clock. */
    private final Map<NodeId, Long> others = new ConcurrentHashMap<>();
    /**
     * For each node whose clock seems to have jumped back, the monotonic time in milliseconds since which its messages
     * have been far behind its entry in {@link #others}. See {@link #SETBACK_MILLIS}.
     */
    @GuardedBy("this")
    private final Map<NodeId, Long> behindSince = new HashMap<>();
    /**
     * This node's offset (wall clock minus monotonic clock, in milliseconds) before the last jump. It stands in for
     * another node's clock until two are known. Null if there was no jump, or if this node is alone.
     */
    @GuardedBy("this")
    private @Nullable Long beforeJump;
    /** The lowest and the highest offset, in milliseconds, that the other nodes' clocks allow for this node. */
    private volatile long least = Long.MIN_VALUE;

    private volatile long most = Long.MAX_VALUE;

    public NodeClock() {
        this(System::currentTimeMillis, NodeClock::systemMicros, System::nanoTime);
    }

    /**
     * @param wallMillis Unix time in milliseconds
     * @param nanos the monotonic time, like {@link System#nanoTime()}
     */
    public NodeClock(LongSupplier wallMillis, LongSupplier nanos) {
        this(wallMillis, () -> TimeUnit.MILLISECONDS.toMicros(wallMillis.getAsLong()), nanos);
    }

    private NodeClock(LongSupplier wallMillis, LongSupplier wallMicros, LongSupplier nanos) {
        this.wallMillis = wallMillis;
        this.wallMicros = wallMicros;
        this.nanos = nanos;
        this.offsetMillis = measure();
    }

    private static long systemMicros() {
        var now = Instant.now();
        return TimeUnit.SECONDS.toMicros(now.getEpochSecond()) + TimeUnit.NANOSECONDS.toMicros(now.getNano());
    }

    /**
     * Measures the offset: the wall clock minus the monotonic clock, in milliseconds. If the thread pauses between the
     * two readings, the result is too high, never too low.
     */
    private long measure() {
        long monotonic = monotonicMillis();
        return wallMillis.getAsLong() - monotonic;
    }

    private long monotonicMillis() {
        return TimeUnit.NANOSECONDS.toMillis(nanos.getAsLong());
    }

    /**
     * The monotonic time, like {@link System#nanoTime()}. Replicas, their router and snapshot transfers measure time
     * with it.
     */
    public long nanos() {
        return nanos.getAsLong();
    }

    /** Unix time in milliseconds. Not monotonic: clock corrections can move it backwards. */
    public long millis() {
        long offset = checkForJump();
        return monotonicMillis() + Math.max(least, Math.min(most, offset));
    }

    /** {@link #millis()} in microseconds. While the wall clock is considered wrong, it has only millisecond resolution. */
    public long micros() {
        long first = TimeUnit.MILLISECONDS.toMicros(millis());
        return Math.max(first, Math.min(first + 999, wallMicros.getAsLong()));
    }

    /** The time of this node's own clock, for other nodes to compare with theirs. */
    public long ownMillis() {
        return wallMillis.getAsLong();
    }

    /** Whether the machine may have been suspended since {@code nanosThen} on the monotonic clock. */
    public boolean hasJumpedSince(long nanosThen) {
        checkForJump();
        return jumpedAtNanos >= nanosThen;
    }

    /** Whether {@link #millis()} is reliable. If not, it may be too early, and no batch should get a timestamp. */
    public boolean isSure() {
        checkForJump();
        return unsureUntilMillis <= monotonicMillis();
    }

    /** Measures the offset as {@link #measure} does, records a jump if there was one, and returns the offset. */
    private long checkForJump() {
        long now = measure();
        if (now - offsetMillis > JUMP_MILLIS) {
            now = Math.min(now, measure());
        }
        if (now - offsetMillis > JUMP_MILLIS) {
            jump(now);
        } else if (offsetMillis - now > MAX_ERROR_MILLIS) {
            return setBack();
        }
        if (now != offsetMillis) {
            offsetMillis = now;
        }
        return now;
    }

    /** Records a jump. The new offset is stored last, so that a thread that sees the offset also sees the jump. */
    private synchronized void jump(long offset) {
        if (offset - offsetMillis <= JUMP_MILLIS) {
            // Another thread has recorded it.
            return;
        }
        jumpedAtNanos = nanos.getAsLong();
        if (!others.isEmpty()) {
            rememberTimeBeforeJump();
            unsureUntilMillis = monotonicMillis() + TIMEOUT_MILLIS;
        }
        others.clear();
        updateLimits();
        offsetMillis = offset;
    }

    /**
     * Records that the wall clock was set back, and returns the new offset. The monotonic clock has kept running, so
     * leases and the other nodes' clocks remain valid.
     */
    private synchronized long setBack() {
        // The caller's measurement may be older than a jump that another thread has recorded.
        long offset = measure();
        if (offsetMillis - offset > MAX_ERROR_MILLIS) {
            if (!others.isEmpty()) {
                rememberTimeBeforeJump();
                updateLimits();
            }
            offsetMillis = offset;
        }
        return offset;
    }

    @GuardedBy("this")
    private void rememberTimeBeforeJump() {
        beforeJump = Math.max(least + MAX_ERROR_MILLIS, Math.min(most - MAX_ERROR_MILLIS, offsetMillis));
    }

    /** Stores another node's time. */
    public synchronized void heard(NodeId node, long peerMillis) {
        checkForJump();
        long now = monotonicMillis();
        long offset = peerMillis - now;
        boolean isBehind = others.getOrDefault(node, offset) - offset > MAX_ERROR_MILLIS;
        if (!isBehind || now - behindSince.computeIfAbsent(node, first -> now) >= SETBACK_MILLIS) {
            behindSince.remove(node);
            Long before = others.put(node, offset);
            // Skip this if nothing has changed: it sorts the clocks of all nodes, and heard() runs for every message.
            if (before == null || before != offset) {
                updateLimits();
            }
        }
        unsureUntilMillis = Long.MIN_VALUE;
    }

    /** Ignores the times of nodes that have left the cluster. {@code members} includes this node. */
    public synchronized void retain(Set<NodeId> members) {
        others.keySet().retainAll(members);
        behindSince.keySet().retainAll(members);
        beforeJump = members.size() > 1 ? beforeJump : null;
        updateLimits();
    }

    /**
     * Computes {@link #least} and {@link #most} from the median of all clocks. If there are two medians, the one closer
     * to this node's clock is used.
     */
    @GuardedBy("this")
    private void updateLimits() {
        var clocks = new ArrayList<>(others.values());
        if (beforeJump != null && clocks.size() < 2) {
            clocks.add(beforeJump);
        }
        Collections.sort(clocks);
        int upper = Math.min(clocks.size() - 1, (clocks.size() + 1) / 2);
        boolean areEnough = clocks.size() > 1 || beforeJump != null;
        least = areEnough ? clocks.get(clocks.size() - 1 - upper) - MAX_ERROR_MILLIS : Long.MIN_VALUE;
        most = areEnough ? clocks.get(upper) + MAX_ERROR_MILLIS : Long.MAX_VALUE;
    }
}
