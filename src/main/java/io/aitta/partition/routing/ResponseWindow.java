package io.aitta.partition.routing;

import io.aitta.partition.replica.PartitionAccess.Rejection;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayDeque;
import java.util.ArrayList;

/**
 * Flow control for reads that replicas serve: limits the bytes of the responses that this node has asked for and not yet
 * received. Without it, the clients of this node could fill the outbound queue of another node, which Artery limits only by
 * the number of messages. Requests start in order; one that is larger than the window runs alone. Thread-safe.
 */
final class ResponseWindow {
    /** For a read whose deadline passed while it waited. */
    static final Rejection EXPIRED = new Rejection(
            ErrorReason.OVERLOADED, "this node is waiting for too much data from replicas; try again later");

    private record Waiter(long bytes, long deadlineNanos, Runnable start, Runnable expire) {}

    private final long capacity;
    // Guarded by this.
    private final ArrayDeque<Waiter> waiting = new ArrayDeque<>();
    private long used;
    /** Whether a thread is starting waiters. A request may complete as it starts, and must then not recurse. */
    private boolean isStarting;

    ResponseWindow(long capacityBytes) {
        this.capacity = capacityBytes;
    }

    /**
     * Runs one of two tasks, on this or another thread. Neither may block.
     *
     * @param start runs when the bytes are available; the caller must then {@link #release} them once
     * @param expire runs instead if {@link #expire} finds that the deadline has passed
     */
    void acquire(long bytes, long deadlineNanos, Runnable start, Runnable expire) {
        synchronized (this) {
            if (!waiting.isEmpty() || !fits(bytes)) {
                waiting.add(new Waiter(bytes, deadlineNanos, start, expire));
                return;
            }
            used += bytes;
        }
        start.run();
    }

    void release(long bytes) {
        synchronized (this) {
            used -= bytes;
            if (isStarting || waiting.isEmpty()) {
                return;
            }
            isStarting = true;
        }
        for (Waiter next = nextToStart(); next != null; next = nextToStart()) {
            next.start.run();
        }
    }

    /** Removes the waiters whose deadline has passed. */
    void expire(long nowNanos) {
        var late = new ArrayList<Waiter>();
        synchronized (this) {
            waiting.removeIf(waiter -> waiter.deadlineNanos - nowNanos <= 0 && late.add(waiter));
        }
        if (!late.isEmpty()) {
            late.forEach(waiter -> waiter.expire.run());
            release(0);
        }
    }

    private synchronized Waiter nextToStart() {
        if (waiting.isEmpty() || !fits(waiting.peek().bytes)) {
            isStarting = false;
            return null;
        }
        used += waiting.peek().bytes;
        return waiting.remove();
    }

    private boolean fits(long bytes) {
        return used == 0 || used + bytes <= capacity;
    }
}
