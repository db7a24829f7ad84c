package io.aitta.partition.replica;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.fail;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import io.aitta.Tier;
import io.aitta.common.NodeId;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.slf4j.LoggerFactory;

/**
 * Replicas with their queues, limits, transport, snapshots and checkpoints keep the store's promises whatever happens
 * to nodes, disks and links. To run more worlds, use {@code -Daitta.shell.seeds=1000}. To repeat one of them with its
 * log, use {@code -Daitta.shell.seed=S}. To plant only some bugs, use {@code -Daitta.shell.bugs=REGEX}.
 *
 * <p>The worlds with odd seeds set aside random requests, as if their rows were not in memory. Worlds with a planted bug do
 * not, so the seeds that find those bugs do not depend on cold reads. Likewise, the nodes of every third world without a bug
 * are so far apart that their batches overlap.
 */
@Tag("slow")
class ShellSimulationTest {
    private static final Logger LOG = (Logger) LoggerFactory.getLogger(Logger.ROOT_LOGGER_NAME);

    private static final int MAX_TO_FIND = 20;

    @TempDir
    Path directory;

    @BeforeAll
    static void beQuiet() {
        LOG.setLevel(Long.getLong("aitta.shell.seed") == null ? Level.OFF : Level.INFO);
    }

    @AfterAll
    static void beHeard() {
        LOG.setLevel(Level.WARN);
    }

    @Test
    void allInvariantsHoldForEverySeed() {
        var single = Long.getLong("aitta.shell.seed");
        long first = single != null ? single : Tier.firstSeed();
        long count = single != null ? 1 : Tier.seeds("aitta.shell.seeds", 1, 3, 5);
        for (long seed = first; seed < first + count; seed++) {
            run(seed, ShellBug.NONE, "world");
        }
    }

    /** Otherwise a seed that has passed a hundred times could still fail, and its failure could not be repeated. */
    @Test
    void repeatsTheSameRunForTheSameSeed() {
        assertThat(run(3, ShellBug.NONE, "first")).isEqualTo(run(3, ShellBug.NONE, "second"));
    }

    /** Pekko's default circuit breaker would open after five failed recoveries, and stay open for a minute. */
    @Test
    void replicasCatchUpAfterManyOfThemFailedToOpenTheirBinlogs() {
        try (var world = new ShellWorld(3, ShellBug.NONE, directory, event -> {})) {
            world.time.after(SECONDS.toNanos(6), () -> {
                var node = world.node(new NodeId("n3"));
                node.process().ifPresent(running -> node.kill());
                node.disk().fail(SECONDS.toNanos(2));
                world.restart(node);
            });
            world.run();
        }
    }

    /** The simulation must find each planted fault. Otherwise it would prove nothing when it finds none. */
    @ParameterizedTest
    @EnumSource(names = {"DISKS_LIE", "GAP_AT_START_OF_HISTORY", "SPLIT_RESETS_REVISION"})
    void findsAPlantedBugInDurabilityRetentionAndSplits(ShellBug planted) {
        assertFound(planted);
    }

    @ParameterizedTest
    @EnumSource(
            mode = EnumSource.Mode.EXCLUDE,
            names = {"NONE", "DISKS_LIE", "GAP_AT_START_OF_HISTORY", "SPLIT_RESETS_REVISION"})
    @Tag("nightly")
    void findsEveryOtherPlantedBug(ShellBug planted) {
        assertFound(planted);
    }

    private void assertFound(ShellBug planted) {
        assumeTrue(planted.name().matches(System.getProperty("aitta.shell.bugs", ".*")));

        for (long seed = 1; seed <= MAX_TO_FIND; seed++) {
            try {
                run(seed, planted, planted.name());
            } catch (AssertionError found) {
                System.out.println(planted + " was found with "
                        + found.getMessage().lines().findFirst().orElseThrow());
                return;
            }
        }
        fail("not found in " + MAX_TO_FIND + " worlds");
    }

    /** @return what happened */
    private List<String> run(long seed, ShellBug planted, String name) {
        List<String> trace = new ArrayList<>();
        try (var world = new ShellWorld(seed, planted, directory.resolve(name + "-" + seed), trace::add)) {
            world.hasColdReads = planted == ShellBug.NONE && seed % 2 != 0;
            world.distanceNanos = planted == ShellBug.NONE && seed % 3 == 2 ? MILLISECONDS.toNanos(6) : 0;
            world.run();
            return trace;
        } catch (AssertionError | RuntimeException broken) {
            throw new AssertionError(
                    "seed " + seed + ": " + broken + "\n" + String.join("\n", trace)
                            + "\nRepeat it with\n  mvn test -Pslow -Dtest=ShellSimulationTest -Daitta.shell.seed="
                            + seed,
                    broken);
        } finally {
            if (Boolean.getBoolean("aitta.shell.trace")) {
                trace.forEach(System.out::println);
            }
        }
    }
}
