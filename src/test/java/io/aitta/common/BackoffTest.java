package io.aitta.common;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class BackoffTest {
    private final Backoff backoff = new Backoff(20, 100);

    @Test
    void theDelayDoublesUpToTheLimit() {
        assertThat(IntStream.range(0, 5).mapToLong(backoff::delay)).containsExactly(20L, 40L, 80L, 100L, 100L);
    }

    @Test
    void manyRetriesDoNotOverflow() {
        assertThat(IntStream.range(3, 200).mapToLong(backoff::delay)).containsOnly(100L);
    }

    @Test
    void jitterKeepsAtLeastHalfOfTheDelay() {
        assertThat(backoff.jitteredDelay(1, bound -> 0)).isEqualTo(20);
        assertThat(backoff.jitteredDelay(1, bound -> bound - 1)).isEqualTo(40);
    }
}
