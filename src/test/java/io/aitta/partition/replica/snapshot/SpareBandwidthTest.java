package io.aitta.partition.replica.snapshot;

import static io.aitta.partition.replica.snapshot.SpareBandwidth.INTERVAL_NANOS;
import static io.aitta.partition.replica.snapshot.SpareBandwidth.MAX_BYTES_PER_SECOND;
import static io.aitta.partition.replica.snapshot.SpareBandwidth.MIN_BYTES_PER_SECOND;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.partition.replica.resources.ReplicaCounters;
import io.aitta.platform.time.NodeClock;
import java.util.ArrayDeque;
import java.util.Queue;
import org.junit.jupiter.api.Test;

/** Snapshots get the bandwidth that clients leave. */
class SpareBandwidthTest {
    private static final long SECOND = 1_000_000_000;

    private long now;
    private long commitNanos;
    private boolean hasClients;
    private boolean hasIdleThread = true;

    private final NodeClock clock = new NodeClock(() -> now / 1_000_000, () -> now);
    private final ReplicaCounters counters = new ReplicaCounters();
    private final Queue<Runnable> probes = new ArrayDeque<>();
    private final SpareBandwidth spare =
            new SpareBandwidth(new ClientDelays(clock, counters, () -> commitNanos, probes::add));

    @Test
    void withoutClientsASlowDiskDoesNotLowerTheRate() {
        commitNanos = SECOND;
        assertThat(rateAfterSeconds(1)).isEqualTo(MAX_BYTES_PER_SECOND);
    }

    @Test
    void clientsThatAreNotDelayedDoNotLowerTheRate() {
        hasClients = true;
        assertThat(rateAfterSeconds(1)).isEqualTo(MAX_BYTES_PER_SECOND);
    }

    @Test
    void theRateFallsWhileCommitsAreSlowAndRecoversAfterwards() {
        hasClients = true;
        commitNanos = SECOND / 50;
        assertThat(rateAfterSeconds(1)).isEqualTo(MIN_BYTES_PER_SECOND);
        commitNanos = 0;
        assertThat(rateAfterSeconds(2)).isBetween(100L << 20, 120L << 20);
        hasClients = false;
        assertThat(rateAfterSeconds(1)).isEqualTo(MAX_BYTES_PER_SECOND);
    }

    @Test
    void theRateFallsWhileReplicasWaitForAThread() {
        hasClients = true;
        hasIdleThread = false;
        assertThat(rateAfterSeconds(1)).isEqualTo(MIN_BYTES_PER_SECOND);
        assertThat(probes).hasSize(1);
    }

    private long rateAfterSeconds(int seconds) {
        long rate = 0;
        for (long end = now + seconds * SECOND; now < end; now += INTERVAL_NANOS) {
            counters.readsServed().add(hasClients ? 1 : 0);
            rate = spare.bytesPerSecond(now);
            while (hasIdleThread && !probes.isEmpty()) {
                probes.remove().run();
            }
        }
        return rate;
    }
}
