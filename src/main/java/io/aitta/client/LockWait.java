package io.aitta.client;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.aitta.client.AittaException.Unavailable;
import io.aitta.proto.v1.AcquireRequest;
import io.aitta.proto.v1.AcquireResponse;
import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.LockingGrpc;
import io.aitta.proto.v1.RenewResponse;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;

/**
 * The wait of one claim for its lock: steps 1, 2 and 5 in lock.proto. A stream that fails or falls silent is reopened
 * with the same claim, which keeps its place in the queue. The wait ends with a {@link Lease}, or with a claim that is
 * released.
 */
final class LockWait implements ResumableStream.Handler<AcquireResponse> {
    /** A longer wait is sent as one without a limit. */
    private static final long MAX_WAIT_MILLIS = TimeUnit.DAYS.toMillis(365);

    /** A node may end the wait this much too early by the client's clock. */
    private static final long TIMER_TOLERANCE_NANOS = TimeUnit.MILLISECONDS.toNanos(50);

    /**
     * Before cluster version 8, a node may spend this long on removing the waiters of a failed node, before it responds to a
     * call that does not wait.
     */
    private static final Duration QUEUE_CLEANUP = Duration.ofSeconds(3);

    /** How often a late grant is renewed before the cluster counts as too slow for the lease. */
    private static final int MAX_CONFIRMATIONS = 2;

    private final TableScope scope;
    private final Holdings.Claimed claim;
    private final long startNanos = LeaseClock.SYSTEM.nanos();
    private final long endNanos;
    private final ResumableStream<AcquireRequest, AcquireResponse> stream;

    /** The grant; empty if a node has ended the wait without one. */
    private final CompletableFuture<Optional<AcquireResponse>> outcome = new CompletableFuture<>();
    /** Completes with the first response or the outcome, whichever comes first. */
    private final CompletableFuture<Void> responded = new CompletableFuture<>();

    private volatile AittaException lastFailure = Holdings.noResponse();

    /** Null until the claim is given up. */
    @GuardedBy("this")
    private @Nullable CompletableFuture<?> released;

    /** @param endNanos the {@link System#nanoTime} until which to wait */
    LockWait(TableScope scope, ByteString key, Claim claim, long endNanos) {
        this.scope = scope;
        this.claim = new Holdings.Claimed(scope.table(), key, claim);
        this.endNanos = endNanos;
        stream = scope.calls()
                .follow(
                        LockingGrpc.getAcquireMethod(),
                        this::request,
                        this.claim.place(),
                        Router.Preference.PRIMARY,
                        this);
        outcome.whenComplete((grant, failure) -> responded.complete(null));
    }

    private AcquireRequest request() {
        var request = AcquireRequest.newBuilder()
                .setTable(claim.table())
                .setKey(claim.key())
                .setClaim(claim.claim());
        long millis = Math.max(0, TimeUnit.NANOSECONDS.toMillis(endNanos - System.nanoTime() + 999_999));
        return (millis > MAX_WAIT_MILLIS ? request : request.setWaitMillis(millis)).build();
    }

    /**
     * Waits for the lock. Call this once.
     *
     * @param isPatient whether to wait even if no node responds at first
     * @return empty if the time is up, or if the lock was granted and lost again
     */
    Optional<Lease> await(boolean isPatient) throws InterruptedException {
        scope.holdings().track(claim, this::abortForClose);
        boolean needsRelease = true;
        try {
            stream.request(1);
            stream.start();
            long deadlineNanos = RetryingInvoker.nanos(scope.deadline());
            if (!isPatient
                    && !isDoneWithin(responded, deadlineNanos + allowedDelay().toNanos())) {
                throw lastFailure.withCurrentStack();
            }
            if (!isDoneWithin(outcome, Math.max(0, endNanos - System.nanoTime()) + deadlineNanos)) {
                return Optional.empty();
            }
            Optional<AcquireResponse> grant = outcome.join();
            if (grant.isEmpty()) {
                needsRelease = false;
                scope.holdings().forget(claim);
                return Optional.empty();
            }
            Optional<Lease> lease = confirm(grant.get());
            needsRelease = lease.isEmpty();
            return lease;
        } catch (ExecutionException e) {
            throw AittaException.of(e).withCurrentStack();
        } finally {
            if (needsRelease) {
                Holdings.settled(abort(), Holdings.COURTESY_WAIT).join();
            }
        }
    }

