package io.aitta.api;

import com.google.common.primitives.Ints;
import io.aitta.platform.config.LimitSettings;
import io.aitta.proto.v1.ErrorReason;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;

/**
 * Counts the requests that are in progress on this node, the open watches and streamed scans, and the open stream
 * sessions (gRPC streams that carry many pipelined calls). Above a limit, a request is rejected with OVERLOADED before
 * any work is done for it. After {@link #stop()} all requests are rejected with STOPPING. The memory that requests hold
 * is limited separately, by {@link #memory()}. Thread-safe, without locks.
 */
public final class AdmissionControl {
    /** A connection with fewer requests in flight has a short pipeline; see {@link #tryEnter}. */
    private static final int LONG_PIPELINE = 32;

    private final LimitSettings limits;
    private final AtomicInteger requests = new AtomicInteger();
    private final MemoryBudget memory;
    private final AtomicInteger streams = new AtomicInteger();
    private final AtomicInteger pipelines = new AtomicInteger();
    /** The callbacks that close the open stream sessions. */
    private final Set<Consumer<Boolean>> sessions = ConcurrentHashMap.newKeySet();

    private volatile boolean stopping;

    public AdmissionControl(LimitSettings limits) {
        this.limits = limits;
        this.memory = new MemoryBudget(limits.memoryBytes());
    }

    /** The budget that all ports of the node share. */
    public MemoryBudget memory() {
        return memory;
    }

    public LimitSettings limits() {
        return limits;
    }

    /** @throws ApiException if the limit is reached */
    public Ticket request() {
        return new Ticket(requests, limits.inFlightRequests(), "aitta.limits.in-flight-requests");
    }

    /**
     * Admits the renewal or the release of a lease or a lock. Those may exceed the limit by as much again, so other requests cannot lock
     * them out.
     *
     * @throws ApiException if that is reached too
     */
    public Ticket holderRequest() {
        return new Ticket(
                requests, Ints.saturatedCast(2L * limits.inFlightRequests()), "aitta.limits.in-flight-requests");
    }

    /** @throws ApiException if the limit is reached */
    public Ticket stream() {
        return new Ticket(streams, limits.watchStreams(), "aitta.limits.watch-streams");
    }

    /**
     * Admits a stream session. The caller must close the ticket, and call {@link #end} with the same callback.
     *
     * @param stop called when the node stops; the session then closes when its calls have completed
     * @throws ApiException if the limit is reached
     */
    public Ticket pipeline(Consumer<Boolean> stop) {
        var ticket = new Ticket(pipelines, limits.pipelineStreams(), "aitta.limits.pipeline-streams");
        sessions.add(stop);
        if (stopping) {
            stop.accept(true);
        }
        return ticket;
    }

    /** Unregisters the stop callback of a stream session that has closed or was rejected. */
    public void end(Consumer<Boolean> stop) {
        sessions.remove(stop);
    }

    /**
     * Admits one call of a stream session. The caller must call {@link #leave} once when the call completes. Such calls
     * count as requests, but get no {@link Ticket} objects, because there are tens of thousands of them.
     *
     * @param inFlight see {@link #tryEnter}
     * @throws ApiException if the limit is reached
     */
    public void enter(int inFlight) {
        if (stopping) {
            throw stopping();
        }
        if (!tryEnter(inFlight)) {
            throw overloaded("aitta.limits.in-flight-requests", limits.inFlightRequests());
        }
    }

    /**
     * Admits a request if the node is below its limit, even after {@link #stop()}. The Redis port uses this: it waits
     * for capacity instead of rejecting requests, and replies to all that have arrived before it closes.
     *
     * @param inFlight the number of other requests that the connection has in flight. Long pipelines leave a quarter of the
     *     limit unused, and short ones an eighth, so that a few pipelines that wait for a busy partition do not lock out
     *     the other clients
     */
    public boolean tryEnter(int inFlight) {
        int limit = limits.inFlightRequests();
        int reserved = inFlight == 0 ? 0 : inFlight < LONG_PIPELINE ? limit / 8 : limit / 4;
        if (requests.incrementAndGet() > limit - reserved) {
            requests.decrementAndGet();
            return false;
        }
        return true;
    }

    /** Releases a call or request that {@link #enter} or {@link #tryEnter} has admitted. */
    public void leave() {
        requests.decrementAndGet();
    }

    /** Rejects all further requests, and closes the stream sessions. */
    public void stop() {
        stopping = true;
        sessions.forEach(session -> session.accept(true));
    }

    /** The number of requests that were accepted and have not completed yet. */
    public int requests() {
        return requests.get();
    }

    /** The number of open watches and streamed scans. */
    public int streams() {
        return streams.get();
    }

    /** The number of open stream sessions. */
    public int pipelines() {
        return pipelines.get();
    }

    public static ApiException stopping() {
        return ApiException.of(ErrorReason.STOPPING, "this node is stopping; ask another one");
    }

    private static ApiException overloaded(String limit, long value) {
        return ApiException.of(
                        ErrorReason.OVERLOADED,
                        "this node is overloaded: it has reached " + limit + " = " + value + "; try again later")
                .with("limit", limit);
    }

    /** A permit for one request, watch, streamed scan or stream session. Closing releases it, and is idempotent. */
    public final class Ticket implements AutoCloseable {
        private final AtomicInteger count;
        private final AtomicBoolean closed = new AtomicBoolean();

        private Ticket(AtomicInteger count, int limit, String limitName) {
            this.count = count;
            if (stopping) {
                throw stopping();
            }
            if (count.incrementAndGet() > limit) {
                count.decrementAndGet();
                throw overloaded(limitName, limit);
            }
        }

        @Override
        public void close() {
            if (closed.compareAndSet(false, true)) {
                count.decrementAndGet();
            }
        }
    }
}
