package io.aitta.partition.routing;

import com.google.common.collect.Lists;
import io.aitta.common.Invariant;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;

/**
 * The writes of a {@link Lane} that are in no batch, in the order in which they must take effect. The queue keeps that
 * order for each connection, and lets the other connections overtake a connection that is <em>held</em>: one that waits
 * for a notice from the primary, for example that its rows are prefetched. If the queue exceeds one batch, small
 * backlogs overtake large ones ({@link Promotion}). All connections share one deque, because both cases are rare, and a
 * deque for each connection would cost a lookup for each write.
 */
final class LaneQueue implements Iterable<QueuedWrite> {
    /** A hold ends after this long even without a notice: the primary may have failed, or the notice may be lost. */
    private static final long HOLD_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** Invariant: a write is in at most one queue, and only once ({@link QueuedWrite#isQueued}). */
    private final ArrayDeque<QueuedWrite> writes = new ArrayDeque<>();

    /** Invariant: the total size of the operations of {@link #writes}. */
    private long bytes;

    /** The held connections, each with the monotonic time at which its hold ends anyway. */
    private final Map<Integer, Long> heldUntilNanos = new HashMap<>();

    @Override
    public Iterator<QueuedWrite> iterator() {
        return writes.iterator();
    }

    boolean isEmpty() {
        return writes.isEmpty();
    }

    /** Whether the next write belongs to this call. */
    boolean beginsWith(QueuedWrite.Call call) {
        return !writes.isEmpty() && writes.getFirst().call == call;
    }

    boolean contains(QueuedWrite write) {
        return writes.contains(write);
    }

    void addLast(QueuedWrite write) {
        writes.addLast(enter(write));
    }

    void addFirst(QueuedWrite write) {
        writes.addFirst(enter(write));
    }

    private QueuedWrite enter(QueuedWrite write) {
        Invariant.check(!write.isQueued, "a write is queued twice");
        write.isQueued = true;
        bytes += write.write.operation().length;
        return write;
    }

    private void leave(QueuedWrite write) {
        write.isQueued = false;
        bytes -= write.write.operation().length;
    }

    /** Removes the selected writes, and returns them in order. */
    List<QueuedWrite> removeAll(Predicate<QueuedWrite> which) {
        var removed = new ArrayList<QueuedWrite>(0);
        writes.removeIf(write -> which.test(write) && removed.add(write));
        removed.forEach(this::leave);
        return removed;
    }

    /**
     * Moves writes from the front into a batch for as long as the batch admits them, skipping the held connections and
     * the writes that wait for other lanes ({@link StreamOrder}).
     *
     * @param prepare is called for each write that leaves the queue, and returns false if the write must be dropped
     */
    void fill(LaneBatch.Builder batch, Predicate<QueuedWrite> prepare) {
        if (LaneBatch.shareOf(writes.size(), bytes) > 1) {
            Promotion.reorder(writes, this::isHeld);
        }
        var held = new ArrayList<QueuedWrite>(0);
        var waiting = new ArrayList<QueuedWrite>(0);
        for (QueuedWrite write; (write = writes.peek()) != null; writes.remove()) {
            if (isHeld(write) || waitsForOtherLane(write, waiting)) {
                held.add(write);
                continue;
            }
            if (!batch.admits(write)) {
                batch.leaveWriteOut();
                break;
            }
            leave(write);
            if (prepare.test(write)) {
                batch.add(write);
            }
        }
        Lists.reverse(held).forEach(writes::addFirst);
    }

    private boolean isHeld(QueuedWrite write) {
        return !heldUntilNanos.isEmpty() && heldUntilNanos.containsKey(write.connection());
    }

    /** @param waiting the writes before this one that were found waiting. The write is added if it must wait too */
    private static boolean waitsForOtherLane(QueuedWrite write, List<QueuedWrite> waiting) {
        boolean waits = write.awaitsOtherWrite()
                || !waiting.isEmpty() && waiting.stream().anyMatch(write::mustFollow);
        return waits && waiting.add(write);
    }

    /** Keeps a connection's writes out of all batches until {@link #release}, or until the hold times out. */
    void hold(int connection, long nowNanos) {
        heldUntilNanos.put(connection, nowNanos + HOLD_NANOS);
    }

    /** Ends a connection's hold, and returns whether it was held. */
    boolean release(int connection) {
        return heldUntilNanos.remove(connection) != null;
    }

    /** Ends the holds that have timed out, and returns whether there were any. */
    boolean releaseOverdue(long nowNanos) {
        return heldUntilNanos.values().removeIf(until -> until - nowNanos <= 0);
    }
}
