package io.aitta.sim;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Tier;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Checks that the replication core keeps its promises in many random simulations. To run more:
 * {@code -Daitta.sim.seeds=100000}; to repeat one: {@code -Daitta.sim.seed=S}.
 */
@Tag("seeded")
class SimulationTest {
    @Test
    void allInvariantsHoldForEverySeed() {
        var single = Long.getLong("aitta.sim.seed");
        long first = single != null ? single : Tier.firstSeed();
        long count = single != null ? 1 : Tier.seeds("aitta.sim.seeds", 100, 300, 1000);
        long unjudged = 0;
        for (long seed = first; seed < first + count; seed++) {
            if (!Seeds.check(seed)) {
                unjudged++;
            }
        }
        System.out.printf("%d worlds, %d of their histories too entangled to judge%n", count, unjudged);
        assertThat(unjudged).as("histories too entangled to judge").isLessThanOrEqualTo(1 + count / 100);
    }
}
