package io.aitta;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.ArrayList;
import org.junit.jupiter.api.Test;

class SeedsTest {
    @Test
    void aFailureNamesTheCommandThatRepeatsItsSeed() {
        long second = Seeds.first() + 1;

        assertThatThrownBy(() -> Seeds.each(3, seed -> assertThat(seed).isLessThan(second)))
                .hasMessageContaining("-Dtest='io.aitta.SeedsTest#aFailureNamesTheCommandThatRepeatsItsSeed'"
                        + " -Daitta.seed=" + second + "\n");
    }

    @Test
    void theSearchForAPlantedBugContinuesAfterItsKnownSeed() {
        var tried = new ArrayList<Long>();

        Seeds.find("a bug", 7, 10, seed -> {
            tried.add(seed);
            assertThat(seed).isNotEqualTo(9);
        });

        assertThat(tried).containsExactly(7L, 8L, 9L);
    }

    @Test
    void aPlantedBugThatNoSeedFindsFailsTheTest() {
        assertThatThrownBy(() -> Seeds.find("a bug", 1, 3, seed -> {})).hasMessageContaining("went unnoticed");
    }
}
