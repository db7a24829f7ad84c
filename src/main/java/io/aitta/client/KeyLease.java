package io.aitta.client;

import java.time.Duration;
import java.util.concurrent.CompletionStage;

/**
 * A lease whose keys vanish together when it is closed, or when its holder crashes. It is renewed in the background until
 * it is closed or lost. A renewal costs the same for any number of keys, and causes no event. Thread-safe.
 *
 * <pre>{@code
 * try (KeyLease lease = table.lease(Duration.ofSeconds(10))) {
 *     lease.lost().thenRun(() -> System.out.println("no longer registered"));
 *     table.set("services/api/1", "10.0.0.7:8080", SetOptions.DEFAULT.attachedTo(lease)).await();
 * }
 * }</pre>
 *
 * <p>The lease is renewed after each fifth of its duration. If renewals fail, the holder learns of the loss a fifth of
 * the duration before the keys can vanish.
 */
public final class KeyLease implements AutoCloseable {
    private final String id;
    private final Renewals renewals;

    /** Starts the renewals: see {@link Renewals#start}. */
    KeyLease(TableScope scope, String id, long leaseMillis, long sentNanos) {
        this.id = id;
        renewals = Renewals.start(scope, new Holdings.Granted(scope.table(), id), leaseMillis, sentNanos);
    }

    /** The id with which any client of the same user can {@linkplain SetOptions#attachedTo(String) attach} keys of this table. */
    public String id() {
        return id;
    }

    /** Whether the lease is still held. Once false, it stays false. Needs no request. */
    public boolean isHeld() {
        return renewals.isHeld();
    }

    /** For how long the lease stays held if no further renewal succeeds; zero if it is not held. Needs no request. */
    public Duration remaining() {
        return renewals.remaining();
    }

    /**
     * Completes when the lease is lost, or when the client is closed. Does not complete if the lease was closed before.
     * Callbacks run on a thread of their own, so that a busy callback executor cannot delay them.
     */
    public CompletionStage<Void> lost() {
        return renewals.lost();
    }

    /**
     * Revokes the lease, which deletes its keys. Idempotent. An interrupt does not abort it, and the thread stays
     * interrupted. After the lease was lost, it never throws, and waits for at most a second.
     *
     * @throws AittaException if the lease was held, and the cluster has not confirmed the revocation. The keys then
     *     vanish when the lease expires
     */
    @Override
    public void close() {
        renewals.close();
    }
}
