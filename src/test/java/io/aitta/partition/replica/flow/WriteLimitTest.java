package io.aitta.partition.replica.flow;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class WriteLimitTest {
    private static final long SECOND = 1_000_000_000;
    private static final long START = -5 * SECOND;

    private final WriteLimit limit = new WriteLimit();

    @Test
    void writesKeepToTheLimitAlthoughTimersFireLate() {
        long bytes = 0;
        for (long now = START; now < START + 100 * SECOND; now += SECOND / 50) {
            limit.set(1_000_000, now);
            while (limit.delayNanos(now) <= 0) {
                limit.proposed(3_000, now);
                bytes += 3_000;
            }
        }
        assertThat(bytes).isBetween(99_000_000L, 101_000_000L);
    }

    @Test
    void aLargeEntryDelaysTheNextBatchByASecondAtMost() {
        limit.set(256 << 10, START);
        limit.proposed(64 << 20, START);
        assertThat(limit.delayNanos(START)).isEqualTo(SECOND);

        limit.set(0, START);
        assertThat(limit.delayNanos(START)).isZero();
    }

    @Test
    void aLimitThatIsNotRenewedEnds() {
        limit.set(256 << 10, START);
        long end = START + WriteLimit.DURATION_NANOS;
        limit.proposed(1 << 20, end - 1);
        assertThat(limit.delayNanos(end - 1)).isPositive();
        assertThat(limit.delayNanos(end)).isZero();
    }
}
