package io.aitta.common;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class PipeliningTest {
    private static final long MILLI = 1_000_000;

    private final Pipelining pipelining = new Pipelining();
    private long now = -5_000 * MILLI;

    @Test
    void batchesOverlapOnlyAfterSeveralSlowRoundTrips() {
        roundTrips(7, 32);
        assertThat(pipelining.allowsAnother(1, now)).isFalse();
        roundTrips(1, 32);
        assertThat(pipelining.allowsAnother(1, now)).isTrue();
    }

    @Test
    void loadIsNotMistakenForDistanceWhileSomeRoundTripsAreFast() {
        roundTrips(1, 2);
        roundTrips(300, 32);
        assertThat(pipelining.allowsAnother(1, now)).isFalse();
        roundTrips(20, 32);
        assertThat(pipelining.allowsAnother(1, now)).isTrue();
        roundTrips(1, 2);
        assertThat(pipelining.allowsAnother(1, now)).isFalse();
    }

    @Test
    void aBusySenderIsPacedBeforeItReachesTheLimit() {
        roundTrips(8, 32);
        pipelining.sent(now);
        assertThat(pipelining.allowsAnother(Pipelining.UNPACED_IN_FLIGHT - 1, now))
                .isTrue();
        assertThat(pipelining.allowsAnother(Pipelining.UNPACED_IN_FLIGHT, now + MILLI))
                .isFalse();
        assertThat(pipelining.allowsAnother(Pipelining.UNPACED_IN_FLIGHT, now + 2 * MILLI))
                .isTrue();
        assertThat(pipelining.allowsAnother(Pipelining.MAX_IN_FLIGHT, now + 2 * MILLI))
                .isFalse();
    }

    private void roundTrips(int count, long millis) {
        for (int i = 0; i < count; i++) {
            pipelining.sent(now);
            pipelining.completed(now, now + millis * MILLI);
            now += millis * MILLI;
        }
    }
}
