package io.aitta.client;

import io.aitta.proto.v1.Compare;
import java.time.Duration;
import java.util.concurrent.CompletionStage;

/**
 * The possession of a {@link Mutex}, or the leadership of an {@link Election}. It is renewed in the background until it
 * is closed or lost. Thread-safe.
 *
 * <p>The lease is renewed after each fifth of its duration. If renewals fail, the holder learns of the loss a fifth of
 * the duration before anyone else can acquire the lock.
 */
public final class Lease implements AutoCloseable {
    private final long token;
    private final Compare ifHeld;
    private final Renewals renewals;

    /** Starts the renewals: see {@link Renewals#start}. */
    Lease(TableScope scope, Holdings.Claimed claim, long token, Compare ifHeld, long sentNanos) {
        this.token = token;
        this.ifHeld = ifHeld;
        renewals = Renewals.start(scope, claim, claim.claim().getLeaseMillis(), sentNanos);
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
    public boolean isHeld() {
        return renewals.isHeld();
    }

    /** For how long the lock stays held if no further renewal succeeds; zero if it is not held. Needs no request. */
    public Duration remaining() {
        return renewals.remaining();
    }

    /**
     * Completes when the lock is lost, or when the client is closed. Does not complete if the lease was closed before.
     * Callbacks run on a thread of their own, so that a busy callback executor cannot delay them.
     */
    public CompletionStage<Void> lost() {
        return renewals.lost();
    }

    /**
     * Begins a transaction that succeeds only if nobody else has acquired the lock. It is fastest if its keys have
     * the same hash tag as the lock's name. In a transaction's function, use {@link TransactionContext#require}.
     */
    public Transaction.Builder ifHeld() {
        return Transaction.builder().when(ifHeld);
    }

    /** The condition of {@link #ifHeld}, for a transaction of this table. */
    Compare conditionIn(String table) {
        String own = renewals.place().table();
        if (!own.equals(table)) {
            throw new IllegalArgumentException(
                    "the lock is in the table " + own + ", so a transaction of " + table + " cannot require it");
        }
        return ifHeld;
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
        renewals.close();
    }
}
