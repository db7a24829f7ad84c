package io.aitta.client;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.proto.v1.Compare;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * The possession of a {@link Mutex}, or the leadership of an {@link Election}. It is renewed in the background until it
 * is closed or lost. Thread-safe.
 *
 * <p>The lease is renewed after each fifth of its duration. The holder considers it lost once four fifths of the
 * duration have passed since the last successful renewal was <em>sent</em>, whereas the nodes wait for the whole
 * duration after they have <em>received</em> that renewal. The last fifth is the holder's time to stop, and covers the
 * drift between the clocks.
 */
public final class Lease implements AutoCloseable {
    /** Timers stand still while the machine is suspended, so this bounds how late a loss is reported afterwards. */
    private static final long MAX_TICK_NANOS = TimeUnit.SECONDS.toNanos(1);

    private enum State {
        HELD,
        LOST,
        CLOSED
    }

    private final TableScope scope;
    private final Locks.Claimed claim;
    private final long token;
    private final Compare ifHeld;
    private final long fifthNanos;
    private final CompletableFuture<Void> lost = new CompletableFuture<>();
    /** Completes when the callbacks of {@link #lost} have returned. */
    private final CompletableFuture<Void> lossHandled = new CompletableFuture<>();

    @GuardedBy("this")
    private State state = State.HELD;

    /** When the last successful renewal was sent. */
    @GuardedBy("this")
    private long renewedNanos;

    @GuardedBy("this")
    private long nextRenewalNanos;

    /** The next run of {@link #tick}; null before {@link #keepAlive}. */
    @GuardedBy("this")
    private @Nullable Future<?> nextTick;

    /** @param sentNanos the time of {@link LeaseClock} from which the lease counts */
    Lease(TableScope scope, Locks.Claimed claim, long token, Compare ifHeld, long sentNanos) {
        this.scope = scope;
        this.claim = claim;
        this.token = token;
        this.ifHeld = ifHeld;
        fifthNanos = TimeUnit.MILLISECONDS.toNanos(claim.claim().getLeaseMillis()) / 5;
        renewedNanos = sentNanos;
        nextRenewalNanos = sentNanos + fifthNanos;
    }

    /**
     * Starts the renewals.
     *
     * @throws AittaException.Unavailable if the client is closed
     */
    Lease keepAlive() {
        scope.locks().track(claim, this::revoke);
        tick();
        return this;
    }

    /**
     * The fencing token, which is higher than that of every earlier holder. A paused process cannot notice that it has
     * lost the lock. So send the token to the resource that the lock protects, and have the resource reject any token
     * that is lower than the highest it has seen.
     */
    public long token() {
        return token;
    }

    /** Whether the lock is still held. Once false, it stays false. Needs no request. */
    public synchronized boolean isHeld() {
        return state == State.HELD && remainingNanos() > 0;
    }

    /** For how long the lock stays held if no further renewal succeeds; zero if it is not held. Needs no request. */
    public synchronized Duration remaining() {
        return Duration.ofNanos(state == State.HELD ? Math.max(0, remainingNanos()) : 0);
    }

    /**
     * Completes when the lock is lost, or when the client is closed. Does not complete if the lease was closed before.
     * Callbacks run on a thread of their own, so that a busy callback executor cannot delay them.
     */
    public CompletionStage<Void> lost() {
        return lost.minimalCompletionStage();
    }

    /**
     * Begins a transaction that succeeds only if nobody else has acquired the lock. It is fastest if its keys have
     * the same hash tag as the lock's name.
     */
    public Transaction.Builder ifHeld() {
        return Transaction.builder().when(ifHeld);
    }

    /**
     * Releases the lock, or resigns as leader. Idempotent. An interrupt does not abort it, and the thread stays
     * interrupted. After the lock was lost, it never throws, and waits for at most a second.
     *
     * @throws AittaException if the lock was held, and the cluster has not confirmed the release. The lock then becomes
     *     free when the lease expires
     */
    @Override
    public void close() {
        boolean wasHeld;
        synchronized (this) {
            if (state == State.CLOSED) {
                return;
            }
            wasHeld = isHeld();
            if (!wasHeld) {
                lose();
            }
            end(State.CLOSED);
        }
        var released = scope.locks().release(claim, scope.deadline());
        try {
            (wasHeld ? released : Locks.settled(released, Locks.COURTESY_WAIT)).join();
        } catch (CompletionException e) {
            throw AittaException.of(e).withCurrentStack();
        }
    }

    /** Ends the lease because the client is closing. The holder gets a moment to stop before the lock is released. */
    private CompletableFuture<?> revoke() {
        synchronized (this) {
            lose();
        }
        return Locks.settled(lossHandled, Locks.COURTESY_WAIT)
                .thenCompose(handled -> scope.locks().release(claim, scope.deadline()));
    }

    /**
     * Notices the expiry, or sends the renewal that is due. A failed renewal needs no handling: either a later one
     * succeeds, or the lease expires.
     */
    private void tick() {
        long now = LeaseClock.SYSTEM.nanos();
        boolean isDue;
        synchronized (this) {
            if (!isHeld()) {
                lose();
                return;
            }
            isDue = now - nextRenewalNanos >= 0;
            if (isDue) {
                nextRenewalNanos = now + fifthNanos;
            }
            long delayNanos = Math.min(nextRenewalNanos - now, remainingNanos());
            nextTick = scope.locks().schedule(this::tick, Math.min(delayNanos, MAX_TICK_NANOS));
        }
        if (isDue) {
            scope.locks().renew(claim, Duration.ofNanos(2 * fifthNanos)).whenComplete((response, failure) -> {
                if (failure == null) {
                    renewed(response.getHeld(), now);
                }
            });
        }
    }

    private synchronized void renewed(boolean held, long sentNanos) {
        if (!held) {
            lose();
        } else if (isHeld() && sentNanos - renewedNanos > 0) {
            renewedNanos = sentNanos;
        }
    }

    private synchronized long remainingNanos() {
        return renewedNanos + 4 * fifthNanos - LeaseClock.SYSTEM.nanos();
    }

    @GuardedBy("this")
    private void lose() {
        if (state == State.HELD) {
            end(State.LOST);
            scope.locks().forget(claim);
            new Thread(this::reportLoss, "aitta-lease-lost").start();
        }
    }

    private void reportLoss() {
        lost.complete(null);
        lossHandled.complete(null);
    }

    @GuardedBy("this")
    private void end(State last) {
        state = last;
        if (nextTick != null) {
            nextTick.cancel(false);
        }
    }
}
