package io.aitta.transfer.redis;

import io.aitta.Seeds;
import io.aitta.Tier;
import io.aitta.transfer.redis.ImportSimulation.Bug;
import java.util.TreeMap;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

@Tag("simulation")
class ImportSimulationTest {
    @Test
    void anImportEndsWithAnExactCopyIfItsOperatorFollowsTheAdvice() {
        var seen = new TreeMap<String, Integer>();
        Seeds.each(Tier.seeds("aitta.import.seeds", 50, 200), seed -> new ImportSimulation(seed, Bug.NONE, seen).run());
        System.out.println(seen);
    }

    @ParameterizedTest
    @CsvSource({
        "OUTDATED_KEYS_ARE_NOT_SAVED, 1",
        "GENERATIONS_ARE_NOT_CHECKED, 91",
        "EXPIRED_KEYS_SURVIVE_A_RELOAD, 1",
        "LEFTOVER_KEYS_ARE_NOT_LOOKED_FOR, 1",
        "LOST_CHANGES_ARE_NOT_NOTICED, 1",
        "MOVING_SLOTS_ARE_NOT_NOTICED, 1",
        "A_STALLED_LINK_COUNTS_AS_IDLE, 1"
    })
    void aPlantedBugIsFound(Bug bug, long knownSeed) {
        Seeds.find(bug, knownSeed, Integer.getInteger("aitta.import.search", 1_000), seed -> new ImportSimulation(seed, bug, new TreeMap<>()).run());
    }
}
