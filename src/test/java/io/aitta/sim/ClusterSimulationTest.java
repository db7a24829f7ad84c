package io.aitta.sim;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;

import io.aitta.Seeds;
import io.aitta.Simulator;
import java.util.function.LongUnaryOperator;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * Simulates orchestrators and hundreds of partitions with random faults. There must never be two primaries in a term,
 * no committed entry may be lost, no step may remove a replica without another in its place, and in the end the cluster
 * must be as the planner wants it.
 */
@Tag("slow")
@Tag("simulation")
class ClusterSimulationTest {
    private static final int PARTITIONS = 200;
    /** Enough to find most bugs, and faster. */
    private static final int FEW_PARTITIONS = 30;

    private static final int SEEDS_FOR_A_BUG = 60;

    @Test
    @Simulator(weight = 2)
    void hundredsOfPartitionsConvergeToThePlan() {
        Seeds.each(seed -> check(seed, PARTITIONS));
    }

    @Test
    @Simulator(minSeeds = 2, weight = 2)
    void theClusterConvergesToThePlanWithoutLosingData() {
        Seeds.each(seed -> check(seed, FEW_PARTITIONS));
    }

    @Test
    @Simulator(minSeeds = 4, weight = 2)
    void nodesThatLoseTheirDisksRejoinWithoutAForgottenVoteOrEntry() {
        Seeds.each(seed -> ClusterSimulation.runWithLostDisks(seed, 8));
    }

    @Test
    @Simulator(minSeeds = 4, weight = 2)
    void votersMoveBetweenRegionsWithoutLosingAnEntry() {
        Seeds.each(seed -> swapsOfRoles(seed));
    }

    /** With this seed, a paused primary resumes two terms late, and removes a voter that its successor has removed. */
    @Test
    void aChangeByADeposedPrimaryDoesNotKeepTheClusterFromConverging() {
        assertThatCode(() -> swapsOfRoles(43452894)).doesNotThrowAnyException();
    }

    /** With this seed, two of four voters are unreachable, and one returns just before the primary removes it. */
    @Test
    void aVoterThatReturnsDuringItsRemovalDoesNotKeepTheClusterFromConverging() {
        assertThatCode(() -> swapsOfRoles(860311723)).doesNotThrowAnyException();
    }

    /** With this seed, an outdated orchestrator asks a new primary with an old topology for a step of a cancelled move. */
    @Test
    void aNewPrimaryWithAnOldTopologyAddsNoLearner() {
        assertThatCode(() -> check(337982707, FEW_PARTITIONS)).doesNotThrowAnyException();
    }

    @Test
    void theSimulationReachesRejoinsAndSwapsOfRoles() {
        assertHappens("nodes have rejoined", seed -> ClusterSimulation.runWithLostDisks(seed, 8));
        assertHappens("learners and voters have swapped their roles", seed -> swapsOfRoles(seed));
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
            case FORGET_MOVES, SPLIT_WHILE_MOVING -> 2;
            case TRUST_OLD_REPORTS -> 13;
            case TAKE_ANY_COMMAND -> 8;
            default -> 1;
        };
    }

    private static long swapsOfRoles(long seed) {
        return ClusterSimulation.runWithRegionMoves(seed, 6).topology().moves().ended().stream()
                .filter(move -> move.promotes() && move.demotes())
                .count();
    }

    private static void assertHappens(String event, LongUnaryOperator countWithSeed) {
        assertThat(LongStream.rangeClosed(1, 10).map(countWithSeed).anyMatch(count -> count > 0))
                .as(event)
                .isTrue();
    }

    private static void check(long seed, int partitions) {
        Trace.ifItFails(trace -> ClusterSimulation.run(seed, ClusterBug.NONE, partitions, trace));
    }
}
