package io.aitta.client;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Renews a {@link Lease} or a {@link KeyLease} in the background, and decides when it is lost. Thread-safe.
 *
 * <p>The lease is renewed after each fifth of its duration. The holder considers it lost once four fifths of the
 * duration have passed since the last successful renewal was <em>sent</em>, whereas the nodes wait for the whole
 * duration after they have <em>received</em> that renewal. The last fifth is the holder's time to stop, and covers the
 * drift between the clocks.
 */
final class Renewals {
    /** Timers stand still while the machine is suspended, so this bounds how late a loss is reported afterwards. */
    private static final long MAX_TICK_NANOS = TimeUnit.SECONDS.toNanos(1);

    private enum State {
        HELD,
        LOST,
        CLOSED
    }

    private final TableScope scope;
    private final Holdings.Holding holding;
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

    /** The next run of {@link #tick}; null before the first. */
    @GuardedBy("this")
    private @Nullable Future<?> nextTick;

    private Renewals(TableScope scope, Holdings.Holding holding, long leaseMillis, long sentNanos) {
        this.scope = scope;
        this.holding = holding;
        fifthNanos = TimeUnit.MILLISECONDS.toNanos(leaseMillis) / 5;
        renewedNanos = sentNanos;
        nextRenewalNanos = sentNanos + fifthNanos;
    }

    /**
     * @param sentNanos the time of {@link LeaseClock} from which the lease counts
     * @throws AittaException.Unavailable if the client is closed
     */
    static Renewals start(TableScope scope, Holdings.Holding holding, long leaseMillis, long sentNanos) {
        var renewals = new Renewals(scope, holding, leaseMillis, sentNanos);
        scope.holdings().track(holding, renewals::revoke);
        renewals.tick();
        return renewals;
    }

    synchronized boolean isHeld() {
        return state == State.HELD && remainingNanos() > 0;
    }

    synchronized Duration remaining() {
        return Duration.ofNanos(state == State.HELD ? Math.max(0, remainingNanos()) : 0);
    }

    CompletionStage<Void> lost() {
        return lost.minimalCompletionStage();
    }

    /** Stops the renewals, and releases the holding: see {@link Lease#close}. */
    void close() {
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
        var released = scope.holdings().release(holding, scope.deadline());
        try {
            (wasHeld ? released : Holdings.settled(released, Holdings.COURTESY_WAIT)).join();
        } catch (CompletionException e) {
            throw AittaException.of(e).withCurrentStack();
        }
    }

    /** Ends the lease because the client is closing. The holder gets a moment to stop before the release. */
    private CompletableFuture<?> revoke() {
        synchronized (this) {
            lose();
        }
        return Holdings.settled(lossHandled, Holdings.COURTESY_WAIT)
                .thenCompose(handled -> scope.holdings().release(holding, scope.deadline()));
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
            nextTick = scope.holdings().schedule(this::tick, Math.min(delayNanos, MAX_TICK_NANOS));
        }
        if (isDue) {
            scope.calls()
                    .beginInternal(holding.renewal(), Duration.ofNanos(2 * fifthNanos))
                    .whenComplete((held, failure) -> {
                        if (failure == null) {
                            renewed(held, now);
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
            scope.holdings().forget(holding);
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
