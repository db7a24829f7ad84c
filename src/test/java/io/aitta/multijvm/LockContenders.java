package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.client.AittaClient;
import io.aitta.client.AittaException;
import io.aitta.client.Lease;
import io.aitta.client.Mutex;
import java.time.Duration;
import java.util.Random;

/** Clients of a {@link Load} that compete for one lock. It must never have two holders, and its tokens must increase. Thread-safe. */
final class LockContenders {
    private static final Duration LEASE = Duration.ofSeconds(4);
    private static final Duration WAIT = Duration.ofSeconds(2);

    private final String table;

    /** Null until the lock is first acquired. A lease that has ended is never held again, so earlier ones need no check. */
    private Lease latest;

    private long acquisitions;
    private long losses;

    LockContenders(String table) {
        this.table = table;
    }

    Load.Client contender(AittaClient client, Random random) {
        return new Contender(client.table(table).mutex("contended-lock").withLease(LEASE), random);
    }

    private synchronized void acquired(Lease lease) {
        // If this thread was delayed for a whole lease, the next holder may already have been recorded.
        if (!lease.isHeld()) {
            return;
        }
        var earlier = latest;
        latest = lease;
        acquisitions++;
        if (earlier != null) {
            assertThat(earlier.isHeld())
                    .as(
                            "the lock is still held with token %d after the grant of token %d",
                            earlier.token(), lease.token())
                    .isFalse();
            assertThat(lease.token()).as("the next fencing token").isGreaterThan(earlier.token());
        }
    }

    private synchronized void lost() {
        losses++;
    }

    synchronized long acquisitions() {
        return acquisitions;
    }

    @Override
    public synchronized String toString() {
        return "the lock was acquired " + acquisitions + " times, and lost by its holder " + losses + " times";
    }

    private final class Contender implements Load.Client {
        private final Mutex mutex;
        private final Random random;
        /** Null while it does not hold the lock. */
        private Lease lease;

        private long releaseAtNanos;

        Contender(Mutex mutex, Random random) {
            this.mutex = mutex;
            this.random = random;
        }

        @Override
        public boolean step(int i) {
            if (lease == null) {
                return acquire();
            }
            if (!lease.isHeld()) {
                lost();
                close();
            } else if (System.nanoTime() - releaseAtNanos >= 0) {
                close();
            }
            return true;
        }

        private boolean acquire() {
            try {
                lease = mutex.tryAcquire(WAIT).orElse(null);
            } catch (AittaException failure) {
                return false;
            } catch (InterruptedException e) {
                throw new AssertionError(e);
            }
            if (lease != null) {
                // Only a holder that stays for longer than its lease depends on renewals, which a fault can stop.
                releaseAtNanos = System.nanoTime() + (random.nextInt(10) == 0 ? 2 * LEASE.toNanos() : 0);
                acquired(lease);
            }
            return true;
        }

        @Override
        public void close() {
            try {
                if (lease != null) {
                    lease.close();
                }
            } catch (AittaException notConfirmed) {
                // The lock becomes free when its lease ends.
            }
            lease = null;
        }
    }
}
