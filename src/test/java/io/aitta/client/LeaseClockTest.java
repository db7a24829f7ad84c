package io.aitta.client;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class LeaseClockTest {
    private long monotonicSeconds = -5;
    private long referenceSeconds = 1_000;

    @Test
    void countsASuspensionAndNeverGoesBack() {
        var clock = new LeaseClock(() -> SECONDS.toNanos(monotonicSeconds), () -> SECONDS.toMillis(referenceSeconds));
        long start = clock.nanos();

        referenceSeconds += 60;
        assertThat(clock.nanos() - start).isEqualTo(SECONDS.toNanos(60));

        referenceSeconds = 0;
        monotonicSeconds += 1;
        assertThat(clock.nanos() - start).isEqualTo(SECONDS.toNanos(61));
    }
}
