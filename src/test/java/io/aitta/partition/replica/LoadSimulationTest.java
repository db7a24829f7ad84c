package io.aitta.partition.replica;

import static io.aitta.partition.replica.ShellOrchestrator.TABLE;
import static io.aitta.sim.World.MILLI;
import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import io.aitta.Seeds;
import io.aitta.Simulator;
import io.aitta.partition.replica.ShellLoadCrashes.Crash;
import io.aitta.partition.replica.ShellLoads.Situation;
import io.aitta.proto.v1.LoadMode;
import io.aitta.sim.MemoryDirectory;
import io.aitta.topology.rules.AdminRequests;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.slf4j.LoggerFactory;

/**
 * Loads keep their promises on real replicas, whatever fails at any of their steps: see {@link ShellLoads}. The seed modulo 4 says
 * whether a world also has cold reads, moving replicas, or a learner. {@code -Daitta.seed=S} repeats one world with its log.
 */
@Tag("slow")
@Tag("simulation")
class LoadSimulationTest {
    private static final Logger LOG = (Logger) LoggerFactory.getLogger(Logger.ROOT_LOGGER_NAME);
    private static final int MAX_TO_FIND = 60;

    @TempDir(factory = MemoryDirectory.class)
    Path directory;

    private final Set<Situation> reached = EnumSet.noneOf(Situation.class);
    private int worlds;

    @BeforeAll
    static void beQuiet() {
        LOG.setLevel(Seeds.isRepeating() ? Level.INFO : Level.OFF);
    }

    @AfterAll
    static void beHeard() {
        LOG.setLevel(Level.WARN);
    }

    @Test
    @Simulator(minSeeds = 4, weight = 3)
    void clientsSeeAllOfTheOldTableOrAllOfTheNewOne() {
        Seeds.each(seed -> run(seed, LoadBug.NONE));
    }

    @Test
    @Simulator(minSeeds = 2, weight = 2)
    void aWrongClockLosesNoKeyAndADropRepeatsNoVersion() {
        Seeds.each(seed -> run(seed, world -> {
            world.hasMoves = seed % 4 == 2;
            new ShellLoads(world, LoadBug.NONE, reached).runWithWrongClockAndDrops();
        }));
    }

    /** All clocks are two hours ahead until just before the switch. Both generations have that time in their logs. */
    @Test
    void aTimeThatWasWrongDuringALoadExpiresNoLoadedKey() {
        run(1, world -> {
            var loads = new ShellLoads(world, LoadBug.NONE, reached);
            world.stopFaults();
            world.orchestrator.startReconciler();
            loads.letKeysExpire();
            world.clocks.faults = ShellClocks.Faults.ALL_STEP;
            follow(world, Duration.ofHours(2));
            loads.start(loads.request(LoadMode.LOAD_MODE_OVERWRITE, ShellLoadModel.EMPTY), false);
            loads.awaitTools();

            var restore = loads.start(loads.request(LoadMode.LOAD_MODE_OVERWRITE, "backup"), false);
            restore.beforeSwitch = () -> restore.setSuspended(true);
            world.await("the rows are verified", 5_000 * MILLI, restore::isVerified);
            follow(world, Duration.ZERO);
            restore.setSuspended(false);
            loads.awaitTools();

            assertThat(restore.hasSwitched()).isTrue();
            loads.startClients();
            loads.checkAtRest();
        });
    }

    private static void follow(ShellWorld world, Duration error) {
        world.clocks.stepAll(error.toMillis());
        world.until(world.time.nanos() + 4_000 * MILLI);
    }

    /** With this seed, a binlog fails four times in a row, and is opened again 7 s after the last fault. */
    @Test
    void aReplicaCatchesUpAfterALongBackoffOfItsBinlog() {
        run(860311749, LoadBug.NONE);
    }

    /** The first seeds are known to be enough. The others follow if a change of the code has shifted the schedule. */
    @Test
    void reachesEverySituation() {
        var seeds = LongStream.concat(
                        LongStream.of(113, 101, 104, 27, 116, 125), LongStream.range(100, 100 + MAX_TO_FIND))
                .iterator();
        var missing = EnumSet.complementOf(EnumSet.of(Situation.READ_AT_HALF_LOADED_REPLICA));
        while (!missing.isEmpty() && seeds.hasNext()) {
            long seed = seeds.nextLong();
            run(seed, LoadBug.NONE);
            missing.removeAll(reached);
            System.out.printf("Not reached after seed %d: %s%n", seed, missing);
        }
        assertThat(missing).isEmpty();
    }

