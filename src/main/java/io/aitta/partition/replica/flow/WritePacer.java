package io.aitta.partition.replica.flow;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.storage.rocksdb.Store;
import io.aitta.storage.rocksdb.StoreException;
import java.time.Duration;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Slows down the primaries of a node while its store has a backlog of flushes or compactions. RocksDB would do that by
 * blocking the thread that applies entries, which also has to vote and renew leases. Here, as in TiKV's flow control,
 * writes wait in their queue instead, and the rate falls smoothly as the backlog grows. Thread-safe.
 */
public final class WritePacer {

    private static final Logger LOG = LoggerFactory.getLogger(WritePacer.class);

    /** The combined rate of all primaries at the smallest and at the largest backlog, in bytes per second. */
    private static final double FASTEST = 256 << 20;

    private static final double SLOWEST = 4 << 20;

    private static final Duration SAMPLE_INTERVAL = Duration.ofMillis(200);

    private volatile double backlog;

    @GuardedBy("this")
    private long nextBatchAtNanos;

    /** Samples the store's backlog until the actor system terminates. */
    public void start(ActorSystem<?> system, Store store) {
        Runnable sample = () -> {
            try {
                setBacklog(store.backlog());
            } catch (StoreException failure) {
                LOG.debug("The store's backlog is not known", failure);
            }
        };
        system.scheduler()
                .scheduleWithFixedDelay(
                        SAMPLE_INTERVAL,
                        SAMPLE_INTERVAL,
                        sample,
                        system.dispatchers().lookup(DispatcherSelector.blocking()));
    }

    /** @param backlog see {@link Store#backlog} */
    public void setBacklog(double backlog) {
        this.backlog = backlog;
    }

    /** How long the next batch must wait. Zero or negative means no delay. */
    public long delayNanos(long nowNanos) {
        if (backlog == 0) {
            return 0;
        }
        synchronized (this) {
            return nextBatchAtNanos == 0 ? 0 : nextBatchAtNanos - nowNanos;
        }
    }

    /**
     * Delays the next batch by the time that these bytes take at the current rate. Called for a log entry that a
     * primary has proposed, or for a chunk of a snapshot.
     */
    public void proposed(int bytes, long nowNanos) {
        double now = backlog;
        if (now > 0) {
            double bytesPerSecond = FASTEST * Math.pow(SLOWEST / FASTEST, now);
            synchronized (this) {
                nextBatchAtNanos = nowNanos + Math.max(0, delayNanos(nowNanos)) + (long) (bytes * 1e9 / bytesPerSecond);
            }
        }
    }
}
