package io.aitta.client;

import io.aitta.client.AittaException.Unavailable;
import io.aitta.proto.v1.ErrorReason;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;

/**
 * A distributed lock, stored under one key. It is neither reentrant nor fair. Immutable and thread-safe.
 *
 * <pre>{@code
 * try (Lease lease = table.mutex("{report}:lock").acquire()) {
 *     lease.lost().thenRun(Thread.currentThread()::interrupt);
 *     System.out.println("fencing token " + lease.token());
 *     table.transaction(lease.ifHeld().then(Operation.set("{report}:state", "done")).build()).await();
 * }
 * }</pre>
 *
 * <p>Waiters watch the key. They acquire the lock when it is deleted, or when its version has not changed for the
 * duration of the holder's {@link Lease}, which they measure on their own monotonic clocks. So the clocks of clients
 * need not agree.
 */
public final class Mutex {
    public static final Duration DEFAULT_LEASE = Duration.ofSeconds(10);

    private static final Duration MIN_LEASE = Duration.ofSeconds(1);
    private static final Duration MAX_LEASE = Duration.ofDays(1);
    private static final long RETRY_MILLIS = 100;

    private final AittaTable table;
    private final String key;
    private final Duration lease;
    private final String holder;

    Mutex(AittaTable table, String key, Duration lease, String holder) {
        this.table = table.withAcknowledgement(Acknowledgement.QUORUM);
        this.key = key;
        this.lease = lease;
        this.holder = holder;
    }

    /**
     * Returns a view with another lease duration: the time for which a crashed holder blocks the others. With less than
     * about 5 s, a failover can cost a healthy holder its lock.
     *
     * @throws IllegalArgumentException unless it is between one second and one day
     */
    public Mutex withLease(Duration duration) {
        if (duration.compareTo(MIN_LEASE) < 0 || duration.compareTo(MAX_LEASE) > 0) {
            throw new IllegalArgumentException("a lease must last between one second and one day");
        }
        return new Mutex(table, key, duration, holder);
    }

    /** Returns a view that stores this description of the holder in the lock's key. */
    public Mutex withHolder(String description) {
        return new Mutex(table, key, lease, description);
    }

    /** Like {@link #tryAcquire}, without a timeout. */
    public Lease acquire() throws InterruptedException {
        return tryAcquire(ChronoUnit.FOREVER.getDuration()).orElseThrow();
    }

    /**
     * Waits for the lock. Once it has found the lock taken, it keeps waiting while the cluster is unavailable.
     *
     * @param timeout the maximum time to wait; zero for a single attempt. A request in flight can extend the wait by up
     *     to the table's deadline
     * @return empty if the lock was not acquired in time
     * @throws AittaException if the first or the last request fails; with WRONG_TYPE if the key holds other data
     */
    public Optional<Lease> tryAcquire(Duration timeout) throws InterruptedException {
        var contender = new Contender(Math.max(0, TimeUnit.NANOSECONDS.convert(timeout)));
        try {
            var acquired = contender.attempt();
            return acquired.isPresent() || contender.remainingNanos() <= 0 ? acquired : contender.await();
        } catch (AittaException e) {
            if (Thread.interrupted()) {
                throw new InterruptedException("interrupted while waiting for the lock " + key);
            }
            throw e;
        }
    }

    /**
     * The state of one attempt to acquire the lock, from the first request until success or timeout. Used only on the
     * caller's thread.
     */
    private final class Contender {
        private final LockClaim claim = new LockClaim(UUID.randomUUID().toString(), lease, holder);
        private final long startNanos = System.nanoTime();
        private final long timeoutNanos;

        /**
         * The key's version when it was last seen; 0 if the key was missing. From {@link #freeAtNanos} on, the holder's
         * lease has run out and that version may be overwritten.
         */
        private long version;

        private long freeAtNanos = startNanos;

        Contender(long timeoutNanos) {
            this.timeoutNanos = timeoutNanos;
        }

        long remainingNanos() {
            return timeoutNanos - (System.nanoTime() - startNanos);
        }

        Optional<Lease> attempt() {
            return attempt(true);
        }

        private Optional<Lease> attempt(boolean mayRepeat) {
            long sentNanos = System.nanoTime();
            var isFree = Condition.hasVersion(sentNanos - freeAtNanos >= 0 ? version : 0);
            var result = claim.write(table, key, isFree).await();
            if (!result.applied()) {
                onVersionSeen(result.version(), result.previous().map(value -> LockClaim.parse(value.bytes())));
                return Optional.empty();
            }
            if (System.nanoTime() - sentNanos > lease.toNanos() / 2) {
                // The response took so long that little of the lease is left.
                onVersionSeen(result.version(), Optional.of(claim));
                if (mayRepeat) {
                    return attempt(false);
                }
                throw new Unavailable(ErrorReason.DEADLINE_EXCEEDED, "the cluster responds too slowly for this lease");
            }
            return Optional.of(new Lease(table, key, claim, result.version(), sentNanos));
        }

        private void onVersionSeen(long newVersion, Optional<LockClaim> found) {
            if (newVersion != version) {
                version = newVersion;
                // A claim with this contender's own id is left over from an attempt whose response was lost or late. It
                // can be overwritten at once.
                var rival = found.filter(other -> !other.id().equals(claim.id()));
                freeAtNanos = System.nanoTime()
                        + rival.map(other -> other.lease().toNanos()).orElse(0L);
            }
        }

        Optional<Lease> await() throws InterruptedException {
            try (var feed = table.watch(WatchTarget.key(key))) {
                // Wait for the watch to start before the next attempt, or a release in between would be missed. If the
                // watch does not start, the lock is still tried whenever the holder's lease would end.
                feed.standing()
                        .toCompletableFuture()
                        .completeOnTimeout(null, waitNanos(), TimeUnit.NANOSECONDS)
                        .get();
                var acquired = attemptUntilResponse();
                while (acquired.isEmpty() && remainingNanos() > 0) {
                    awaitRelease(feed);
                    acquired = attemptUntilResponse();
                }
                return acquired;
            } catch (ExecutionException e) {
                throw AittaException.of(e);
            }
        }

        private Optional<Lease> attemptUntilResponse() throws InterruptedException {
            while (true) {
                try {
                    return attempt();
                } catch (AittaException e) {
                    if (e.retryAfter().isEmpty() || e.reason() == ErrorReason.CLIENT_CLOSED || remainingNanos() <= 0) {
                        throw e;
                    }
                    Thread.sleep(Math.max(RETRY_MILLIS, e.retryAfter().get().toMillis()));
                }
            }
        }

        private void awaitRelease(ChangeFeed feed) {
            while (waitNanos() > 0) {
                feed.poll(Duration.ofNanos(waitNanos()).plusMillis(1))
                        .filter(change -> change.version() > version)
                        .ifPresent(change -> {
                            if (change.kind() == Change.Kind.SET) {
                                onVersionSeen(change.version(), Optional.of(LockClaim.parse(change.value())));
                            } else {
                                onVersionSeen(0, Optional.empty());
                            }
                        });
            }
        }

        private long waitNanos() {
            return Math.min(remainingNanos(), freeAtNanos - System.nanoTime());
        }
    }
}
