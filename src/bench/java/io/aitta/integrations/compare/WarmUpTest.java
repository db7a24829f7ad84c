package io.aitta.integrations.compare;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import java.util.List;
import org.junit.jupiter.api.Test;

class WarmUpTest {
    @Test
    void theRateIsLevelAfterTwoRoundsWithoutGain() {
        assertThat(isLevel(100, 100)).isFalse();
        assertThat(isLevel(100, 104, 97)).isTrue();
        assertThat(isLevel(34, 72, 118, 131, 133)).isFalse();
        assertThat(isLevel(34, 72, 118, 131, 133, 130)).isTrue();
    }

    @Test
    void neitherOneSlowRoundNorSmallSteadyGainsEndTheWarmUp() {
        assertThat(isLevel(34, 72, 118, 60)).isFalse();
        assertThat(isLevel(100, 104, 108, 112)).isFalse();
    }

    @Test
    void aFastLoadDoesNotHideASlowLoadThatIsStillCold() {
        var warmUp = new WarmUp();
        for (double slow : new double[] {0, 100, 400}) {
            warmUp.addRound(List.of(1e6, slow));
        }
        assertThat(warmUp.rates().get(0)).isCloseTo(1000, within(0.1));
        assertThat(warmUp.isLevel()).isFalse();
    }

    private static boolean isLevel(double... rounds) {
        var warmUp = new WarmUp();
        for (double rate : rounds) {
            warmUp.addRound(List.of(rate));
        }
        return warmUp.isLevel();
    }
}
