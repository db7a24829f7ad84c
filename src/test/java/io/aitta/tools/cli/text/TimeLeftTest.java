package io.aitta.tools.cli.text;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.Test;

class TimeLeftTest {
    private final TimeLeft left = new TimeLeft();

    private void record(long done, int second) {
        left.record(done, Duration.ofSeconds(second).toNanos());
    }

    @Test
    void theEstimateFollowsTheRateOfTheLastMinute() {
        record(0, 0);
        // A resumed run skips the first 9,000.
        for (int second = 1; second <= 70; second++) {
            record(9_000 + 10 * second, second);
        }
        assertThat(left.until(10_000)).contains(Duration.ofSeconds(30));
    }

    @Test
    void thereIsNoEstimateWithoutARateOrATotal() {
        record(5, 0);
        assertThat(left.until(100)).isEmpty();
        record(5, 1);
        assertThat(left.until(100)).isEmpty();
        record(50, 2);
        assertThat(left.until(0)).isEmpty();
    }

    @Test
    void aNewPhaseHasItsOwnRate() {
        record(0, 0);
        record(1_000, 1);
        record(0, 2);
        record(10, 3);
        assertThat(left.until(1_000)).contains(Duration.ofSeconds(99));
    }
}
