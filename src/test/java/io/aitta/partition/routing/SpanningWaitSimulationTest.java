package io.aitta.partition.routing;

import io.aitta.Seeds;
import io.aitta.Simulator;
import io.aitta.partition.routing.SpanningWorld.Bug;
import io.aitta.partition.routing.SpanningWorld.Weather;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * A blocking command with keys in several partitions loses no wake-up and no element, and one element wakes one waiter.
 */
@Tag("simulation")
class SpanningWaitSimulationTest {
    @ParameterizedTest
    @EnumSource
    @Simulator(minSeeds = 10)
    void allInvariantsHoldForEverySeed(Weather weather) {
        Seeds.each(2, seed -> new SpanningWorld(seed, weather, Bug.NONE).run());
    }

    @ParameterizedTest
    @EnumSource(mode = EnumSource.Mode.EXCLUDE, names = "NONE")
    void findsEveryPlantedBug(Bug planted) {
        Seeds.find(
                planted,
                planted == Bug.WOKEN_ONLY_BY_CHANGE ? 2 : 1,
                50,
                seed -> new SpanningWorld(seed, planted.shownBy, planted).run());
    }
}
