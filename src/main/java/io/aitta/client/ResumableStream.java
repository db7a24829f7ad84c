package io.aitta.client;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.client.transport.Transport;
import io.aitta.common.Backoff;
import io.grpc.ClientCall;
import io.grpc.MethodDescriptor;
import java.time.Duration;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * A server stream that survives the loss of a node. It is reopened after a backoff, possibly on another node, and
 * resumes where it left off. It runs until it is closed, its handler stops it, or the client is closed. Thread-safe.
 *
 * <p>The transport notices a dead connection. But a proxy keeps its connection alive while the node behind it is frozen,
 * so a stream that should have heartbeats is also reopened when they stop.
 */
final class ResumableStream<Q, R> {
    /** Nodes send a response every 5 s on a watch and on the streams of locks. This allows one to be missed. */
    static final Duration HEARTBEAT_TIMEOUT = Duration.ofSeconds(12);

    private static final Backoff BACKOFF_MILLIS = new Backoff(50, 2_000);

    /** Receives the responses. The methods are called on a transport thread, one at a time. */
    interface Handler<R> {
        void next(R response);

        /**
         * Returns how long the stream may be silent while a response is wanted; null for no limit.
         *
         * @param isFirst whether the stream to this node has had no response yet
         */
        default @Nullable Duration maxSilence(boolean isFirst) {
            return HEARTBEAT_TIMEOUT;
        }

        /**
         * The node has closed the stream without an error.
         *
         * @return whether that is the end. If not, it counts as a failure
         */
        default boolean completed() {
            return false;
        }

        /**
         * The stream to a node has terminated.
         *
         * @return whether to open another one
         */
        boolean shouldResume(AittaException why);

        /** The stream has terminated because the client is closed. */
        void closed();
    }

    private final Transport transport;
    private final Router router;
    private final ScheduledExecutorService timer;
    private final MethodDescriptor<Q, R> method;
    private final Supplier<Q> request;
    private final Router.@Nullable Place place;
    private final Router.Preference preference;
    private final Handler<R> handler;

    /** The nodes whose streams have failed since the last response. Other nodes are preferred. */
    @GuardedBy("this")
    private final Set<Endpoint> tried = new HashSet<>();

    @GuardedBy("this")
    private @Nullable Connection connection;
    /** The number of responses that were requested and not handled yet. */
    @GuardedBy("this")
    private int wanted;

    @GuardedBy("this")
    private int failures;

    @GuardedBy("this")
    private boolean stopped;

    /**
     * @param timer schedules the reopening. The stream stops once the timer is shut down
     * @param request creates the request for each new stream
     * @param place the table and key whose replicas should serve the stream; null for any node
     */
    ResumableStream(
            Transport transport,
            Router router,
            ScheduledExecutorService timer,
            MethodDescriptor<Q, R> method,
            Supplier<Q> request,
            Router.@Nullable Place place,
            Router.Preference preference,
            Handler<R> handler) {
        this.transport = transport;
        this.router = router;
        this.timer = timer;
        this.method = method;
        this.request = request;
        this.place = place;
        this.preference = preference;
        this.handler = handler;
    }

    /** Opens the stream. Responses arrive only after {@link #request}. */
    synchronized void start() {
        if (!stopped) {
            if (!router.hasMoreThan(tried)) {
                tried.clear();
            }
            connection = new Connection(router.pick(place, preference, tried));
            connection.stream = transport.open(connection.node, method, request.get(), connection);
            if (wanted > 0) {
                connection.stream.request(wanted);
            }
            checkSilence(connection);
        }
    }

    synchronized void request(int more) {
        if (connection != null) {
            if (wanted == 0) {
                connection.silentSinceNanos = System.nanoTime();
            }
            connection.stream.request(more);
        }
        wanted += more;
    }

    /** Cancels the stream for good. Idempotent. */
    synchronized void close() {
        stopped = true;
        if (connection != null) {
            connection.stopChecks();
            connection.stream.cancel("the stream was closed", null);
            connection = null;
        }
    }

    /** Cancels a stream that has been silent for too long, which then ends like any other. Else checks again later. */
    private synchronized void checkSilence(Connection which) {
        Duration limit = handler.maxSilence(!which.hasResponded);
        if (which != connection || limit == null) {
            return;
        }
        long left = limit.toNanos() - (wanted == 0 ? 0 : System.nanoTime() - which.silentSinceNanos);
        if (left <= 0) {
            which.stream.cancel("it did not respond in time", null);
            return;
        }
        try {
            which.nextCheck = timer.schedule(() -> checkSilence(which), left, TimeUnit.NANOSECONDS);
        } catch (RejectedExecutionException clientClosed) {
            // Closing the client ends the stream.
        }
    }

    /** Records a response, and returns whether it is from the current stream. */
    private synchronized boolean received(Connection which) {
        which.hasResponded = true;
        which.silentSinceNanos = System.nanoTime();
        tried.clear();
        return which == connection;
    }

    private synchronized boolean isOpen(Connection which) {
        return which == connection;
    }

    private synchronized void handled() {
        wanted--;
    }

    private synchronized boolean lost(Connection which) {
        boolean isOurs = which == connection;
        if (isOurs) {
            connection = null;
            which.stopChecks();
            tried.add(which.node);
            // Reset the backoff only if the stream stayed up for a while. A response is not enough, because a watch
            // receives a token before it can be rejected.
            if (System.nanoTime() - which.openedNanos > TimeUnit.MILLISECONDS.toNanos(BACKOFF_MILLIS.max())) {
                failures = 0;
            }
        }
        return isOurs;
    }

    private synchronized int countFailure() {
        return failures++;
    }

    private void beginAgain() {
        long delay = BACKOFF_MILLIS.jitteredDelay(countFailure(), ThreadLocalRandom.current()::nextLong);
        try {
            timer.schedule(this::start, delay, TimeUnit.MILLISECONDS);
        } catch (RejectedExecutionException clientClosed) {
            close();
            handler.closed();
        }
    }

    private final class Connection implements Transport.StreamObserver<R> {
        final Endpoint node;
        final long openedNanos = System.nanoTime();

        @SuppressWarnings("NullAway.Init") // set by start
        ClientCall<Q, R> stream;

        volatile long silentSinceNanos = openedNanos;

        // The lock of the ResumableStream guards these two.
        boolean hasResponded;

        @Nullable
        Future<?> nextCheck;

        Connection(Endpoint node) {
            this.node = node;
        }

        void stopChecks() {
            if (nextCheck != null) {
                nextCheck.cancel(false);
            }
        }

        @Override
        public void receiving() {
            silentSinceNanos = System.nanoTime();
        }

        @Override
        public void next(R response) {
            if (received(this)) {
                router.stats().responded(node);
                handler.next(response);
                // Reduce the demand only after the response is handled. If the handler throws, the stream breaks, and
                // the next stream must request this response again.
                handled();
            }
        }

        @Override
        public boolean completed() {
            boolean isEnd = isOpen(this) && handler.completed();
            if (isEnd) {
                close();
            }
            return isEnd;
        }

        @Override
        public void ended(AittaException why) {
            if (!lost(this)) {
                return;
            }
            // A node that rejects a stream is healthy.
            if (!(why instanceof AittaException.Rejected)) {
                router.stats().failed(node);
            }
            if (handler.shouldResume(why)) {
                beginAgain();
            } else {
                close();
            }
        }
    }
}
