package io.aitta.client;

import com.google.protobuf.DescriptorProtos.MethodOptions.IdempotencyLevel;
import io.aitta.client.AittaException.OutcomeUnknown;
import io.aitta.client.AittaException.Rejected;
import io.aitta.client.AittaException.Unavailable;
import io.aitta.client.transport.Transport;
import io.aitta.common.Backoff;
import io.aitta.common.SlotMap;
import io.aitta.proto.v1.AdminGrpc;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.GetTimeRequest;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.RequestHeader;
import io.aitta.proto.v1.ResponseHeader;
import io.aitta.proto.v1.Topology;
import io.grpc.MethodDescriptor;
import java.time.Duration;
import java.time.Instant;
import java.util.HashSet;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Sends calls: chooses the node, retries where that is safe and can help, and updates the router from the replies. A
 * call completes with its response, at its deadline, or when the retry budget is exhausted.
 */
final class RetryingInvoker {
    /** A longer deadline stands for no deadline. It is shortened, so that sums of nanoseconds cannot overflow. */
    private static final Duration MAX_DEADLINE = Duration.ofDays(10_000);

    private static final Backoff BACKOFF_MILLIS = new Backoff(20, 500);
    /**
     * The minimum timeout of an attempt. Most attempts get half of the remaining time, so that a silent node cannot use
     * all of it.
     */
    private static final long MIN_ATTEMPT_TIMEOUT_NANOS = TimeUnit.MILLISECONDS.toNanos(500);

    /** No attempt is started with less time left, because it would time out and mask the previous attempt's error. */
    private static final long MIN_TIME_LEFT_NANOS = TimeUnit.MILLISECONDS.toNanos(50);

    private static final Set<ErrorReason> NODE_UNAVAILABLE =
            Set.of(ErrorReason.UNREACHABLE, ErrorReason.STOPPING, ErrorReason.DISK_STALLED);
    private static final Duration PAUSE_WHEN_FULL = Duration.ofMillis(50);
    private static final Duration REFRESH_TIMEOUT = Duration.ofSeconds(2);

    private final Transport transport;
    private final Router router;
    private final RetryBudget budget;
    private final ScheduledExecutorService timer;
    private final Executor callbacks;
    private final ClientMetrics metrics;
    private final int maxPendingCalls;
    /** The calls of the application that have not completed. */
    private final AtomicInteger pendingCalls = new AtomicInteger();

    private final Runnable onFirstCall;
    private final SessionWatermarks seen = new SessionWatermarks(SessionWatermarks.MAX_POSITIONS);
    private final AtomicBoolean begun = new AtomicBoolean();
    private final AtomicBoolean refreshing = new AtomicBoolean();
    /**
     * The highest topology epoch that any reply has reported. While the router's topology is older, the router may not
     * know all partitions, so a SESSION read sends every log position that it has for the table.
     */
    private final AtomicLong newestEpoch = new AtomicLong();

    private volatile boolean closed;

    /** @param onFirstCall runs once, before the first call */
    RetryingInvoker(
            Transport transport,
            Router router,
            RetryBudget budget,
            ScheduledExecutorService timer,
            Executor callbacks,
            ClientMetrics metrics,
            int maxPendingCalls,
            Runnable onFirstCall) {
        this.transport = transport;
        this.router = router;
        this.budget = budget;
        this.timer = timer;
        this.callbacks = callbacks;
        this.metrics = metrics;
        this.maxPendingCalls = maxPendingCalls;
        this.onFirstCall = onFirstCall;
    }

    /** The executor for all code of the application that a response or a change sets off. */
    Executor callbacks() {
        return callbacks;
    }

    /** Starts a call of the application. If the future fails, it is always with an {@link AittaException}. */
    <Q, R, T> AittaFuture<T> begin(RetryableCall<Q, R, T> call, Duration deadline) {
        var attempts = new Attempts<>(call, deadline, true);
        if (pendingCalls.incrementAndGet() > maxPendingCalls) {
            String message = "the client already has its limit of " + maxPendingCalls
                    + " pending calls; wait for some to complete, or raise maxPendingCalls";
            attempts.abort(new Rejected(
                    Rejected.Kind.EXHAUSTED, ErrorReason.OVERLOADED, message, PAUSE_WHEN_FULL, Map.of(), null));
        } else {
            runOnFirstCall();
            attempts.next();
        }
        return call.idempotency == IdempotencyLevel.NO_SIDE_EFFECTS
                ? AittaFuture.ofRead(attempts.result, callbacks)
                : AittaFuture.of(attempts.result, callbacks);
    }

