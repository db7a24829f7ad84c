package io.aitta.client;

import io.aitta.client.AittaException.Rejected;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.KeepAliveResponse;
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
 * the duration before the keys can vanish. A lost lease stays lost; a {@link Registration} takes a new one.
 */
public final class KeyLease implements AutoCloseable {
    private final String id;
    private final Renewals renewals;

    /** Starts the renewals: see {@link Renewals#start}. */
    KeyLease(TableScope scope, String id, long leaseMillis, long sentNanos) {
        this.id = id;
        renewals = Renewals.start(scope, new Holdings.Granted(scope.table(), id), leaseMillis, sentNanos);
    }

    static KeyLease takeOver(TableScope scope, String id) {
        long sentNanos = LeaseClock.SYSTEM.nanos();
        KeepAliveResponse renewed = scope.begin(new Holdings.Granted(scope.table(), id).renewal(response -> response))
                .await();
        if (!renewed.getAlive()) {
            throw new Rejected(Rejected.Kind.NOT_FOUND, ErrorReason.LEASE_NOT_FOUND, "the lease " + id + " has ended");
        } else if (renewed.getLeaseMillis() == 0) {
            throw new Rejected(
                    Rejected.Kind.PRECONDITION,
                    ErrorReason.UPGRADE_NOT_FINALIZED,
                    "the node does not report the duration of a lease; upgrade the cluster to take one over");
        }
        return new KeyLease(scope, id, renewed.getLeaseMillis(), sentNanos);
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
     * Completes when the lease is lost, or when the client is closed. Does not complete if the lease was closed or detached before.
     * Callbacks run on a virtual thread of their own, so that a busy callback executor cannot delay them.
     */
    public CompletionStage<Void> lost() {
        return renewals.lost();
    }

    /**
     * Stops the renewals without revoking the lease, so that another process can {@linkplain AittaTable#takeOverLease take it
     * over} before it expires. Afterwards this object does not hold it, and closing it or the client does nothing to it.
     *
     * @return the id
     */
    public String detach() {
        renewals.detach();
        return id;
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