    @Test
    void aHalfLoadedReplicaServesNoRead() {
        for (long seed = 4; !reached.contains(Situation.READ_AT_HALF_LOADED_REPLICA); seed++) {
            assertThat(seed).as("a seed that reads at a half-loaded replica").isLessThan(MAX_TO_FIND);
            run(seed, world -> {
                var loads = new ShellLoads(world, LoadBug.NONE, reached);
                loads.readsWhileCutOff = true;
                loads.run();
            });
        }
    }

    @ParameterizedTest
    @EnumSource
    void aTableServesAgainWithoutAnOperatorAfterACrashAtAnyStep(Crash crash) {
        run(1, world -> new ShellLoadCrashes(world, LoadBug.NONE, crash).run());
    }

    @ParameterizedTest
    @EnumSource(mode = EnumSource.Mode.EXCLUDE, names = "NONE")
    void findsEveryPlantedBug(LoadBug planted) {
        Seeds.find(planted, seedThatFinds(planted), MAX_TO_FIND, seed -> {
            try {
                run(seed, planted);
            } catch (AssertionError found) {
                if (Pattern.compile(planted.symptom)
                        .matcher(found.getCause().toString())
                        .find()) {
                    throw found;
                }
                System.out.printf("%s has another symptom with seed %d: %.200s%n", planted, seed, found.getCause());
            }
        });
    }

    private static long seedThatFinds(LoadBug planted) {
        return switch (planted) {
            case MERGE_SKIPS_ELEMENTS, SEAL_ALLOWS_READS, WRITE_PASSES_SEAL_OF_MERGE -> 2;
            case VERSIONS_START_AGAIN, WRITE_PASSES_SEAL_OF_SWITCH -> 4;
            case STALE_NODE_IGNORES_SEAL -> 5;
            case TIME_STARTS_AGAIN, SESSION_FLOOR_IS_TIME_OF_SEAL -> 6;
            case CREATED_TABLE_FORGETS_VERSIONS, HALF_LOADED_REPLICA_SERVES -> 7;
            case MERGE_COPIES_UNSEALED -> 11;
            case SEAL_MISSES_A_PARTITION -> 12;
            case LOAD_JUDGES_EXPIRY -> 16;
            case EMPTINESS_IS_CHECKED_UNSEALED -> 37;
            case ABORTED_SWITCH_IS_COMMITTED -> 49;
            default -> 1;
        };
    }

    private void run(long seed, LoadBug planted) {
        run(seed, world -> {
            switch (planted) {
                case SWITCH_HAS_NO_OWNER, MERGE_HAS_NO_OWNER ->
                    new ShellLoadCrashes(world, planted, Crash.COMMAND_AND_ITS_NODE).run();
                case HEARTBEATS_ARE_LOST -> new ShellLoadCrashes(world, planted, Crash.ALL_NODES).run();
                case LOAD_JUDGES_EXPIRY, CREATED_TABLE_FORGETS_VERSIONS ->
                    new ShellLoads(world, planted, reached).runWithWrongClockAndDrops();
                default -> runWithRandomFaults(world, planted, planted == LoadBug.NONE ? seed % 4 : 0);
            }
        });
    }

    private void runWithRandomFaults(ShellWorld world, LoadBug planted, long variant) {
        world.hasColdReads = variant == 1;
        world.hasMoves = variant == 2;
        if (variant == 3) {
            world.orchestrator.request(AdminRequests.setReplicas(TABLE, 2));
            world.orchestrator.request(AdminRequests.setLearners(TABLE, "z", 1));
        }
        new ShellLoads(world, planted, reached).run();
    }

    /** @throws AssertionError with the failure as its cause, and with what happened before */
    private void run(long seed, Consumer<ShellWorld> scenario) {
        List<String> trace = new ArrayList<>();
        try (var world = new ShellWorld(seed, ShellBug.NONE, directory.resolve("world-" + ++worlds), trace::add)) {
            scenario.accept(world);
        } catch (AssertionError | RuntimeException broken) {
            throw new AssertionError(broken + "\n" + String.join("\n", trace), broken);
        }
    }
}
