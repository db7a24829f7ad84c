package io.aitta.client;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import com.google.protobuf.DescriptorProtos.MethodOptions.IdempotencyLevel;
import com.google.protobuf.Message;
import io.aitta.client.AittaException.Unavailable;
import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.LockingGrpc;
import io.aitta.proto.v1.ReleaseRequest;
import io.aitta.proto.v1.RenewRequest;
import io.aitta.proto.v1.RenewResponse;
import io.grpc.MethodDescriptor;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * The claims for which a client waits or holds a lock, so that closing the client can release them, and the unary calls
 * of the lock service. Futures complete on a client thread. Thread-safe.
 */
final class Locks {
    /** How long a thread waits for a step whose failure it would not report. The step continues afterwards. */
    static final Duration COURTESY_WAIT = Duration.ofSeconds(1);

    private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(3);

    /** A claim on the lock with this key. */
    record Claimed(String table, ByteString key, Claim claim) {
        Router.Place place() {
            return new Router.Place(table, key.toByteArray());
        }
    }

    private final RetryingInvoker calls;
    private final ScheduledExecutorService timer;

    /** For each claim, the function that gives it up. Its future completes when the claim is released. */
    @GuardedBy("this")
    private final Map<Claimed, Supplier<CompletableFuture<?>>> open = new HashMap<>();

    @GuardedBy("this")
    private boolean isClosed;

    Locks(RetryingInvoker calls, ScheduledExecutorService timer) {
        this.calls = calls;
        this.timer = timer;
    }

    /**
     * Sets what closing the client does with a claim, until the claim is released or forgotten.
     *
     * @throws Unavailable if the client is closed
     */
    synchronized void track(Claimed claim, Supplier<CompletableFuture<?>> abort) {
        if (isClosed) {
            throw clientClosed();
        }
        open.put(claim, abort);
    }

    synchronized void forget(Claimed claim) {
        open.remove(claim);
    }

    CompletableFuture<RenewResponse> renew(Claimed claim, Duration deadline) {
        var request = RenewRequest.newBuilder()
                .setTable(claim.table())
                .setKey(claim.key())
                .setClaim(claim.claim());
        return call(LockingGrpc.getRenewMethod(), claim, request, deadline);
    }

    CompletableFuture<?> release(Claimed claim, Duration deadline) {
        var request = ReleaseRequest.newBuilder()
                .setTable(claim.table())
                .setKey(claim.key())
                .setClaim(claim.claim());
        var released = call(LockingGrpc.getReleaseMethod(), claim, request, deadline);
        synchronized (this) {
            open.put(claim, () -> released);
        }
        return released.whenComplete((response, failure) -> forget(claim));
    }

    private <Q, R> CompletableFuture<R> call(
            MethodDescriptor<Q, R> method, Claimed claim, Message.Builder request, Duration deadline) {
        return calls.beginInternal(
                new RetryableCall.Single<>(
                        method, IdempotencyLevel.IDEMPOTENT, claim.place(), request, Function.<R>identity()),
                deadline);
    }

    /** Runs a task on the client's timer, which no callback of the application can delay. */
    Future<?> schedule(Runnable task, long delayNanos) {
        try {
            return timer.schedule(task, delayNanos, TimeUnit.NANOSECONDS);
        } catch (RejectedExecutionException e) {
            return CompletableFuture.failedFuture(e); // closing the client has ended all leases and streams
        }
    }

    /** Gives up all claims, and waits for their release. A claim that is not released in time expires. */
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
