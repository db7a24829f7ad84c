package io.aitta.redis.search.indexer;

import io.aitta.Seeds;
import io.aitta.Simulator;
import io.aitta.redis.search.indexer.IndexerSimulation.Bug;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

class IndexerSimulationTest {

    @Test
    @Simulator(minSeeds = 100)
    void everySearchAgreesWithItsSnapshot() {
        Seeds.each(8, seed -> new IndexerSimulation(seed, Bug.NONE).run());
    }

    @Tag("slow")
    @ParameterizedTest
    @EnumSource(mode = EnumSource.Mode.EXCLUDE, names = "NONE")
    void aPlantedBugIsFound(Bug bug) {
        long knownSeed = switch (bug) {
            case CHECKPOINTS_UNCOMMITTED_WORK, KEEPS_EXPIRED_FIELDS -> 3;
            case IGNORES_FORCED_RECOVERY -> 4;
            default -> 1;
        };
        Seeds.find(bug, knownSeed, 300, seed -> new IndexerSimulation(seed, bug).run());
    }
}
