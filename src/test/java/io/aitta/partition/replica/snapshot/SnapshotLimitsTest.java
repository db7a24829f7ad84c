package io.aitta.partition.replica.snapshot;

import static io.aitta.partition.replica.snapshot.SnapshotLimits.Pace.BURST_NANOS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.partition.replica.resources.ReplicaCounters;
import io.aitta.platform.config.ConfigException;
import io.aitta.platform.config.TestSettings;
import io.aitta.platform.time.NodeClock;
import java.util.Map;
import org.junit.jupiter.api.Test;

class SnapshotLimitsTest {
    private static final int MIB = 1 << 20;
    private static final long SECOND = 1_000_000_000;

    @Test
    void aTransferWaitsForEarlierChunksExceptForAShortBurst() {
        var limits = new SnapshotLimits(new SnapshotSettings(4, () -> 2 * MIB), bytes -> true, null);
        assertThat(limits.sending.nanosAfter(MIB, -SECOND)).isEqualTo(SECOND / 2 - BURST_NANOS);
        assertThat(limits.sending.nanosAfter(MIB, -SECOND)).isEqualTo(SECOND - BURST_NANOS);
        assertThat(limits.sending.nanosAfter(-MIB, -SECOND)).as("a refund").isEqualTo(SECOND / 2 - BURST_NANOS);
        assertThat(limits.sending.nanosAfter(1024, 5 * SECOND))
                .as("after a pause")
                .isZero();
    }

    @Test
    void theTransfersOfANodeShareItsHeap() {
        var limits = new SnapshotLimits(new SnapshotSettings(4, () -> 0), bytes -> true, null);
        limits.beginFetch();
        assertThat(limits.maxWindow(16 * MIB)).isEqualTo(64);
        limits.outgoing.addAndGet(3);
        assertThat(limits.maxWindow(16 * MIB)).isEqualTo(16);
        assertThat(limits.maxWindow(1024)).isOne();
    }

    @Test
    void aLargeTransferMayBeInterruptedForLonger() {
        var limits = new SnapshotLimits(new SnapshotSettings(4, () -> 0), bytes -> true, null);
        assertThat(limits.resumeTimeout(MIB)).hasSeconds(30);
        assertThat(limits.resumeTimeout(1000 * MIB)).hasSeconds(130);
        assertThat(limits.resumeTimeout(1L << 40)).hasMinutes(10);
    }

    @Test
    void theDefaultBandwidthIsTheShareThatClientsLeaveUnused() {
        var settings = SnapshotSettings.read(TestSettings.live(Map.of()));
        var counters = new ReplicaCounters();
        var limits = new SnapshotLimits(
                settings, bytes -> true, new ClientDelays(new NodeClock(), counters, () -> SECOND, Runnable::run));
        assertThat(limits.sending.nanosAfter(1024 * MIB, 0)).isEqualTo(SECOND - BURST_NANOS);
        counters.readsServed().increment();
        assertThat(limits.sending.nanosAfter(1024 * MIB, SECOND)).isEqualTo(2 * SECOND - BURST_NANOS);
    }

    @Test
    void onAFullDiskOnlySmallAndNearlyCompleteFetchesContinue() {
        var limits = new SnapshotLimits(new SnapshotSettings(4, () -> 0), bytes -> bytes <= 100 * MIB, null);
        limits.beginFetch();
        assertThat(limits.mayContinue(60 * MIB, 1000 * MIB, 0))
                .as("small so far")
                .isTrue();
        assertThat(limits.mayContinue(960 * MIB, 1000 * MIB, 0))
                .as("nearly complete")
                .isTrue();
        assertThat(limits.isPaused(0)).isFalse();
        assertThat(limits.mayContinue(500 * MIB, 1000 * MIB, 0)).isFalse();
        assertThat(limits.mayContinue(1100 * MIB, 1000 * MIB, 0))
                .as("far larger than estimated")
                .isFalse();
        limits.beginFetch();
        assertThat(limits.mayContinue(60 * MIB, 1000 * MIB, 0))
                .as("two fetches share the free space")
                .isFalse();
        assertThat(limits.isPaused(29 * SECOND)).isTrue();
        assertThat(limits.isPaused(30 * SECOND)).isFalse();
    }

    @Test
    void noTransferWaitsWithoutALimit() {
        var limits = new SnapshotLimits(new SnapshotSettings(4, () -> 0), bytes -> true, null);
        assertThat(limits.sending.nanosAfter(MIB, 0)).isZero();
        assertThat(limits.sending.nanosAfter(MIB, 0)).isZero();
        assertThat(limits.fetching.nanosAfter(MIB, 0)).isZero();
    }

    @Test
    void concurrentFetchesAreLimited() {
        var limits = new SnapshotLimits(new SnapshotSettings(1, () -> 0), bytes -> true, null);
        assertThat(limits.beginFetch()).isTrue();
        assertThat(limits.beginFetch()).isFalse();
        limits.endFetch();
        assertThat(limits.beginFetch()).isTrue();
    }

    @Test
    void aBandwidthTooSmallToBeOfUseIsRejected() {
        assertThat(SnapshotSettings.read(TestSettings.live(Map.of())).maxSnapshots())
                .isEqualTo(4);
        assertThatThrownBy(() ->
                        SnapshotSettings.read(TestSettings.live(Map.of("aitta.replica.snapshot-bandwidth", "1 KiB"))))
                .isInstanceOf(ConfigException.class)
                .hasMessageContaining("snapshot-bandwidth")
                .hasMessageContaining("at least 1 MiB");
        SnapshotSettings.read(TestSettings.live(Map.of("aitta.replica.snapshot-bandwidth", "0")));
    }
}
