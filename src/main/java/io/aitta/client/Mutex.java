package io.aitta.client;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.Claim;
import java.security.SecureRandom;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.HexFormat;
import java.util.Optional;
import java.util.UUID;

/**
 * A distributed lock, stored under one key. Waiters get it in the order of their arrival. It is not reentrant.
 * Immutable and thread-safe.
 *
 * <pre>{@code
 * try (Lease lease = table.mutex("{report}:lock").acquire()) {
 *     lease.lost().thenRun(Thread.currentThread()::interrupt);
 *     System.out.println("fencing token " + lease.token());
 *     table.transaction(lease.ifHeld().then(Operation.set("{report}:state", "done")).build()).await();
 * }
 * }</pre>
 *
 * <p>The nodes keep the queue and grant the lock, as {@code lock.proto} describes.
 */
public final class Mutex {
    public static final Duration DEFAULT_LEASE = Duration.ofSeconds(10);

    private static final Duration MIN_LEASE = Duration.ofSeconds(1);
    private static final Duration MAX_LEASE = Duration.ofDays(1);

    /** Begins the ids of all claims, so that the nodes can skip all waiters of a frozen process at once. */
    private static final String PROCESS = HexFormat.of().toHexDigits(new SecureRandom().nextLong()) + "_";

    private final TableScope scope;
    private final ByteString key;
    private final Duration lease;
    private final String holder;

    Mutex(TableScope scope, ByteString key, Duration lease, String holder) {
        this.scope = scope;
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
        return new Mutex(scope, key, duration, holder);
    }

    /** Returns a view that stores this description of the holder, of at most 4,096 bytes, in the lock's key. */
    public Mutex withHolder(String description) {
        return new Mutex(scope, key, lease, Utf8.checked(description));
    }

    /** Like {@link #tryAcquire}, without a timeout. */
    public Lease acquire() throws InterruptedException {
        return tryAcquire(ChronoUnit.FOREVER.getDuration()).orElseThrow();
    }

    /**
     * Waits for the lock. Once it has found the lock taken, it keeps waiting while the cluster is unavailable, and it
     * moves to another node if its own dies or freezes. If it throws or returns empty, it gives up its place in the
     * queue, and releases a grant that was on its way.
     *
     * @param timeout the maximum time to wait; zero for a single attempt. A request in flight can extend the wait by up
     *     to the table's deadline, and by some more seconds if a node with waiters has failed
     * @return empty if the lock was not acquired in time
     * @throws AittaException if no node responds within the table's deadline; with WRONG_TYPE if the key holds other
     *     data
     */
    public Optional<Lease> tryAcquire(Duration timeout) throws InterruptedException {
        long endNanos = System.nanoTime() + RetryingInvoker.nanos(timeout);
        boolean hasWaited = false;
        do {
            if (Thread.interrupted()) {
                throw new InterruptedException("interrupted while waiting for the lock " + key.toStringUtf8());
            }
            // A claim that was granted too late, and is lost, is not used again.
            var claim = Claim.newBuilder()
                    .setId(PROCESS + UUID.randomUUID())
                    .setLeaseMillis(Millis.of("a lease", lease))
                    .setHolder(holder)
                    .build();
            Optional<Lease> acquired = new LockWait(scope, key, claim, endNanos).await(hasWaited);
            if (acquired.isPresent()) {
                return acquired;
            }
            hasWaited = true;
        } while (endNanos - System.nanoTime() > 0);
        return Optional.empty();
    }
}
