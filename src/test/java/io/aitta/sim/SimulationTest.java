package io.aitta.sim;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Seeds;
import io.aitta.Simulator;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/**
 * Checks that the replication core keeps its promises in many random simulations.
 */
class SimulationTest {
    @Test
    @Simulator(minSeeds = 200, weight = 3)
    void allInvariantsHoldForEverySeed() {
        var worlds = new AtomicInteger();
        var unjudged = new AtomicInteger();
        Seeds.each(50, seed -> {
            worlds.incrementAndGet();
            var world = Trace.ifItFails(trace -> Simulation.run(seed, PlantedBug.NONE, trace));
            if (!world.isHistoryJudged()) {
                unjudged.incrementAndGet();
            }
        });

        // Far fewer than one in a hundred are. The constant allows for unlucky seeds in a short run.
        assertThat(unjudged.get())
                .as("histories too entangled to judge, with -Daitta.seeds.first=%d", Seeds.first())
                .isLessThanOrEqualTo(2 + worlds.get() / 100);
    }
}
