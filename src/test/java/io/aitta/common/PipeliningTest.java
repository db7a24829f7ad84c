package io.aitta.common;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class PipeliningTest {
    private static final long MILLI = 1_000_000;

    private long roundTripNanos = 32 * MILLI;
    private final Pipelining pipelining = new Pipelining(() -> roundTripNanos);
    private final long now = -5_000 * MILLI;

    @Test
    void batchesOverlapOnlyWhileTheNetworkIsSlow() {
        pipelining.sent(now);
        assertThat(pipelining.allowsAnother(1, now)).isTrue();

        roundTripNanos = 9 * MILLI;
        pipelining.sent(now + 100 * MILLI);
        assertThat(pipelining.allowsAnother(1, now + 60_000 * MILLI)).isFalse();
    }

    @Test
    void aBusySenderIsPacedBeforeItReachesTheLimit() {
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
}
