package io.aitta.tools.backup;

import io.aitta.Seeds;
import io.aitta.Simulator;
import io.aitta.tools.backup.BackupSimulation.Bug;
import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Runs {@link BackupSimulation}, and proves that it finds a bug against each of its rules. */
@Tag("slow")
class BackupSimulationTest {
    @TempDir
    private Path temporary;

    @Test
    @Simulator(minSeeds = 6)
    void aRestoreIsExactOrFailsWithAdviceThatWorks() {
        Seeds.each(seed -> run(seed, Bug.NONE));
    }

    @ParameterizedTest
    @CsvSource({
        "POSITIONS_NAME_NO_HISTORY, 31",
        "BATCHES_ARE_NOT_CHAINED, 12",
        "CLOCK_ORDERS, 15",
        "BINLOG_LACKS_A_WRITE, 1",
        "LOADS_ARE_NOT_COPIED, 3"
    })
    void aPlantedBugIsFound(Bug bug, long knownSeed) {
        Seeds.find(bug, knownSeed, 100, seed -> run(seed, bug));
    }

    private void run(long seed, Bug bug) throws IOException {
        try (var simulation = new BackupSimulation(seed, bug, temporary)) {
            simulation.run();
        }
    }
}
