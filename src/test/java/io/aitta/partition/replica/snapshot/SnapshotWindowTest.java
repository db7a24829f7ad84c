package io.aitta.partition.replica.snapshot;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.HeapShare;
import io.aitta.partition.replica.snapshot.SnapshotServer.RetryLater;
import io.aitta.partition.replica.snapshot.SnapshotServer.Skipped;
import java.util.ArrayDeque;
import org.junit.jupiter.api.Test;

class SnapshotWindowTest {
    private static final long MILLI = 1_000_000;
    private static final SnapshotLimits LIMITS =
            new SnapshotLimits(new SnapshotSettings(4, () -> 0), bytes -> true, null);
    private static final int MAX_WINDOW = LIMITS.maxWindow(HeapShare.SNAPSHOTS.bytesOf(1 << 30));
    private static final long GIGABIT = 125_000_000;

    private final SnapshotWindow window = new SnapshotWindow();

    /** @param queueingNanos how long the last chunk has waited for the link */
    private record Result(long bytesPerSecond, long queueingNanos) {}

    @Test
    void aLinkWithLongRoundTripsIsFilledWithinTheHeapOfASmallNode() {
        assertThat(transfer(GIGABIT, 80 * MILLI).bytesPerSecond()).isGreaterThan(GIGABIT * 9 / 10);
    }

    @Test
    void aShortLinkIsFilledWithoutALongQueue() {
        var result = transfer(GIGABIT, MILLI / 2);
        assertThat(result.bytesPerSecond()).isGreaterThan(GIGABIT * 9 / 10);
        assertThat(result.queueingNanos()).isLessThan(10 * MILLI);
    }

    @Test
    void aSlowLinkGetsOnlyTwoChunksAtATime() {
        transfer(GIGABIT / 100, 20 * MILLI);
        assertThat(window.inFlight()).isLessThanOrEqualTo(2);
    }

    @Test
    void responsesAreTakenInTheOrderOfTheirRequests() {
        window.sent(1, 0);
        window.sent(2, 0);
        var second = new RetryLater("second");
        window.responded(2, second, MILLI);
        assertThat(window.take()).isNull();
        window.responded(1, Skipped.INSTANCE, MILLI);
        assertThat(window.take()).isSameAs(Skipped.INSTANCE);
        assertThat(window.take()).isSameAs(second);
    }

    @Test
    void afterAnInterruptionOneRequestIsSentAndOldResponsesAreDropped() {
        transfer(GIGABIT, MILLI);
        long old = window.lastCorrelation();
        window.clear();
        window.sent(old + 1, 0);
        assertThat(window.responded(old, Skipped.INSTANCE, MILLI)).isFalse();
        assertThat(window.hasCapacity(MAX_WINDOW)).isFalse();
    }

    /** Sends 2 GiB over a link that carries one chunk at a time. */
    private Result transfer(long bytesPerSecond, long roundTripNanos) {
        int chunks = 8192;
        long chunkNanos = LIMITS.chunkBytes() * 1_000 * MILLI / bytesPerSecond;
        var arrivals = new ArrayDeque<Long>();
        long now = 0;
        long linkFreeAt = 0;
        long queueingNanos = 0;
        for (int received = 1; received <= chunks; received++) {
            while (window.hasCapacity(MAX_WINDOW)) {
                window.sent(window.lastCorrelation() + 1, now);
                queueingNanos = Math.max(0, linkFreeAt - (now + roundTripNanos / 2));
                linkFreeAt = now + roundTripNanos / 2 + queueingNanos + chunkNanos;
                arrivals.add(linkFreeAt + roundTripNanos / 2);
            }
            now = arrivals.remove();
            window.responded(received, Skipped.INSTANCE, now);
            assertThat(window.take()).isNotNull();
        }
        return new Result((long) (1e9 * chunks * LIMITS.chunkBytes() / now), queueingNanos);
    }
}
