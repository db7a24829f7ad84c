package io.aitta.orchestrator;

import io.aitta.orchestrator.OrchestratorMessage.Change;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayDeque;
import org.jspecify.annotations.Nullable;

/**
 * The queue of change requests. When the queue is full, further requests are rejected immediately. Not thread-safe.
 */
final class ChangeQueue {
    /** @param responseDeadline see {@link ChangeQueue#responseDeadline} */
    record Waiting(Change change, long responseDeadline) {
        boolean isLate(long nowNanos) {
            return nowNanos - responseDeadline >= 0;
        }

        void respond(OrchestratorReply reply) {
            change.request().replyTo().tell(reply);
        }

        String requestId() {
            return change.request().requestId();
        }
    }

    private static final long MAX_MARGIN_MILLIS = 500;

    private final int capacity;
    private final ArrayDeque<Waiting> waiting = new ArrayDeque<>();

    ChangeQueue(int capacity) {
        this.capacity = capacity;
    }

    /** Enqueues a request. A request that is already queued keeps its position. */
    void offer(Change change, long nowNanos) {
        var request = change.request();
        if (waiting.stream().anyMatch(queued -> queued.requestId().equals(request.requestId()))) {
            return;
        }
        if (waiting.size() >= capacity) {
            reject(change, ErrorReason.OVERLOADED, capacity + " changes of the topology wait already; try again later");
            return;
        }
        waiting.add(new Waiting(change, responseDeadline(request.millisLeft(), nowNanos)));
    }

    /**
     * The monotonic time, in nanoseconds, by which the orchestrator must respond to a request. It is a little before
     * the request's deadline, so that the response arrives in time.
     */
    static long responseDeadline(long millisLeft, long nowNanos) {
        long margin = Math.min(MAX_MARGIN_MILLIS, millisLeft / 5);
        return nowNanos + (millisLeft - margin) * 1_000_000;
    }

    /** Rejects a change that was never started here. If an earlier orchestrator got it too, the outcome is unknown. */
    private static void reject(Change change, ErrorReason reason, String message) {
        var rejected = new OrchestratorReply.Rejected(reason, message);
        change.request().replyTo().tell(rejected.unless(change.request().again()));
    }

    /** The next request, or null if the queue is empty. */
    @Nullable
    Waiting poll() {
        return waiting.poll();
    }

    /** Puts a request that {@link #poll} returned back to the front. */
    void putBack(Waiting taken) {
        waiting.addFirst(taken);
    }

    /** Rejects the requests whose deadline is near. They have not started, so nothing has happened. */
    void rejectLate(long nowNanos, String why) {
        waiting.stream().filter(queued -> queued.isLate(nowNanos)).forEach(queued -> rejectLate(queued.change(), why));
        waiting.removeIf(queued -> queued.isLate(nowNanos));
    }

    /** Rejects a request that has not started. */
    static void rejectLate(Change change, String why) {
        reject(change, ErrorReason.DEADLINE_EXCEEDED, "nothing was changed: " + why);
    }
}
