package io.aitta.seedsearch;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Seeds;
import io.aitta.Simulator;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SeedSearchTest {
    private static final PrintStream QUIET = new PrintStream(OutputStream.nullOutputStream());

    /** Neither Maven nor the search discovers these classes, because their names do not end with "Test". */
    static class TwoSimulators {
        @Simulator(minSeeds = 4)
        void light() {}

        @Simulator(weight = 3)
        void heavy() {}
    }

    static class Faulty {
        @Test
        @Simulator(minSeeds = 3)
        void run() {
            Seeds.each(seed -> {
                assertThat(seed).isNotEqualTo(-9);
                if (seed == -7) {
                    Runtime.getRuntime().halt(0);
                }
            });
        }
    }

    @Test
    void eachSimulatorRunsItsMinimumEvenWithoutABudget() {
        assertThat(seedsWithin(0, true)).isEqualTo(Map.of("light", 4, "heavy", 1));
    }

    @Test
    void fixedCountsRaiseTheMinimumAndMustNameEachSimulator() {
        var two = SimulatorMethod.of(TwoSimulators.class);
        assertThat(SeedCounts.apply(List.of("# seeds", " 2 TwoSimulators#light", "70 TwoSimulators#heavy"), two))
                .extracting(SimulatorMethod::minSeeds)
                .containsExactlyInAnyOrder(4, 70);
        assertThatThrownBy(() -> SeedCounts.apply(List.of("2 TwoSimulators#light", "1 Gone#run"), two))
                .hasMessageContainingAll("TwoSimulators#heavy", "Gone#run");
    }

    @Test
    void simulatorsShareTheCpuTimeByTheirWeights() {
        var seeds = seedsWithin(400, true);

        assertThat(seeds.get("light")).isBetween(98, 102);
        assertThat(seeds.get("heavy")).isBetween(298, 302);
    }

    @Test
    void aSimulatorThatKeepsFailingIsDropped() {
        assertThat(seedsWithin(400, false).get("heavy"))
                .isBetween(SeedSearch.MAX_FAILURES, 2 * SeedSearch.MAX_FAILURES);
    }

    @Test
    @Tag("slow")
    void theSearchContinuesAfterAFailedSeedAndReportsACrashedJvm(@TempDir Path directory) throws IOException {
        var search = new SeedSearch(SimulatorMethod.of(Faulty.class), -10, used -> false, QUIET);

        try (var worker = new Worker(directory.resolve("job"), false)) {
            search.runNextBatch(worker);
            search.runNextBatch(worker);
        }

        assertThat(search.failures())
                .satisfiesExactly(
                        failed -> assertThat(failed).isEqualTo("mvn test -Dtest='Faulty#run' -Daitta.seed=-9"),
                        crashed -> assertThat(crashed).contains("-Daitta.seeds.first=-7 -Daitta.seeds.count="));
        assertThat(directory).isEmptyDirectory();
    }

    /** Returns the number of seeds of each method, if a seed takes a second. */
    private static Map<String, Integer> seedsWithin(int seconds, boolean passes) {
        var search = new SeedSearch(
                SimulatorMethod.of(TwoSimulators.class), 100, used -> used.toSeconds() >= seconds, QUIET);
        var seeds = new HashMap<String, Integer>();
        for (var next = search.next(); next.isPresent(); next = search.next()) {
            var batch = next.get();
            String name = batch.simulator().method().getName();
            assertThat(batch.firstSeed()).isEqualTo(100 + seeds.getOrDefault(name, 0));
            seeds.merge(name, batch.count(), Integer::sum);
            search.record(batch, new Batch.Result(passes, OptionalLong.empty(), Duration.ofSeconds(batch.count()), ""));
        }
        return seeds;
    }
}