    /**
     * Starts a call that the client itself needs, such as the renewal of a lease. The limit on pending calls does not
     * apply, and the future completes on a client thread.
     */
    <Q, R, T> CompletableFuture<T> beginInternal(RetryableCall<Q, R, T> call, Duration deadline) {
        runOnFirstCall();
        var attempts = new Attempts<>(call, deadline, false);
        attempts.next();
        return attempts.result;
    }

    static RetryableCall<?, ?, Instant> clusterTime() {
        return new RetryableCall.Single<>(
                KvGrpc.getGetTimeMethod(),
                IdempotencyLevel.NO_SIDE_EFFECTS,
                null,
                GetTimeRequest.newBuilder(),
                response -> Instant.ofEpochMilli(response.getNowMillis()));
    }

    /** Converts a deadline or a timeout. The sum of a few results does not overflow. */
    static long nanos(Duration duration) {
        return duration.isNegative() ? 0 : (duration.compareTo(MAX_DEADLINE) < 0 ? duration : MAX_DEADLINE).toNanos();
    }

    /** Creates a stream that survives the loss of a node. It is not started yet. */
    <Q, R> ResumableStream<Q, R> follow(
            MethodDescriptor<Q, R> method,
            Supplier<Q> request,
            Router.@Nullable Place place,
            Router.Preference preference,
            ResumableStream.Handler<R> handler) {
        runOnFirstCall();
        return new ResumableStream<>(transport, router, timer, method, request, place, preference, handler);
    }

    private void runOnFirstCall() {
        if (!begun.get() && begun.compareAndSet(false, true)) {
            onFirstCall.run();
        }
    }

    /** Stops all calls. Those in flight fail at their next step. */
    void close() {
        closed = true;
    }

    /** Adopts a topology if it is newer than the current one. */
    void learn(Topology topology) {
        router.learn(topology);
        seen.forgetOthersThan(topology);
    }

    /**
     * Returns the consistency to send with a read. SESSION is upgraded to STRONG once the client has seen more
     * partitions than it can remember log positions for.
     */
    Consistency effective(String table, Consistency asked) {
        return seen.isFull() && followsPositions(table, asked) ? Consistency.STRONG : asked;
    }

    /**
     * Returns whether a read may have SESSION consistency, and so must carry log positions. This includes a read that
     * uses the table's default while that default is not known yet.
     */
    private boolean followsPositions(String table, Consistency consistency) {
        ReadConsistency level = level(table, consistency);
        return level == ReadConsistency.READ_CONSISTENCY_SESSION
                || level == ReadConsistency.READ_CONSISTENCY_UNSPECIFIED;
    }

    /**
     * Returns the level that the read asks for, or else the table's default; UNSPECIFIED if that default is unknown.
     */
    private ReadConsistency level(String table, Consistency asked) {
        return asked.level() == ReadConsistency.READ_CONSISTENCY_UNSPECIFIED
                ? router.defaultConsistency(table)
                : asked.level();
    }

    private Router.Preference preference(RetryableCall<?, ?, ?> call) {
        if (call.consistency == null) {
            return Router.Preference.PRIMARY;
        }
        ReadConsistency level = level(call.keyPlace().table(), call.consistency);
        return level == ReadConsistency.READ_CONSISTENCY_SESSION || level == ReadConsistency.READ_CONSISTENCY_EVENTUAL
                ? Router.Preference.NEAREST
                : Router.Preference.PRIMARY;
    }

    private RequestHeader header(RetryableCall<?, ?, ?> call) {
        var header = RequestHeader.newBuilder().setEpoch(router.epoch()).setSnapshot(call.snapshot);
        if (call.ticket != null) {
            header.setSession(call.ticket.stamp());
        } else if (call.isFast) {
            header.setAcknowledgement(io.aitta.proto.v1.Acknowledgement.ACKNOWLEDGEMENT_FAST);
        }
        if (call.consistency != null && followsPositions(call.keyPlace().table(), call.consistency)) {
            String table = call.keyPlace().table();
            SlotMap slots = header.getEpoch() < newestEpoch.get() ? null : router.slots(table);
            seen.addTo(header, table, slots == null ? null : router.withAncestors(table, call.partitions(slots)));
        }
        return header.build();
    }

    private void learn(@Nullable ResponseHeader header, Router.@Nullable Place place) {
        if (header == null || place == null) {
            return; // not a key operation
        }
        seen.learn(place.table(), header.getPositionsList());
        if (header.getEpoch() > router.epoch()) {
            newestEpoch.accumulateAndGet(header.getEpoch(), Math::max);
            if (header.hasRoute()) {
                router.learn(place.table(), header.getRoute());
            }
            refresh(Set.of());
        }
    }