    private static boolean isDoneWithin(CompletableFuture<?> future, long nanos)
            throws InterruptedException, ExecutionException {
        try {
            future.get(nanos, TimeUnit.NANOSECONDS);
            return true;
        } catch (TimeoutException e) {
            return false;
        }
    }

    /**
     * Turns a grant into a lease. The client cannot know when the lock was granted, so the lease counts from the start of
     * the wait, or else from a renewal.
     *
     * @return empty if the lock is lost, or if the cluster has become unavailable and there is time to wait again
     */
    private Optional<Lease> confirm(AcquireResponse grant) throws InterruptedException, ExecutionException {
        long leaseNanos = TimeUnit.MILLISECONDS.toNanos(claim.claim().getLeaseMillis());
        long sentNanos = startNanos;
        long token = grant.getToken();
        for (int renewals = 0;
                LeaseClock.SYSTEM.nanos() - sentNanos > leaseNanos / (renewals == 0 ? 5 : 2);
                renewals++) {
            if (renewals == MAX_CONFIRMATIONS) {
                throw new Unavailable(ErrorReason.DEADLINE_EXCEEDED, "the cluster responds too slowly for this lease");
            }
            sentNanos = LeaseClock.SYSTEM.nanos();
            RenewResponse renewal = renew();
            if (!renewal.getHeld()) {
                return Optional.empty();
            }
            token = renewal.getToken();
        }
        return Optional.of(new Lease(scope, claim, token, grant.getIfHeld(), sentNanos));
    }

    private RenewResponse renew() throws InterruptedException, ExecutionException {
        try {
            return scope.calls()
                    .beginInternal(claim.renewal(response -> response), scope.deadline())
                    .get();
        } catch (ExecutionException e) {
            if (AittaException.of(e).retryAfter().isEmpty() || endNanos - System.nanoTime() <= 0) {
                throw e;
            }
            return RenewResponse.getDefaultInstance(); // the lock counts as lost
        }
    }

    private CompletableFuture<?> abortForClose() {
        CompletableFuture<?> release = abort();
        // Fail the wait only now, because the release first waits for a response.
        return release.whenComplete((_, failure) -> closed());
    }

    /**
     * Gives up the claim. The release waits for the stream's first response: it goes over another connection, and would
     * do nothing if it overtook the request for the lock.
     */
    private synchronized CompletableFuture<?> abort() {
        if (released == null) {
            released = Holdings.settled(responded, Holdings.COURTESY_WAIT).thenCompose(_ -> {
                stream.close();
                return scope.holdings().release(claim, scope.deadline());
            });
        }
        return released;
    }

    @Override
    public void next(AcquireResponse response) {
        responded.complete(null);
        stream.request(1);
        if (response.getAcquired()) {
            // The node ends the stream. A cancellation could look to it as if the grant had not arrived.
            outcome.complete(Optional.of(response));
        }
    }

    @Override
    public boolean completed() {
        // Before the time is up, only a proxy or a stopping node ends the stream without a grant.
        if (endNanos - System.nanoTime() <= TIMER_TOLERANCE_NANOS) {
            outcome.complete(Optional.empty());
        }
        return outcome.isDone();
    }

    @Override
    public Duration maxSilence(boolean isFirst) {
        return Holdings.maxSilence(isFirst, scope.deadline()).plus(allowedDelay());
    }

    private Duration allowedDelay() {
        return endNanos - System.nanoTime() <= 0 ? QUEUE_CLEANUP : Duration.ZERO;
    }

    @Override
    public boolean shouldResume(AittaException why) {
        lastFailure = why;
        if (why.retryAfter().isEmpty()) {
            outcome.completeExceptionally(why);
        }
        return !outcome.isDone();
    }

    @Override
    public void closed() {
        outcome.completeExceptionally(Holdings.clientClosed());
    }
}
