package io.aitta.partition.routing;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Seeds;
import io.aitta.Simulator;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * Lanes and evaluators keep writes in order and serve each waiter once, whatever happens between them.
 * To repeat one of them with its trace, use {@code -Daitta.seed=S}.
 */
@Tag("simulation")
class LaneSimulationTest {
    private static final int MAX_TO_FIND = 100;

    @Test
    @Simulator(minSeeds = 25)
    void allInvariantsHoldForEverySeed() {
        var jobs = new AtomicReference<>(new LaneJobs.Counts(0, 0, 0, 0));
        Seeds.each(5, seed -> {
            jobs.set(jobs.get().plus(new LaneWorld(seed, LaneBug.NONE, Seeds.isRepeating()).run()));
        });
        System.out.println("The jobs of all worlds: " + jobs);
    }

    /** Each caller still gets one true response, the writes keep their order, and no waiter is left at a primary. */
    @Test
    @Simulator(minSeeds = 12)
    void allGuaranteesHoldWhileBrokenLanesAreReplaced() {
        Seeds.each(3, seed -> {
            var world = new LaneWorld(seed, LaneBug.NONE, Seeds.isRepeating());
            world.breaksLanes = true;
            world.run();
        });
    }

    @Test
    @Simulator(minSeeds = 6)
    void allGuaranteesHoldWhileSmallBacklogsOvertakeAFlood() {
        Seeds.each(3, seed -> flooded(seed).run());
    }

    /** This world defers no writes, so only a promotion lets one connection overtake another. */
    @Test
    void aFloodedWorldPromotesWrites() {
        var world = flooded(1);
        world.run();

        assertThat(world.hasSlowDisks).isFalse();
        assertThat(world.ledger.overtaken).isPositive();
    }

    private static LaneWorld flooded(long seed) {
        var world = new LaneWorld(seed, LaneBug.NONE, Seeds.isRepeating());
        world.isFlooded = true;
        return world;
    }

    /** The simulation must find each planted fault. Otherwise it would prove nothing when it finds none. */
    @ParameterizedTest
    @EnumSource(mode = EnumSource.Mode.EXCLUDE, names = "NONE")
    @Tag("slow")
    void findsEveryPlantedBug(LaneBug planted) {
        Seeds.find(planted, seedThatFinds(planted), MAX_TO_FIND, seed -> new LaneWorld(seed, planted, false).run());
    }

    private static long seedThatFinds(LaneBug planted) {
        return switch (planted) {
            case PREFIX_TOO_SHORT, PREFIX_TOO_LONG -> 1;
            case DEFERRED_WRITE_IS_OVERTAKEN, DEFERRED_BATCH_COUNTS_AS_COMPLETE -> 3;
            case PUT_BACK_IS_REPEATED -> 4;
            case WAITER_LOSES_PLACE -> 5;
            case WAITER_SERVED_TWICE, TIMEOUT_CROSSES_POP, HELD_ELEMENT_IS_TAKEN, PUT_BACK_IS_DROPPED -> 8;
            case MISROUTED_BATCH_COUNTS_AS_COMPLETE -> 19;
            case ASK_NEVER_TIMES_OUT -> 8;
            case POPS_FOR_SILENT_NODE -> 31;
            default -> 2;
        };
    }
}