    /**
     * Fetches the topology in the background, because the node serving the topology watch may lag behind. Only one
     * fetch runs at a time. If it fails, the next reply can start another one.
     *
     * @param failed the nodes to avoid: an isolated node would not report its own failure
     */
    private void refresh(Set<Endpoint> failed) {
        if (closed || !refreshing.compareAndSet(false, true)) {
            return;
        }
        Endpoint node = router.pick(null, Router.Preference.PRIMARY, failed);
        var request = GetTopologyRequest.getDefaultInstance();
        transport
                .call(node, AdminGrpc.getGetTopologyMethod(), request, REFRESH_TIMEOUT, false)
                .whenComplete((topology, failure) -> {
                    refreshing.set(false);
                    if (failure == null) {
                        learn(topology);
                    } else {
                        router.stats().failed(node);
                    }
                });
    }

    /** The attempts of one call. They run sequentially, so no lock is needed. */
    private final class Attempts<Q, R, T> {
        final CompletableFuture<T> result = new CompletableFuture<>();
        private final RetryableCall<Q, R, T> call;
        private final long startNanos = System.nanoTime();
        private final long deadlineNanos;
        /** Whether the call counts towards {@link #pendingCalls}. */
        private final boolean isCounted;

        private final Router.Preference preference;
        /**
         * The nodes that this call has tried. The set is cleared when no better candidate is left, so they are tried
         * again.
         */
        private Set<Endpoint> tried = Set.of();

        private int tries;
        private boolean hasEnded;
        /** Whether an attempt got no reply, so that a node may have executed it. */
        private boolean isOutcomeUnknown;

        Attempts(RetryableCall<Q, R, T> call, Duration deadline, boolean isCounted) {
            this.call = call;
            this.deadlineNanos = startNanos + nanos(deadline);
            this.isCounted = isCounted;
            this.preference = preference(call);
            metrics.callStarted(call.name(), call.table());
        }

        void next() {
            if (closed) {
                abort(new Unavailable(ErrorReason.CLIENT_CLOSED, "the client is closed"));
            } else if (call.ticket == null || call.ticket.start().isKnown()) {
                send();
            } else {
                sendWhenStarted(call.ticket.start());
            }
        }

        private void sendWhenStarted(SessionStart start) {
            long left = deadlineNanos - System.nanoTime();
            var started = new CompletableFuture<Void>();
            boolean fetches = start.enqueue(started);
            started.whenComplete((_, failure) -> guarded(() -> {
                if (failure == null) {
                    send();
                } else if (failure instanceof TimeoutException) {
                    abort(new Unavailable(
                            ErrorReason.DEADLINE_EXCEEDED, "no node responded in time; the write was not sent"));
                } else if (fetches) {
                    abort(AittaException.of(failure));
                } else {
                    // Another write fetched the start time of the write session, under its own deadline. This write may
                    // still have time to retry.
                    tries++;
                    retry(AittaException.of(failure));
                }
            }));
            if (fetches) {
                beginInternal(clusterTime(), Duration.ofNanos(left))
                        .thenApply(Instant::toEpochMilli)
                        .whenComplete(start::fetched);
            } else {
                started.orTimeout(left, TimeUnit.NANOSECONDS);
            }
        }

        private void send() {
            if (result.isCancelled()) {
                abort(new Unavailable(ErrorReason.INTERRUPTED, "the call was cancelled"));
                return;
            }
            long now = System.nanoTime();
            Endpoint node = pick();
            boolean changes = call.idempotency != IdempotencyLevel.NO_SIDE_EFFECTS;
            transport
                    .call(node, call.method, call.request(header(call)), attemptTimeout(node, now), changes)
                    .whenComplete((reply, failure) -> guarded(() -> {
                        if (failure == null) {
                            responded(node, reply, now);
                        } else {
                            markTried(node);
                            failed(node, AittaException.of(failure));
                        }
                    }));
        }

        /**
         * Runs a callback and fails the call if it throws, so that a client bug cannot leave the caller waiting
         * forever.
         */
        private void guarded(Runnable callback) {
            try {
                callback.run();
            } catch (RuntimeException e) {
                fail(AittaException.of(e));
            }
        }

        private Endpoint pick() {
            if (!tried.isEmpty() && !router.hasMoreThan(tried)) {
                tried.clear();
            }
            if (tries++ > 0) {
                metrics.callRetried(call.name(), call.table());
            }
            return router.pick(call.place, preference, tried);
        }

