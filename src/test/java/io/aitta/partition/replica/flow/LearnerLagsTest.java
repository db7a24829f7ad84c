package io.aitta.partition.replica.flow;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import java.util.List;
import java.util.OptionalLong;
import org.junit.jupiter.api.Test;

class LearnerLagsTest {
    private static final NodeId LEARNER = new NodeId("w1");
    private static final long MILLI = 1_000_000;

    private final LearnerLags lags = new LearnerLags();

    @Test
    void theLagIsTheAgeOfTheOldestEntryThatALearnerLacks() {
        step(1, OptionalLong.of(1), 0);
        assertThat(lagAt(60_000)).as("an idle partition").isZero();
        step(2, OptionalLong.of(1), 60_000);
        step(3, OptionalLong.of(1), 60_050);
        assertThat(lagAt(60_080)).isEqualTo(80);
        step(3, OptionalLong.of(2), 60_080);
        assertThat(lagAt(60_100)).isEqualTo(50);
        step(3, OptionalLong.of(3), 60_130);
        assertThat(lagAt(90_000)).isZero();
    }

    @Test
    void afterAnOutageUnderLoadTheLagIsNeverTooLowAndAtMostAThirdTooHigh() {
        int last = 100_000;
        step(0, OptionalLong.of(0), 0);
        for (int index = 1; index <= last; index++) {
            step(index, OptionalLong.empty(), index * 20L);
        }
        for (int match = 0; match < last - 10; match += 997) {
            step(last, OptionalLong.of(match), last * 20L);
            long exact = (last - match - 1) * 20L;
            assertThat(lagAt(last * 20L)).isBetween(exact, exact + exact / 3);
        }
    }

    @Test
    void aFormerPrimaryForgetsItsLearners() {
        step(2, OptionalLong.of(1), 0);
        lags.update(2, List.of(), learner -> OptionalLong.empty(), MILLI);
        assertThat(lags.millis(MILLI)).isEmpty();
    }

    private void step(long commit, OptionalLong match, long millis) {
        lags.update(commit, List.of(LEARNER), learner -> match, millis * MILLI);
    }

    private long lagAt(long millis) {
        return lags.millis(millis * MILLI).get(LEARNER);
    }
}
