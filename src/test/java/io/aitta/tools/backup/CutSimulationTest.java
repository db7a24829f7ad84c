package io.aitta.tools.backup;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Seeds;
import io.aitta.Simulator;
import io.aitta.tools.backup.CutSimulation.Bug;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Runs {@link CutSimulation}, and proves that it finds a bug against each of its rules. */
@Tag("slow")
class CutSimulationTest {
    @TempDir
    private Path temporary;

    @Test
    @Simulator(minSeeds = 2)
    void noRestoreAndNoExportHasHalfATransaction() {
        Seeds.each(seed -> run(seed, Bug.NONE));
    }

    @ParameterizedTest
    @EnumSource(names = "NONE", mode = EnumSource.Mode.EXCLUDE)
    void aPlantedBugIsFound(Bug bug) {
        Seeds.find(bug, 1, 50, seed -> run(seed, bug));
    }

    @Test
    void aTransactionThatTheClusterHasOnlyInPartIsReportedAndHidesNoLaterWrite() throws IOException {
        try (var world = new BackupWorld(temporary)) {
            var node = world.node;
            node.clock = world::clockMillis;
            node.split("a", "b", world.clockMillis());
            var process = world.start();
            world.ship(process);
            world.backUpBeside(false);
            // The keys a and b are in different halves of the slots.
            node.commit("a", Map.of("a", "1", "b", "1"), world.clockMillis());
            node.loseWriteSet("a", "b", world.clockMillis());
            world.ship(process);
            node.write("a", "a", "2", world.clockMillis());
            world.ship(process);

            var restored = world.restore("");

            assertThat(restored.content().get("a")).isEqualTo(Map.of("a", "2"));
            assertThat(restored.warnings()).anyMatch(warning -> warning.contains("may have parts of transactions"));
        }
    }

    private void run(long seed, Bug bug) throws IOException {
        try (var simulation = new CutSimulation(seed, bug, temporary)) {
            simulation.run();
        }
    }
}