        /**
         * Returns the timeout of one attempt. A node that has not responded lately gets a short one at first, so that a
         * few silent nodes do not use up the deadline.
         */
        private Duration attemptTimeout(Endpoint node, long now) {
            long left = Math.max(1, deadlineNanos - now);
            if (call.idempotency == IdempotencyLevel.IDEMPOTENCY_UNKNOWN) {
                return Duration.ofNanos(left);
            }
            long some = router.stats().isResponding(node) ? left / 2 : MIN_ATTEMPT_TIMEOUT_NANOS * tries;
            return Duration.ofNanos(Math.min(left, Math.max(MIN_ATTEMPT_TIMEOUT_NANOS, Math.min(some, left / 2))));
        }

        /** Allocates the set lazily, because most calls succeed on the first attempt. */
        private void markTried(Endpoint node) {
            tried = tried.isEmpty() ? new HashSet<>() : tried;
            tried.add(node);
        }

        private void responded(Endpoint node, R reply, long startedNanos) {
            router.stats().responded(node);
            if (preference == Router.Preference.NEAREST) {
                router.stats().took(node, System.nanoTime() - startedNanos);
            }
            learn(call.header(reply), call.place);
            Optional<AittaException> again = call.onResponse(reply, isOutcomeUnknown);
            if (again.isEmpty()) {
                succeed(call.result());
            } else {
                markTried(node);
                retry(again.get());
            }
        }

        private void failed(Endpoint node, AittaException error) {
            boolean silent = error instanceof OutcomeUnknown || error.reason() == ErrorReason.DEADLINE_EXCEEDED;
            if (silent || isNodeUnavailable(error)) {
                router.stats().failed(node);
            }
            isOutcomeUnknown |= error instanceof OutcomeUnknown;
            if (!(error instanceof Rejected)) {
                refresh(tried);
            }
            retry(error);
        }

        private void retry(AittaException error) {
            boolean isSessionOver = call.ticket != null && call.ticket.isSessionUnusable(error);
            boolean isInNewSession = isSessionOver && !isOutcomeUnknown && call.ticket != null && call.ticket.renew();
            if (isInNewSession) {
                next();
                return;
            }
            boolean safe = call.idempotency != IdempotencyLevel.IDEMPOTENCY_UNKNOWN || !isOutcomeUnknown;
            // A write to several partitions was applied in part, and one partition has forgotten the write session. A
            // retry in the same session cannot finish the write.
            boolean isForgotten = isSessionOver && error instanceof OutcomeUnknown;
            if (error.retryAfter().isEmpty() || isForgotten || !safe) {
                abort(error);
                return;
            }
            boolean elsewhere = isNodeUnavailable(error) && router.hasMoreThan(tried);
            long delay = elsewhere
                    ? 0
                    : Math.max(
                            error.retryAfter().get().toMillis(),
                            BACKOFF_MILLIS.jitteredDelay(tries - 1, ThreadLocalRandom.current()::nextLong));
            long left = deadlineNanos - System.nanoTime() - TimeUnit.MILLISECONDS.toNanos(delay);
            // The retry budget protects a struggling cluster. SESSION_FULL is exempt: it only means that this client
            // has more unacknowledged writes than its write session can hold.
            boolean isExemptFromBudget = elsewhere || error.reason() == ErrorReason.SESSION_FULL;
            if (left < MIN_TIME_LEFT_NANOS || !isExemptFromBudget && !budget.tryAcquire(System.nanoTime())) {
                abort(error);
                return;
            }
            try {
                timer.schedule(this::next, delay, TimeUnit.MILLISECONDS);
            } catch (RejectedExecutionException e) {
                abort(error); // the client was closed
            }
        }

        /** Returns whether only this node is unavailable, so that another one can be tried immediately. */
        private static boolean isNodeUnavailable(AittaException error) {
            return NODE_UNAVAILABLE.contains(error.reason());
        }

        private void abort(AittaException why) {
            try {
                succeed(call.abort(isOutcomeUnknown ? why.afterLostTry() : why, isOutcomeUnknown));
            } catch (AittaException e) {
                fail(e);
            }
        }

        private void succeed(T value) {
            end(null);
            result.complete(value);
        }

        private void fail(AittaException failure) {
            end(failure);
            result.completeExceptionally(failure);
        }

        /** Runs before the result is known, so that a caller who then makes another call is below the limit. */
        private void end(@Nullable AittaException failure) {
            if (!hasEnded) {
                hasEnded = true;
                call.end();
                if (isCounted) {
                    pendingCalls.decrementAndGet();
                }
                metrics.callCompleted(call.name(), call.table(), System.nanoTime() - startNanos, failure);
            }
        }
    }
}
