package io.aitta.client;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.aitta.common.Backoff;
import io.aitta.proto.v1.ErrorReason;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A key that exists for as long as its process does. It has a {@link KeyLease} of its own. After each loss of that lease, the
 * client takes a new one and writes the key again, and it tries that until the registration or the client is closed. It does
 * not notice if another client deletes or replaces the key. Thread-safe.
 *
 * <pre>{@code
 * try (Registration entry = table.register("services/api/1", "10.0.0.7:8080", Duration.ofSeconds(10))) {
 *     System.out.println(entry.isRegistered());
 * }
 * }</pre>
 */
public final class Registration implements AutoCloseable {
    private static final Backoff BACKOFF_MILLIS = new Backoff(100, 5_000);

    private final AittaTable table;
    private final ByteString key;
    private final ByteString value;
    private final Duration duration;

    /** The lease of the last write that has succeeded; null before the first. */
    @GuardedBy("this")
    private @Nullable KeyLease written;

    /** The lease of the last write that was begun. Closing revokes it, so that a write in flight leaves no key. */
    @GuardedBy("this")
    private @Nullable KeyLease newest;

    @GuardedBy("this")
    private boolean isClosed;

    private volatile @Nullable AittaException error;

    private Registration(AittaTable table, ByteString key, ByteString value, Duration duration) {
        this.table = table;
        this.key = key;
        this.value = value;
        this.duration = duration;
    }

    static Registration open(AittaTable table, ByteString key, ByteString value, Duration duration) {
        var registration = new Registration(table.withAcknowledgement(Acknowledgement.QUORUM), key, value, duration);
        registration.write();
        return registration;
    }

    /** Whether the key was written with a lease that is still held. Needs no request. */
    public synchronized boolean isRegistered() {
        return written != null && written.isHeld();
    }

    /** Why the last attempt to write the key again has failed; empty once one has succeeded. */
    public Optional<AittaException> error() {
        return Optional.ofNullable(error);
    }

    /**
     * Removes the key, and stops writing it. Idempotent.
     *
     * @throws AittaException as {@link KeyLease#close} does
     */
    @Override
    public void close() {
        List<KeyLease> leases;
        synchronized (this) {
            isClosed = true;
            leases = Stream.concat(Stream.ofNullable(written), Stream.ofNullable(newest)).toList();
        }
        // If they differ, the first one is lost, so closing it never throws.
        leases.forEach(KeyLease::close);
    }

    /** Writes the key with a new lease. The former one is left to expire, because revoking it first would remove the key. */
    private void write() {
        KeyLease lease = table.lease(duration, LeaseOptions.DEFAULT.beside(key));
        try {
            begin(lease);
            table.set(key, value, SetOptions.DEFAULT.neverExpiring().attachedTo(lease)).await();
        } catch (RuntimeException e) {
            try (lease) {
                throw e;
            }
        }
        error = null;
        synchronized (this) {
            written = lease;
        }
        lease.lost().thenRun(() -> retry(0));
    }

    private synchronized void begin(KeyLease lease) {
        if (isClosed) {
            throw new AittaException.Unavailable(ErrorReason.INTERRUPTED, "the registration is closed");
        }
        newest = lease;
    }

    private void retry(int failures) {
        long millis = BACKOFF_MILLIS.jitteredDelay(failures, ThreadLocalRandom.current()::nextLong);
        table.scope
                .holdings()
                .schedule(() -> Thread.startVirtualThread(() -> attempt(failures)), TimeUnit.MILLISECONDS.toNanos(millis));
    }

    private void attempt(int failures) {
        if (isOpen()) {
            try {
                write();
            } catch (AittaException e) {
                error = e;
                retry(failures + 1);
            }
        }
    }

    private synchronized boolean isOpen() {
        return !isClosed && !table.scope.holdings().isClosed();
    }
}
