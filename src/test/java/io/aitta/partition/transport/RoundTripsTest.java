package io.aitta.partition.transport;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.platform.time.NodeClock;
import io.aitta.storage.rocksdb.DiskSpace;
import java.util.List;
import org.junit.jupiter.api.Test;

class RoundTripsTest {
    private static final long MILLI = 1_000_000;
    private static final NodeId SELF = new NodeId("self");
    private static final NodeId NEAR = new NodeId("near");
    private static final NodeId FAR = new NodeId("far");

    /** The other nodes' monotonic clocks have another origin. */
    private static final long PEER_AHEAD = 987_654 * MILLI;

    private final RoundTrips own = new RoundTrips();
    private long now = -5_000 * MILLI;

    @Test
    void theTimeUntilAPeerRespondsIsNotPartOfTheRoundTrip() {
        measure(NEAR, 2);
        assertThat(own.nanosTo(NEAR)).isEqualTo(2 * MILLI);
    }

    @Test
    void aQueueIsIgnoredButALongerRouteIsNoticed() {
        measure(NEAR, 2);
        for (int second = 0; second < 25; second++) {
            exchange(NEAR, 80, 920);
            assertThat(own.nanosTo(NEAR)).isEqualTo(2 * MILLI);
        }
        for (int second = 0; second < 6; second++) {
            exchange(NEAR, 80, 920);
        }
        assertThat(own.nanosTo(NEAR)).isEqualTo(80 * MILLI);
    }

    @Test
    void onlyTheNearestMajorityCounts() {
        measure(NEAR, 2);
        measure(FAR, 80);
        assertThat(own.nanosToMajority(List.of(FAR, SELF, NEAR))).isEqualTo(2 * MILLI);
        assertThat(own.nanosToMajority(List.of(FAR, SELF))).isEqualTo(80 * MILLI);
        assertThat(own.nanosToMajority(List.of(SELF))).isZero();
    }

    @Test
    void aBatchWithoutAValidEchoIsNoSample() {
        now = 1_000_000 * MILLI;
        own.heard(batch(NEAR, 1, 0), now);
        assertThat(own.nanosTo(NEAR)).isZero();

        measure(FAR, 80);
        own.heard(batch(FAR, 1, now + 5_000 * MILLI), now);
        assertThat(own.nanosTo(FAR)).isEqualTo(80 * MILLI);
    }

    @Test
    void aFewSlowSamplesAtTheStartAreNotDistance() {
        for (int i = 0; i < 7; i++) {
            exchange(NEAR, 80, 0);
        }
        assertThat(own.nanosTo(NEAR)).isZero();
    }

    /** The peer takes 50 ms to respond each time. */
    private void measure(NodeId node, long roundTripMillis) {
        for (int i = 0; i < 8; i++) {
            exchange(node, roundTripMillis, 50);
        }
    }

    private void exchange(NodeId node, long roundTripMillis, long heldMillis) {
        var peer = new RoundTrips();
        var request = batch(SELF, now, own.echoFor(node, now));
        now += roundTripMillis * MILLI / 2;
        peer.heard(request, now + PEER_AHEAD);
        now += heldMillis * MILLI;
        var response = batch(node, now + PEER_AHEAD, peer.echoFor(SELF, now + PEER_AHEAD));
        now += roundTripMillis * MILLI / 2;
        own.heard(response, now);
    }

    private static MessageBatch batch(NodeId from, long sentNanos, long echoNanos) {
        return new MessageBatch(
                from, SELF, new NodeClock.Reading(0, 0), sentNanos, echoNanos, DiskSpace.ENOUGH, List.of());
    }
}
