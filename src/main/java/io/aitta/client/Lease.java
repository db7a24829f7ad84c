package io.aitta.client;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;

/**
 * The possession of a {@link Mutex}, or the leadership of an {@link Election}. It is renewed in the background until it
 * is closed or lost. Thread-safe.
 *
 * <p>The lease is renewed after each fifth of its duration. The holder considers it lost once four fifths of the
 * duration have passed since the last successful renewal was <em>sent</em>, whereas other contenders wait for the whole
 * duration after they have <em>seen</em> that renewal. The last fifth is the holder's time to stop, and covers the
 * drift between the clocks.
 */
public final class Lease implements AutoCloseable {
    private final AittaTable table;
    private final String key;
    private final LockClaim claim;
    private final long token;
    private final long fifthNanos;
    private final CompletableFuture<Void> lost = new CompletableFuture<>();

    @GuardedBy("this")
    private long renewedNanos;

    @GuardedBy("this")
    private boolean ended;

    /** @param sentNanos the {@link System#nanoTime} at which the write that acquired the lock was sent */
    Lease(AittaTable table, String key, LockClaim claim, long token, long sentNanos) {
        this.table = table;
        this.key = key;
        this.claim = claim;
        this.token = token;
        fifthNanos = claim.lease().toNanos() / 5;
        renewedNanos = sentNanos;
        after(sentNanos + fifthNanos - System.nanoTime(), this::renew);
        after(remainingNanos(), this::checkExpiry);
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
        return !ended && remainingNanos() > 0;
    }

    /** Completes, on a thread of its own, when the lock is lost. Does not complete if the lease was closed before. */
    public CompletionStage<Void> lost() {
        return lost.minimalCompletionStage();
    }

    /**
     * Begins a transaction that succeeds only if nobody else has acquired the lock. It is fastest if its keys have
     * the same hash tag as the lock's name.
     */
    public Transaction.Builder ifHeld() {
        return Transaction.builder().when(key, isOwn());
    }

    /**
     * Releases the lock, or resigns as leader. Idempotent, and harmless after the lock was lost.
     *
     * @throws AittaException if the cluster has not confirmed the release. The lock then becomes free when the lease
     *     expires
     */
    @Override
    public void close() {
        synchronized (this) {
            ended = true;
        }
        table.delete(key, DeleteOptions.DEFAULT.onlyIf(isOwn())).await();
    }

    private Condition isOwn() {
        return Condition.hasValue(claim.text());
    }

    /**
     * Sends a renewal and schedules the next one. A failed renewal needs no handling: either a later one succeeds, or
     * the lease expires.
     */
    private void renew() {
        if (isHeld()) {
            after(fifthNanos, this::renew);
            long sentNanos = System.nanoTime();
            claim.write(table.withDeadline(Duration.ofNanos(2 * fifthNanos)), key, isOwn())
                    .thenAccept(result -> renewed(result.applied(), sentNanos));
        }
    }

    private synchronized void renewed(boolean applied, long sentNanos) {
        if (!applied) {
            lose();
        } else if (isHeld() && sentNanos - renewedNanos > 0) {
            renewedNanos = sentNanos;
        }
    }

    private synchronized void checkExpiry() {
        if (isHeld()) {
            after(remainingNanos(), this::checkExpiry);
        } else {
            lose();
        }
    }

    private synchronized long remainingNanos() {
        return renewedNanos + 4 * fifthNanos - System.nanoTime();
    }

    @GuardedBy("this")
    private void lose() {
        if (!ended) {
            ended = true;
            // Notify on a new thread, so that a listener that blocks cannot delay the renewals and notifications of
            // other leases.
            new Thread(() -> lost.complete(null), "aitta-lease-lost").start();
        }
    }

    /**
     * Runs a task after a delay. It uses the JDK's timer instead of the client's, because the loss of a lease must be
     * reported even after the client was closed.
     */
    private static void after(long nanos, Runnable task) {
        CompletableFuture.delayedExecutor(nanos, TimeUnit.NANOSECONDS, Runnable::run)
                .execute(task);
    }
}
