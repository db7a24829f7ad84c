package io.aitta.partition.replica.snapshot;

import io.aitta.partition.replica.snapshot.SnapshotServer.Reply;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * The requests that a {@link SnapshotFetcher} has in flight. Responses may overtake each other, and are taken in the order
 * of their requests.
 *
 * <p>The size of the window follows the latency of the responses, as in FAST TCP. The lowest latency so far is that of an
 * idle path, and anything above it is time spent in a queue, where the requests of clients would wait too. So the window
 * grows until it fills a long link, and shrinks when the link or the sender is the bottleneck.
 *
 * <p>Not thread-safe. Times are in nanoseconds of one monotonic clock.
 */
final class SnapshotWindow {
    /** The window tolerates a queueing delay of this many nanoseconds plus a quarter of the lowest latency. */
    private static final long QUEUEING_NANOS = TimeUnit.MILLISECONDS.toNanos(5);

    /**
     * The smallest window. With two requests in flight, the sender can read one chunk while the receiver writes
     * another.
     */
    private static final int MIN_SIZE = 2;

    private static final class Request {
        final long correlation;
        final long sentNanos;
        /** The number of requests in flight when this one was sent, including itself. */
        final int inFlight;
        /** Null until the response has arrived. */
        @Nullable
        Reply reply;

        Request(long correlation, long sentNanos, int inFlight) {
            this.correlation = correlation;
            this.sentNanos = sentNanos;
            this.inFlight = inFlight;
        }
    }

    private final Deque<Request> requests = new ArrayDeque<>();
    private double size = MIN_SIZE;
    private long lowestLatencyNanos = Long.MAX_VALUE;
    private long lastCorrelation;

    /** Whether the sender has responded since the window was last cleared, and so knows the receiver's position. */
    private boolean isEstablished;

    boolean isEstablished() {
        return isEstablished;
    }

    /** The correlation of the last request that was sent. */
    long lastCorrelation() {
        return lastCorrelation;
    }

    /** The number of requests whose responses have not been taken. */
    int inFlight() {
        return requests.size();
    }

    /**
     * Whether another request may be sent, if at most {@code limit} may be in flight. An empty window always has
     * capacity.
     */
    boolean hasCapacity(int limit) {
        return requests.isEmpty() || isEstablished && requests.size() < Math.min(limit, (int) size);
    }

    boolean awaitsResponse() {
        return requests.stream().anyMatch(request -> request.reply == null);
    }

    void sent(long correlation, long nowNanos) {
        requests.add(new Request(correlation, nowNanos, requests.size() + 1));
        lastCorrelation = correlation;
    }

    /** @return false if the request is no longer in the window; the response is then dropped */
    boolean responded(long correlation, Reply reply, long nowNanos) {
        for (var request : requests) {
            if (request.correlation == correlation) {
                request.reply = reply;
                isEstablished = true;
                resize(request.inFlight, Math.max(1, nowNanos - request.sentNanos));
                return true;
            }
        }
        return false;
    }

    private void resize(int inFlight, long latencyNanos) {
        lowestLatencyNanos = Math.min(lowestLatencyNanos, latencyNanos);
        double toleratedNanos = lowestLatencyNanos * 1.25 + QUEUEING_NANOS;
        double target = inFlight * toleratedNanos / latencyNanos + 1;
        // Each response moves the size by 1/size of the distance to the target, so the responses of one round trip
        // together cover most of that distance.
        size = Math.max(MIN_SIZE, size + (target - size) / size);
    }

    /**
     * Removes the oldest request and returns its response; returns null, and removes nothing, if that response has not
     * arrived.
     */
    @Nullable
    Reply take() {
        return requests.isEmpty() || requests.peek().reply == null ? null : requests.remove().reply;
    }

    /** Drops all requests. The path is measured again, because a new connection may take another route. */
    void clear() {
        requests.clear();
        isEstablished = false;
        size = MIN_SIZE;
        lowestLatencyNanos = Long.MAX_VALUE;
    }
}
