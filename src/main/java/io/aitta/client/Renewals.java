package io.aitta.client;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;

/**
 * Decides when a {@link Lease} or a {@link KeyLease} is renewed, and when it is lost. Times are those of {@link LeaseClock}.
 * Thread-safe.
 *
 * <p>The lease is renewed after each fifth of its duration, or a little earlier. The holder considers it lost once four
 * fifths of the duration have passed since the last successful renewal was <em>sent</em>, whereas the nodes wait for the
 * whole duration after they have <em>received</em> that renewal. The last fifth is the holder's time to stop, and covers
 * the drift between the clocks.
 */
final class Renewals {
    private enum State {
        HELD,
        LOST,
        CLOSED,
        DETACHED
    }

    private final TableScope scope;
    private final Holdings.Holding holding;
    private final Router.Place place;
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

    /** The time of this object's entry in the {@link RenewalSchedule}. */
    @GuardedBy("this")
    private long wakeNanos;

    private Renewals(TableScope scope, Holdings.Holding holding, long leaseMillis, long sentNanos) {
        this.scope = scope;
        this.holding = holding;
        place = holding.place();
        fifthNanos = TimeUnit.MILLISECONDS.toNanos(leaseMillis) / 5;
        renewedNanos = sentNanos;
        nextRenewalNanos = renewalAfter(sentNanos, fifthNanos);
    }

    /**
     * @param sentNanos the time from which the lease counts
     * @throws AittaException.Unavailable if the client is closed
     */
    static Renewals start(TableScope scope, Holdings.Holding holding, long leaseMillis, long sentNanos) {
        var renewals = new Renewals(scope, holding, leaseMillis, sentNanos);
        scope.holdings().track(holding, renewals::revoke);
        renewals.sleep(LeaseClock.SYSTEM.nanos());
        return renewals;
    }

    /**
     * The time of the next renewal: a fifth later, rounded down by less than a quarter of that. So leases that were granted at
     * different times become due together. The steps are powers of two, so that this also holds for different durations.
     */
    static long renewalAfter(long sentNanos, long fifthNanos) {
        return (sentNanos + fifthNanos) & -Long.highestOneBit(fifthNanos / 4);
    }

    Holdings.Holding holding() {
        return holding;
    }

    Router.Place place() {
        return place;
    }

    /** For how long a renewal is retried. */
    Duration deadline() {
        return Duration.ofNanos(2 * fifthNanos);
    }

    synchronized boolean isHeld() {
        return remaining().isPositive();
    }

    synchronized Duration remaining() {
        long now = LeaseClock.SYSTEM.nanos();
        return Duration.ofNanos(checkHeld(now) ? endNanos() - now : 0);
    }

    CompletionStage<Void> lost() {
        return lost.minimalCompletionStage();
    }

    /** Stops the renewals, and releases the holding: see {@link Lease#close}. */
    void close() {
        boolean wasHeld;
        synchronized (this) {
            if (state == State.CLOSED || state == State.DETACHED) {
                return;
            }
            wasHeld = isHeld();
            end(State.CLOSED);
        }
        var released = scope.holdings().release(holding, scope.deadline());
        try {
            (wasHeld ? released : Holdings.settled(released, Holdings.COURTESY_WAIT)).join();
        } catch (CompletionException e) {
            throw AittaException.of(e).withCurrentStack();
        }
    }

    /** Stops the renewals, and leaves the holding to whoever renews it next. */
    synchronized void detach() {
        checkHeld(LeaseClock.SYSTEM.nanos());
        if (state != State.CLOSED) {
            end(State.DETACHED);
            scope.holdings().forget(holding);
        }
    }

    /** Ends the lease because the client is closing. The holder gets a moment to stop before the release. */
    private CompletableFuture<?> revoke() {
        synchronized (this) {
            if (state == State.DETACHED) {
                return CompletableFuture.completedFuture(true);
            }
            lose();
        }
        return Holdings.settled(lossHandled, Holdings.COURTESY_WAIT)
                .thenCompose(handled -> scope.holdings().release(holding, scope.deadline()));
    }

    /** Notices the expiry, or else schedules the next call. Returns whether the caller must send a renewal. */
    synchronized boolean wake(long now) {
        if (!checkHeld(now)) {
            return false;
        }
        boolean isDue = now >= nextRenewalNanos;
        if (isDue) {
            nextRenewalNanos = renewalAfter(now, fifthNanos);
        }
        sleep(now);
        return isDue;
    }

    private synchronized void sleep(long now) {
        if (state == State.HELD) {
            wakeNanos = Math.min(nextRenewalNanos, endNanos());
            scope.holdings().renewals().add(this, wakeNanos, now);
        }
    }

    /** Sends a renewal outside of a batch. If it fails, either a later one succeeds, or the lease expires. */
    void renewAlone() {
        long sentNanos = LeaseClock.SYSTEM.nanos();
        scope.calls().beginInternal(holding.renewal(), deadline()).thenAccept(isHeld -> {
            if (isHeld) {
                renewed(sentNanos, LeaseClock.SYSTEM.nanos());
            } else {
                lose();
            }
        });
    }

    /** @param now may be a moment ago: a read of the clock opens a file, which is too slow for each lease of a batch */
    synchronized void renewed(long sentNanos, long now) {
        if (checkHeld(now) && sentNanos > renewedNanos) {
            renewedNanos = sentNanos;
        }
    }

    /** Ends a lease whose time is up, and returns whether it is still held. */
    @GuardedBy("this")
    private boolean checkHeld(long now) {
        if (now >= endNanos()) {
            lose();
        }
        return state == State.HELD;
    }

    @GuardedBy("this")
    private long endNanos() {
        return renewedNanos + 4 * fifthNanos;
    }

    synchronized void lose() {
        if (state == State.HELD) {
            end(State.LOST);
            scope.holdings().forget(holding);
            // A client can lose 100,000 leases of keys at once. But a virtual thread waits while others compute on all
            // carriers, and the callback of a lock may be what stops them.
            Thread.Builder thread = holding instanceof Holdings.Claimed ? Thread.ofPlatform() : Thread.ofVirtual();
            thread.name("aitta-lease-lost").start(this::reportLoss);
        }
    }

    private void reportLoss() {
        lost.complete(null);
        lossHandled.complete(null);
    }

    @GuardedBy("this")
    private void end(State last) {
        state = last;
        scope.holdings().renewals().remove(this, wakeNanos);
    }
}
