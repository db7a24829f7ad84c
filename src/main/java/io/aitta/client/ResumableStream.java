package io.aitta.client;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.client.transport.Transport;
import io.aitta.common.Backoff;
import io.grpc.ClientCall;
import io.grpc.MethodDescriptor;
import java.util.Set;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * A server stream that survives the loss of a node. It is reopened after a backoff, possibly on another node, and
 * resumes where it left off. It runs until it is closed, its handler stops it, or the client is closed. Thread-safe.
 */
final class ResumableStream<Q, R> {
    private static final Backoff BACKOFF_MILLIS = new Backoff(50, 2_000);

    /** Receives the responses. The methods are called on a transport thread, one at a time. */
    interface Handler<R> {
        void next(R response);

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
    private final Handler<R> handler;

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
            Handler<R> handler) {
        this.transport = transport;
        this.router = router;
        this.timer = timer;
        this.method = method;
        this.request = request;
        this.place = place;
        this.handler = handler;
    }

    /** Opens the stream. Responses arrive only after {@link #request}. */
    synchronized void start() {
        if (!stopped) {
            connection = new Connection(router.pick(place, Router.Preference.NEAREST, Set.of()));
            connection.stream = transport.open(connection.node, method, request.get(), connection);
            if (wanted > 0) {
                connection.stream.request(wanted);
            }
        }
    }

    synchronized void request(int more) {
        wanted += more;
        if (connection != null) {
            connection.stream.request(more);
        }
    }

    /** Cancels the stream for good. Idempotent. */
    synchronized void close() {
        stopped = true;
        if (connection != null) {
            connection.stream.cancel("the watch was closed", null);
            connection = null;
        }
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

        Connection(Endpoint node) {
            this.node = node;
        }

        @Override
        public void next(R response) {
            if (isOpen(this)) {
                router.stats().responded(node);
                handler.next(response);
                // Reduce the demand only after the response is handled. If the handler throws, the stream breaks, and
                // the next stream must request this response again.
                handled();
            }
        }

        @Override
        public void ended(AittaException why) {
            if (!lost(this)) {
                return;
            }
            router.stats().failed(node);
            if (handler.shouldResume(why)) {
                beginAgain();
            } else {
                close();
            }
        }
    }
}
