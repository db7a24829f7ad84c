package io.aitta.search.indexer;

import io.aitta.Seeds;
import io.aitta.Tier;
import io.aitta.search.indexer.IndexerSimulation.Bug;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

@Tag("seeded")
class IndexerSimulationTest {

    @Test
    void everySearchAgreesWithItsSnapshot() {
        Seeds.each(Tier.seeds("aitta.indexer.seeds", 8, 100, 300), seed -> new IndexerSimulation(seed, Bug.NONE).run());
    }

    @Tag("slow")
    @ParameterizedTest
    @EnumSource(mode = EnumSource.Mode.EXCLUDE, names = "NONE")
    void aPlantedBugIsFound(Bug bug) {
        Seeds.find(bug, 1, 300, seed -> new IndexerSimulation(seed, bug).run());
    }
}
