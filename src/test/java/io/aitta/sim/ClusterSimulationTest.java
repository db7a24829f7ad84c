package io.aitta.sim;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Seeds;
import io.aitta.Tier;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.LongUnaryOperator;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * Simulates orchestrators and hundreds of partitions with random faults. There must never be two primaries in a term,
 * no committed entry may be lost, no step may remove a replica without another in its place, and in the end the cluster
 * must be as the planner wants it. To run more simulations: {@code -Daitta.sim.clusters=1000}; to repeat one:
 * {@code -Daitta.seed=S}.
 */
@Tag("slow")
@Tag("simulation")
class ClusterSimulationTest {
    private static final int PARTITIONS = 200;
    /** Enough to find most bugs, and faster. */
    private static final int FEW_PARTITIONS = 30;

    private static final int SEEDS_FOR_A_BUG = 60;

    @Test
    void hundredsOfPartitionsConvergeToThePlan() {
        Seeds.each(1, seed -> check(seed, PARTITIONS));
    }

    @Test
    void theClusterConvergesToThePlanWithoutLosingData() {
        Seeds.each(Tier.seeds("aitta.sim.clusters", 2, 2, 8), seed -> check(seed, FEW_PARTITIONS));
    }

    @Test
    void nodesThatLoseTheirDisksRejoinWithoutAForgottenVoteOrEntry() {
        var rejoined = new LongAdder();
        Seeds.each(
                Tier.seeds("aitta.sim.clusters", 4, 4, 10),
                seed -> rejoined.add(ClusterSimulation.runWithLostDisks(seed, 8)));
        assertHappens("nodes have rejoined", rejoined.sum(), seed -> ClusterSimulation.runWithLostDisks(seed, 8));
    }

    @Test
    void votersMoveBetweenRegionsWithoutLosingAnEntry() {
        var swaps = new LongAdder();
        Seeds.each(Tier.seeds("aitta.sim.clusters", 4, 4, 8), seed -> swaps.add(swapsOfRoles(seed)));
        assertHappens("learners and voters have swapped their roles", swaps.sum(), seed -> swapsOfRoles(seed));
    }

    @ParameterizedTest
    @EnumSource(mode = EnumSource.Mode.EXCLUDE, names = "NONE")
    void findsEveryPlantedBug(ClusterBug bug) {
        Seeds.find(bug, seedThatFinds(bug), SEEDS_FOR_A_BUG, seed -> {
            try {
                ClusterSimulation.run(seed, bug, FEW_PARTITIONS, null);
            } catch (RuntimeException found) {
                throw new AssertionError(found);
            }
        });
    }

    private static long seedThatFinds(ClusterBug bug) {
        return switch (bug) {
            case FORGET_MOVES -> 2;
            case TRUST_OLD_REPORTS -> 11;
            case TAKE_ANY_COMMAND -> 7;
            default -> 1;
        };
    }

    private static long swapsOfRoles(long seed) {
        return ClusterSimulation.runWithRegionMoves(seed, 6).topology().moves().ended().stream()
                .filter(move -> move.promotes() && move.demotes())
                .count();
    }

    /** The simulation must be able to reach the event. If this commit's seeds did not, fixed seeds must show that. */
    private static void assertHappens(String event, long count, LongUnaryOperator countWithSeed) {
        System.out.printf("%d %s%n", count, event);
        assertThat(count > 0 || LongStream.rangeClosed(1, 10).map(countWithSeed).anyMatch(other -> other > 0))
                .as(event)
                .isTrue();
    }

    private static void check(long seed, int partitions) {
        Trace.ifItFails(trace -> ClusterSimulation.run(seed, ClusterBug.NONE, partitions, trace));
    }
}
