package io.aitta.sim;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Seeds;
import io.aitta.Tier;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Checks that the replication core keeps its promises in many random simulations. To run more:
 * {@code -Daitta.sim.seeds=100000}; to repeat one: {@code -Daitta.seed=S}.
 */
@Tag("seeded")
@Tag("simulation")
class SimulationTest {
    @Test
    void allInvariantsHoldForEverySeed() {
        int count = Tier.seeds("aitta.sim.seeds", 50, 200, 600);
        var unjudged = new AtomicInteger();
        Seeds.each(count, seed -> {
            var world = Trace.ifItFails(trace -> Simulation.run(seed, PlantedBug.NONE, trace));
            if (!world.isHistoryJudged()) {
                unjudged.incrementAndGet();
            }
        });
        System.out.printf("%d worlds, %s of their histories too entangled to judge%n", count, unjudged);
        // Far fewer than one in a hundred are. The constant allows for unlucky seeds in a short run.
        assertThat(unjudged.get())
                .as("histories too entangled to judge, with -Daitta.seeds.first=%d", Tier.firstSeed())
                .isLessThanOrEqualTo(2 + count / 100);
    }
}
