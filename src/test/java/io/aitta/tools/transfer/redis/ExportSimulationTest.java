package io.aitta.tools.transfer.redis;

import io.aitta.Seeds;
import io.aitta.SingleNodeFixture;
import io.aitta.Tier;
import io.aitta.redis.port.RealRedis;
import io.aitta.redis.port.RespClient;
import io.aitta.tools.transfer.redis.ExportSimulation.Bug;
import io.aitta.tools.transfer.redis.ExportSimulation.Fault;
import io.aitta.tools.transfer.redis.ExportSimulation.Scenario;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** See {@link ExportSimulation} for the faults and the rules. */
@Tag("slow")
class ExportSimulationTest extends SingleNodeFixture {
    private final RespClient table = new RespClient(aitta.redisAddress());

    @TempDir
    private Path directory;

    private ExportSimulation.Stage stage;

    @BeforeEach
    void start() throws IOException {
        createTable(ExportSimulation.TABLE, 2);
        table.call("SELECT", ExportSimulation.TABLE);
        stage = new ExportSimulation.Stage(aitta.client(), table, RealRedis.Current.VALKEY.start(directory));
    }

    @AfterEach
    void stop() {
        table.close();
        if (stage != null) {
            stage.server().close();
        }
    }

    @Test
    void anExportIsExactOrFailsWithAdviceThatWorks() {
        Seeds.each(Tier.amount(9, 40), seed -> {
            var scenario = Scenario.values()[Math.floorMod(seed, Scenario.values().length)];
            new ExportSimulation(stage, seed, scenario, Bug.NONE).runWith(List.of(Fault.values()), seed % 4 == 0);
        });
    }

    /** A kill before a request is the same to Redis as one after the request before it. */
    @Test
    @Tag("nightly")
    void anExportThatIsKilledAtAnyStepIsExactInTheEnd() throws IOException {
        for (var scenario : List.of(Scenario.COPY, Scenario.FINISH_WITHOUT_COMPARISON)) {
            int step = 1;
            while (new ExportSimulation(stage, 1, scenario, Bug.NONE).runWith(Fault.KILL_AFTER, step)) {
                step++;
            }
            System.out.println(scenario + " was killed at each of " + (step - 1) + " steps");
        }
    }

    @Test
    void theSimulationFindsPlantedBugs() {
        find(Bug.SCRIPT_ACCEPTS_ANY_STATE, 2, Scenario.FOLLOW_AND_FINISH, Fault.TIMEOUT, Fault.SECOND_EXPORTER);
        find(Bug.OUTDATED_KEYS_ARE_FORGOTTEN, 1, Scenario.FOLLOW_AND_FINISH, Fault.KILL_AFTER);
        find(Bug.ITEM_IS_INSERTED_ON_THE_WRONG_SIDE, 1, Scenario.FOLLOW_AND_FINISH);
        find(Bug.LARGE_KEY_IS_WRITTEN_IN_PLACE, 1, Scenario.COPY);
        find(Bug.EVICTIONS_ARE_IGNORED, 2, Scenario.FINISH_WITHOUT_COMPARISON, Fault.EVICTION);
        find(Bug.RESTARTS_ARE_IGNORED, 6, Scenario.FINISH_WITHOUT_COMPARISON, Fault.EVICTION, Fault.RESTART);
        find(Bug.FINISH_DOES_NOT_COMPARE, 1, Scenario.FOLLOW_AND_FINISH, Fault.FOREIGN_WRITE);
    }

    private void find(Bug bug, long knownSeed, Scenario scenario, Fault... faults) {
        Seeds.find(
                bug,
                knownSeed,
                200,
                seed -> new ExportSimulation(stage, seed, scenario, bug)
                        .runWith(List.of(faults), bug == Bug.LARGE_KEY_IS_WRITTEN_IN_PLACE));
    }
}
