package io.aitta.client;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import com.google.protobuf.DescriptorProtos.MethodOptions.IdempotencyLevel;
import com.google.protobuf.Message;
import io.aitta.client.AittaException.Unavailable;
import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.KeepAliveRequest;
import io.aitta.proto.v1.KeepAliveResponse;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.LockingGrpc;
import io.aitta.proto.v1.ReleaseRequest;
import io.aitta.proto.v1.RenewRequest;
import io.aitta.proto.v1.RenewResponse;
import io.aitta.proto.v1.RevokeLeaseRequest;
import io.grpc.MethodDescriptor;
import java.time.Duration;
import java.util.HexFormat;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.regex.Pattern;

/**
 * The locks and leases that a client holds or waits for, so that closing the client can release them, and the calls that
 * renew and release them. Futures complete on a client thread. Thread-safe.
 */
final class Holdings {
    /** How long a thread waits for a step whose failure it would not report. The step continues afterwards. */
    static final Duration COURTESY_WAIT = Duration.ofSeconds(1);

    private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(3);

    /** What the nodes keep for a client for as long as the client renews it. */
    sealed interface Holding {
        /** Where it is stored. */
        Router.Place place();

        /** A new call that renews it. The result is false if it has ended. */
        RetryableCall<?, ?, Boolean> renewal();

        /** A new call that ends it. */
        RetryableCall<?, ?, Void> release();
    }

    /** A claim on the lock with this key. */
    record Claimed(String table, ByteString key, Claim claim) implements Holding {
        @Override
        public Router.Place place() {
            return new Router.Place(table, key.toByteArray());
        }

        @Override
        public RetryableCall<?, ?, Boolean> renewal() {
            return renewal(RenewResponse::getHeld);
        }

        <T> RetryableCall<?, ?, T> renewal(Function<RenewResponse, T> result) {
            var request = RenewRequest.newBuilder().setTable(table).setKey(key).setClaim(claim);
            return call(LockingGrpc.getRenewMethod(), place(), request, result);
        }

        @Override
        public RetryableCall<?, ?, Void> release() {
            var request =
                    ReleaseRequest.newBuilder().setTable(table).setKey(key).setClaim(claim);
            return call(LockingGrpc.getReleaseMethod(), place(), request, _ -> null);
        }
    }

    /** The lease of keys with this id. */
    record Granted(String table, String id) implements Holding {
        /** An id is a hexadecimal number whose first 16 bits are a zero, the slot, and one more. */
        private static final Pattern WITH_SLOT = Pattern.compile("[0-7][0-9a-f]{15}");

        /** An id of another form, as from before cluster version 8, goes to any node, which forwards the call. */
        @Override
        public Router.Place place() {
            return new Router.Place(
                    table, WITH_SLOT.matcher(id).matches() ? HexFormat.fromHexDigits(id, 0, 4) >> 1 : 0);
        }

        @Override
        public RetryableCall<?, ?, Boolean> renewal() {
            return renewal(KeepAliveResponse::getAlive);
        }

        <T> RetryableCall<?, ?, T> renewal(Function<KeepAliveResponse, T> result) {
            var request = KeepAliveRequest.newBuilder().setTable(table).setLease(id);
            // An extension without a response does no harm, so it is reported as a failure, and not as an unknown
            // outcome.
            return new RetryableCall.Single<>(
                    KvGrpc.getKeepAliveMethod(), IdempotencyLevel.NO_SIDE_EFFECTS, place(), request, result);
        }

        @Override
        public RetryableCall<?, ?, Void> release() {
            var request = RevokeLeaseRequest.newBuilder().setTable(table).setLease(id);
            return call(KvGrpc.getRevokeLeaseMethod(), place(), request, _ -> null);
        }
    }

    private final RetryingInvoker calls;
    private final ScheduledExecutorService timer;
    private final RenewalSchedule renewals;

    /**
     * For each holding, the function that ends it. Its future completes when the holding is released. Equal holdings are
     * separate entries, because a client can take over a lease that it holds already.
     */
    @GuardedBy("this")
    private final IdentityHashMap<Holding, Supplier<CompletableFuture<?>>> open = new IdentityHashMap<>();

    @GuardedBy("this")
    private boolean isClosed;

    Holdings(RetryingInvoker calls, ScheduledExecutorService timer) {
        this.calls = calls;
        this.timer = timer;
        renewals = new RenewalSchedule(calls, timer);
    }

    RenewalSchedule renewals() {
        return renewals;
    }

    synchronized boolean isClosed() {
        return isClosed;
    }

    /**
     * Sets what closing the client does with a holding, until that is released or forgotten.
     *
     * @throws Unavailable if the client is closed
     */
    synchronized void track(Holding holding, Supplier<CompletableFuture<?>> abort) {
        if (isClosed) {
            throw clientClosed();
        }
        open.put(holding, abort);
    }

    synchronized void forget(Holding holding) {
        open.remove(holding);
    }

    CompletableFuture<?> release(Holding holding, Duration deadline) {
        var released = calls.beginInternal(holding.release(), deadline);
        synchronized (this) {
            open.put(holding, () -> released);
        }
        return released.whenComplete((response, failure) -> forget(holding));
    }

    private static <Q, R, T> RetryableCall<Q, R, T> call(
            MethodDescriptor<Q, R> method, Router.Place place, Message.Builder request, Function<R, T> result) {
        return new RetryableCall.Single<>(method, IdempotencyLevel.IDEMPOTENT, place, request, result);
    }

    /** Runs a task on the client's timer, which no callback of the application can delay. */
    Future<?> schedule(Runnable task, long delayNanos) {
        try {
            return timer.schedule(task, delayNanos, TimeUnit.NANOSECONDS);
        } catch (RejectedExecutionException e) {
            return CompletableFuture.failedFuture(e); // closing the client has ended all leases and streams
        }
    }

    /** Ends all holdings, and waits for their release. One that is not released in time expires. */
    void close() {
        List<Supplier<CompletableFuture<?>>> aborts;
        synchronized (this) {
            isClosed = true;
            aborts = List.copyOf(open.values());
        }
        if (!aborts.isEmpty()) {
            var releases = aborts.stream().map(Supplier::get).toArray(CompletableFuture<?>[]::new);
            settled(CompletableFuture.allOf(releases), CLOSE_TIMEOUT).join();
        }
    }

    /** Returns a future that succeeds when this one is done in any way, or at the timeout. */
    static CompletableFuture<Boolean> settled(CompletableFuture<?> future, Duration timeout) {
        return future.handle((result, failure) -> true)
                .completeOnTimeout(false, timeout.toNanos(), TimeUnit.NANOSECONDS);
    }

    /** The first response of a stream is due at once. It gets half of the deadline, so that another node can be tried. */
    static Duration maxSilence(boolean isFirst, Duration deadline) {
        Duration half = deadline.dividedBy(2);
        return isFirst && half.compareTo(ResumableStream.HEARTBEAT_TIMEOUT) < 0
                ? half
                : ResumableStream.HEARTBEAT_TIMEOUT;
    }

    static Unavailable clientClosed() {
        return new Unavailable(ErrorReason.CLIENT_CLOSED, "the client is closed");
    }

    static Unavailable noResponse() {
        return new Unavailable(ErrorReason.DEADLINE_EXCEEDED, "no node responded in time");
    }
}
