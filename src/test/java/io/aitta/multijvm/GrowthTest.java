package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.function.IntToLongFunction;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class GrowthTest {
    private static final int TOLERANCE = 5;

    @Test
    void aLeakIsFoundEvenBelowSpikesAndASawtooth() {
        assertThat(of(40, round -> 100 + round).keepsGrowing()).isTrue();
        assertThat(of(40, round -> 100 + round + spike(round)).keepsGrowing()).isTrue();
        assertThat(of(40, round -> 100 + round + sawtooth(round)).keepsGrowing())
                .isTrue();
    }

    @Test
    void aPlateauPassesAfterAWarmUpAndWithNoise() {
        assertThat(of(40, round -> 50L * Math.min(round, 15)).keepsGrowing()).isFalse();
        assertThat(of(40, round -> 100 + spike(round) + sawtooth(round)).keepsGrowing())
                .isFalse();
    }

    @Test
    void oneStepIsNotALeak() {
        for (int step = 0; step < 40; step++) {
            int at = step;
            assertThat(of(40, round -> round < at ? 100 : 200).keepsGrowing()).isFalse();
        }
    }

    @Test
    void aPlateauMustBeginByTheMiddleOfTheRun() {
        assertThat(of(40, round -> 10L * Math.min(round, 20) + sawtooth(round)).endsOnPlateau())
                .isTrue();
        assertThat(of(40, round -> 10L * Math.min(round, 25)).endsOnPlateau()).isFalse();
        assertThat(of(40, round -> 10L * Math.max(round, 25)).endsOnPlateau()).isFalse();
        assertThat(of(Growth.MIN_SAMPLES - 1, round -> 0).endsOnPlateau()).isFalse();
    }

    @Test
    void aSlowLeakNeedsALongerRun() {
        assertThat(of(40, round -> round / 4).keepsGrowing()).isFalse();
        assertThat(of(400, round -> round / 4).keepsGrowing()).isTrue();
    }

    @Test
    void tooFewSamplesAreNotJudged() {
        assertThat(of(Growth.MIN_SAMPLES - 1, round -> 100L * round).floors()).isEmpty();
        assertThat(of(Growth.MIN_SAMPLES, round -> 100L * round).floors()).containsExactly(200L, 400L, 600L);
    }

    private static long spike(int round) {
        return round % 3 == 1 ? 500 : 0;
    }

    private static long sawtooth(int round) {
        return round % 5 * 40L;
    }

    private static Growth of(int rounds, IntToLongFunction sample) {
        var growth = new Growth(TOLERANCE);
        IntStream.range(0, rounds).mapToLong(sample).forEach(growth::add);
        return growth;
    }
}
