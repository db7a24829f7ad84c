package io.aitta.sim;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.fail;

import io.aitta.Tier;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * Simulates orchestrators and hundreds of partitions with random faults. There must never be two primaries in a term,
 * no committed entry may be lost, no step may remove a replica without another in its place, and in the end the cluster
 * must be as the planner wants it. To run more simulations: {@code -Daitta.sim.clusters=1000}; to repeat one:
 * {@code -Daitta.sim.cluster=S}.
 */
@Tag("slow")
class ClusterSimulationTest {
    private static final int PARTITIONS = 200;
    /** Enough to find most bugs, and faster. */
    private static final int FEW_PARTITIONS = 30;

    private static final long SEEDS_FOR_A_BUG = 60;

    @Test
    void hundredsOfPartitionsConvergeToThePlan() {
        check(1, PARTITIONS);
    }

    @Test
    void theClusterConvergesToThePlanWithoutLosingData() {
        Long single = Long.getLong("aitta.sim.cluster");
        long first = single != null ? single : Tier.firstSeed();
        long count = single != null ? 1 : Tier.seeds("aitta.sim.clusters", 2, 5, 15);
        long moves = 0;
        long splits = 0;
        for (long seed = first; seed < first + count; seed++) {
            var world = check(seed, FEW_PARTITIONS);
            moves += world.moves();
            splits += world.topology().partitionsOf("t").size() - FEW_PARTITIONS;
        }
        System.out.printf("%d clusters of %d partitions, %d moves, %d splits%n", count, FEW_PARTITIONS, moves, splits);
    }

    @Test
    void nodesThatLoseTheirDisksRejoinWithoutAForgottenVoteOrEntry() {
        int rejoined = 0;
        long count = Tier.seeds("aitta.sim.clusters", 10, 10);
        for (long seed = Tier.firstSeed(); seed < Tier.firstSeed() + count; seed++) {
            try {
                rejoined += ClusterSimulation.runWithLostDisks(seed, 8);
            } catch (AssertionError | RuntimeException broken) {
                throw new AssertionError("seed " + seed + ": " + broken, broken);
            }
        }
        System.out.printf("%d nodes have rejoined in %d clusters%n", rejoined, count);
        assertThat(rejoined).isPositive();
    }

    @Test
    void votersMoveBetweenRegionsWithoutLosingAnEntry() {
        long swaps = 0;
        long count = Tier.seeds("aitta.sim.clusters", 8, 8);
        for (long seed = Tier.firstSeed(); seed < Tier.firstSeed() + count; seed++) {
            try {
                swaps += ClusterSimulation.runWithRegionMoves(seed, 6).topology().moves().ended().stream()
                        .filter(move -> move.promotes() && move.demotes())
                        .count();
            } catch (AssertionError | RuntimeException broken) {
                throw new AssertionError("seed " + seed + ": " + broken, broken);
            }
        }
        System.out.printf("%d learners and voters have swapped their roles in %d clusters%n", swaps, count);
        assertThat(swaps).isPositive();
    }

    @ParameterizedTest
    @EnumSource(mode = EnumSource.Mode.EXCLUDE, names = "NONE")
    void findsEveryPlantedBug(ClusterBug bug) {
        for (long seed = 1; seed <= SEEDS_FOR_A_BUG; seed++) {
            try {
                ClusterSimulation.run(seed, bug, FEW_PARTITIONS, null);
            } catch (AssertionError | RuntimeException found) {
                String message = String.valueOf(found.getMessage());
                System.out.printf("%s found in cluster %d: %.200s%n", bug, seed, message);
                return;
            }
        }
        fail(bug + " went unnoticed in " + SEEDS_FOR_A_BUG + " clusters");
    }

    private static ClusterSimulation check(long seed, int partitions) {
        try {
            return ClusterSimulation.run(seed, ClusterBug.NONE, partitions, null);
        } catch (AssertionError | RuntimeException broken) {
            var trace = new Trace();
            try {
                ClusterSimulation.run(seed, ClusterBug.NONE, partitions, trace);
            } catch (AssertionError | RuntimeException again) {
                throw new AssertionError(
                        "seed " + seed + ": " + again + "\nRepeat it with\n"
                                + "  mvn test -Pslow -Dtest=ClusterSimulationTest -Daitta.sim.cluster=" + seed
                                + "\n" + trace,
                        again);
            }
            throw new IllegalStateException("seed " + seed + " failed, but not when it was repeated", broken);
        }
    }
}
