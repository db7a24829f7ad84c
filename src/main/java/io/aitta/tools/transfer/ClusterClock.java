package io.aitta.tools.transfer;

import io.aitta.client.AittaClient;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * The cluster's time, for a tool that needs it too often to ask each time. The monotonic clock carries a response forward, so the
 * wall clock of the tool's machine does not matter. Not thread-safe.
 */
public final class ClusterClock implements LongSupplier {
    /** Two clocks drift apart by a few milliseconds in this time. */
    private static final Duration MAX_AGE = Duration.ofMinutes(1);

    private final AittaClient client;
    private long readMillis;
    private long readNanos = System.nanoTime() - MAX_AGE.toNanos();

    public ClusterClock(AittaClient client) {
        this.client = client;
    }

    /**
     * The time in Unix milliseconds.
     *
     * @throws io.aitta.client.AittaException if the cluster does not respond
     */
    @Override
    public long getAsLong() {
        if (System.nanoTime() - readNanos >= MAX_AGE.toNanos()) {
            readMillis = client.clusterTime().await().toEpochMilli();
            readNanos = System.nanoTime();
        }
        return readMillis + TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - readNanos);
    }
}
