package io.aitta.sim;

import io.aitta.Seeds;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Checks that the simulation finds every planted bug within the seeds of an ordinary test run. */
@Tag("slow")
class PlantedBugTest {
    private static final int SEEDS = 1000;

    @ParameterizedTest
    @EnumSource(mode = EnumSource.Mode.EXCLUDE, names = "NONE")
    void theSimulationFindsEveryPlantedBug(PlantedBug bug) {
        Seeds.find(bug, 1, SEEDS, seed -> {
            try {
                Simulation.run(seed, bug, null);
            } catch (RuntimeException found) {
                throw new AssertionError(found);
            }
        });
    }
}
