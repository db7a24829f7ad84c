package io.aitta.tools.transfer.redis;

import io.aitta.Seeds;
import io.aitta.Simulator;
import io.aitta.tools.transfer.redis.ImportSimulation.Bug;
import java.util.List;
import java.util.TreeMap;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

@Tag("slow")
@Tag("simulation")
class ImportSimulationTest {
    @Test
    @Simulator(minSeeds = 50)
    void anImportEndsWithAnExactCopyIfItsOperatorFollowsTheAdvice() {
        var seen = new TreeMap<String, Integer>();
        Seeds.each(seed -> new ImportSimulation(seed, Bug.NONE, List.of(), seen).run());

        System.out.println(seen);
    }

    @Test
    @Simulator(minSeeds = 20)
    void transactionsAcrossPartitionsAreAppliedWholeAndOnce() {
        Seeds.each(seed -> runAcrossPartitions(seed, Bug.NONE));
    }

    @Test
    void anImportThatDividesTransactionsIsFound() {
        Seeds.find(
                Bug.TRANSACTIONS_ARE_DIVIDED, 2, 100, seed -> runAcrossPartitions(seed, Bug.TRANSACTIONS_ARE_DIVIDED));
    }

    private static void runAcrossPartitions(long seed, Bug bug) {
        new ImportSimulation(seed, bug, List.of(), new TreeMap<>(), true).run();
    }

    @ParameterizedTest
    @CsvSource({
        "OUTDATED_KEYS_ARE_NOT_SAVED, 2",
        "GENERATIONS_ARE_NOT_CHECKED, 224",
        "EXPIRED_KEYS_SURVIVE_A_RELOAD, 1",
        "EXPIRED_KEYS_ARE_NOT_LOADED, 2",
        "THE_SIDES_ARE_NOT_COMPARED, 16",
        "LOST_CHANGES_ARE_NOT_NOTICED, 112",
        "MOVING_SLOTS_ARE_NOT_NOTICED, 12",
        "A_STALLED_LINK_COUNTS_AS_IDLE, 11"
    })
    void aPlantedBugIsFound(Bug bug, long knownSeed) {
        Seeds.find(bug, knownSeed, 1_000, seed -> {
            try {
                new ImportSimulation(seed, bug, bug.triggers(), new TreeMap<>()).run();
            } catch (AssertionError found) {
                requirePassWithoutBug(seed, bug);
                throw found;
            }
        });
    }

    private static void requirePassWithoutBug(long seed, Bug bug) {
        try {
            new ImportSimulation(seed, Bug.NONE, bug.triggers(), new TreeMap<>()).run();
        } catch (AssertionError e) {
            throw new IllegalStateException("the run also fails without the bug", e);
        }
    }
}
