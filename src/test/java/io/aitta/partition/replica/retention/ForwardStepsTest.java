package io.aitta.partition.replica.retention;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.platform.time.NodeClock;
import java.time.Duration;
import org.junit.jupiter.api.Test;

class ForwardStepsTest {
    private static final Duration LIMIT = Duration.ofDays(30);
    private static final long DAY = Duration.ofDays(1).toMillis();

    private long now = 20_000 * DAY;
    private long wrongBy;
    private final NodeClock clock = new NodeClock(() -> now + wrongBy, () -> now * 1_000_000);
    private final ForwardSteps steps = new ForwardSteps(clock);

    private boolean isTooOld(long stampMillis) {
        long nowMillis = clock.millis();
        return nowMillis - stampMillis > steps.extend(LIMIT, nowMillis).toMillis();
    }

    @Test
    void aStepInEitherDirectionMakesNothingOlder() {
        long before = clock.millis();
        wrongBy = -365 * DAY;
        assertThat(isTooOld(before)).isFalse();
        long during = clock.millis();
        wrongBy = 365 * DAY;
        assertThat(isTooOld(before) || isTooOld(during)).isFalse();
        long after = clock.millis();

        now += 29 * DAY;
        assertThat(isTooOld(before) || isTooOld(during) || isTooOld(after)).isFalse();
        now += 2 * DAY;
        assertThat(isTooOld(before) && isTooOld(during) && isTooOld(after)).isTrue();
    }
}
