package io.aitta.partition.routing;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Seeds;
import io.aitta.Simulator;
import io.aitta.partition.routing.RoutingWorld.Bug;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * Writes that move from a partition's lane to the coordinator's are applied once, and in the order of their pipeline or
 * stream.
 */
@Tag("simulation")
class RoutingSimulationTest {
    @Test
    @Simulator(minSeeds = 50)
    void writesKeepTheirOrderAndAreAppliedOnce() {
        Seeds.each(
                5,
                seed -> assertThat(new RoutingWorld(seed, Bug.NONE).run().coordinated)
                        .isPositive());
    }

    @ParameterizedTest
    @EnumSource(mode = EnumSource.Mode.EXCLUDE, names = "NONE")
    @Tag("slow")
    void findsEveryPlantedBug(Bug planted) {
        Seeds.find(planted, 1, 100, seed -> new RoutingWorld(seed, planted).run());
    }
}
