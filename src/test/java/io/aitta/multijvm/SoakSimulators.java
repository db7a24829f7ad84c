package io.aitta.multijvm;

import static org.junit.platform.engine.discovery.DiscoverySelectors.selectClass;

import com.google.common.util.concurrent.Uninterruptibles;
import io.aitta.config.Directories;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import org.junit.platform.engine.FilterResult;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.PostDiscoveryFilter;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;
import org.junit.platform.launcher.listeners.SummaryGeneratingListener;

/**
 * Runs the randomized tests in turn during a {@link Soak}, each time with fresh seeds and in a new JVM. It pauses after each, so
 * that they take only their share of the time.
 */
final class SoakSimulators implements AutoCloseable {
    /** @param method a test method, or {@code *} for all of the class */
    private record Simulator(String type, String method) {
        /** As Maven's {@code -Dtest} takes it. */
        String name() {
            return type.substring(type.lastIndexOf('.') + 1) + (method.equals("*") ? "" : "#" + method);
        }
    }

    /**
     * Each begins at {@link io.aitta.Tier#firstSeed}, or has a property of its own for its seed. None may need a program
     * that only {@code .ci/run} installs, because a skipped simulator fails the run.
     */
    private static final List<Simulator> ALL = List.of(
            new Simulator("sim.SimulationTest", "allInvariantsHoldForEverySeed"),
            new Simulator("sim.ClusterSimulationTest", "theClusterConvergesToThePlanWithoutLosingData"),
            new Simulator("sim.ClusterSimulationTest", "nodesThatLoseTheirDisksRejoinWithoutAForgottenVoteOrEntry"),
            new Simulator("sim.ClusterScaleTest", "*"),
            new Simulator("partition.replica.ShellSimulationTest", "allInvariantsHoldForEverySeed"),
            new Simulator("partition.routing.LaneSimulationTest", "allInvariantsHoldForEverySeed"),
            new Simulator("partition.routing.RoutingSimulationTest", "writesKeepTheirOrderAndAreAppliedOnce"),
            new Simulator("partition.routing.SpanningWaitSimulationTest", "allInvariantsHoldForEverySeed"),
            new Simulator("partition.replica.retention.CatchUpSimulationTest", "allInvariantsHoldForEverySeed"),
            new Simulator("sim.RollingRestartSimulationTest", "aStoppingNodeGetsNoPrimaryAndNoPartitionPauses"),
            new Simulator("kv.TurnSimulationTest", "everyHistoryIsStrictlySerializable"),
            new Simulator("backup.BackupSimulationTest", "aRestoreIsExactOrFailsWithAdviceThatWorks"),
            new Simulator("backup.CutSimulationTest", "noRestoreAndNoExportHasHalfATransaction"),
            new Simulator("storage.rocksdb.RowCacheTest", "readersAndRocksDbAgreeWithAModel"),
            new Simulator("storage.journal.SegmentFaultsTest", "theLogAgreesWithItsModelForManySeeds"),
            new Simulator("topology.membership.SeedElectionTest", "oneClusterFormsForAnyStartOrderAndDelays"),
            new Simulator("topology.membership.JoinerSimulationTest", "*"),
            new Simulator(
                    "transfer.redis.ImportSimulationTest", "anImportEndsWithAnExactCopyIfItsOperatorFollowsTheAdvice"),
            new Simulator("storage.rocksdb.ApplyPropertyTest", "*"),
            new Simulator("search.indexer.IndexerSimulationTest", "everySearchAgreesWithItsSnapshot"),
            new Simulator("kv.SemanticsPropertyTest", "*"),
            new Simulator("search.query.SearchModelTest", "*"),
            new Simulator("topology.balancer.PlannerPropertyTest", "*"));

    /**
     * Beside busy nodes on two cores, a simulator may get less than a tenth of a core. So each must need well under a
     * minute of CPU time, and {@code ShellSimulationTest} runs only one of its four worlds.
     */
    private static final Duration TIMEOUT = Duration.ofMinutes(15);

    private final Path directory;
    private final int percent;
    private final Random random;
    private final SoakLog log;
    private final Thread thread = new Thread(this::run, "simulators");

    /** @param percent their share of one core's time; 0 for none */
    SoakSimulators(Path directory, int percent, long seed, SoakLog log) {
        this.directory = directory.resolve("simulators");
        this.percent = percent;
        this.random = new Random(seed);
        this.log = log;
    }

    void start() {
        if (percent > 0) {
            thread.start();
        }
    }

    private void run() {
        // Shuffled, so that short runs do not all omit the same ones.
        var order = new ArrayList<>(ALL);
        Collections.shuffle(order, random);
        int runs = 0;
        try {
            while (true) {
                long begin = System.nanoTime();
                var cpuTime = run(order.get(runs % order.size()), 1 + random.nextInt(1_000_000_000));
                runs++;
                TimeUnit.NANOSECONDS.sleep(cpuTime.toNanos() * 100 / percent - (System.nanoTime() - begin));
            }
        } catch (InterruptedException over) {
            log.say("%d of the %d simulators have run, %d times in all", Math.min(runs, ALL.size()), ALL.size(), runs);
        } catch (IOException | RuntimeException failure) {
            log.fail("the simulators cannot be run: " + failure);
        }
    }

    /** Returns the CPU time that the simulator has taken. */
    private Duration run(Simulator simulator, int seed) throws IOException, InterruptedException {
        var scratch = Files.createDirectories(directory.resolve("scratch"));
        var output = directory.resolve(seed + ".log");
        var seeds = List.of("-Daitta.seeds.first=" + seed, "-Daitta.scale.seed=" + seed, "-Daitta.shell.seeds=1");
        var process = new ProcessBuilder(command(simulator, seeds, scratch))
                .directory(scratch.toFile())
                .redirectErrorStream(true)
                .redirectOutput(output.toFile())
                .start();
        try {
            var cpuTime = Duration.ZERO;
            long begin = System.nanoTime();
            long end = begin + TIMEOUT.toNanos();
            while (!process.waitFor(500, TimeUnit.MILLISECONDS) && System.nanoTime() - end < 0) {
                cpuTime = process.info().totalCpuDuration().orElse(cpuTime);
            }
            boolean hasExited = !process.isAlive();
            String times = "%d s, with %d s of CPU time"
                    .formatted(TimeUnit.NANOSECONDS.toSeconds(System.nanoTime() - begin), cpuTime.toSeconds());
            if (hasExited && process.exitValue() == 0) {
                log.say("%s has passed from seed %d in %s", simulator.name(), seed, times);
                Files.delete(output);
            } else {
                log.fail("%s %s after %s; see %s. Repeat it with: mvn test -Pslow -Dtest='%s' %s"
                        .formatted(
                                simulator.name(),
                                hasExited ? "has failed" : "has not finished",
                                times,
                                output,
                                simulator.name(),
                                String.join(" ", seeds)));
            }
            return cpuTime;
        } finally {
            process.destroyForcibly().onExit().join();
            Directories.delete(scratch);
        }
    }

    private static List<String> command(Simulator simulator, List<String> seeds, Path scratch) {
        var command = new ArrayList<>(List.of(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-ea",
                "-Xmx1g",
                "-XX:+UseSerialGC",
                "-XX:TieredStopAtLevel=1",
                "-Djava.util.concurrent.ForkJoinPool.common.parallelism=4",
                "-Djava.io.tmpdir=" + scratch,
                "-Djunit.jupiter.execution.timeout.mode=disabled"));
        command.addAll(seeds);
        command.addAll(List.of("-cp", System.getProperty("java.class.path"), SoakSimulators.class.getName()));
        command.addAll(List.of("io.aitta." + simulator.type(), simulator.method()));
        return command;
    }

    /** Runs the tests of one simulator. The arguments are its class and its method. */
    public static void main(String[] arguments) {
        PostDiscoveryFilter byMethod = test -> FilterResult.includedIf(arguments[1].equals("*")
                || test.getSource().orElse(null) instanceof MethodSource source
                        && source.getMethodName().equals(arguments[1]));
        var request = LauncherDiscoveryRequestBuilder.request()
                .selectors(selectClass(arguments[0]))
                .filters(byMethod)
                .build();
        var listener = new SummaryGeneratingListener();
        LauncherFactory.create().execute(request, listener);
        var summary = listener.getSummary();
        var out = new PrintWriter(System.out, true);
        summary.printFailuresTo(out, 50);
        summary.printTo(out);
        System.exit(summary.getTotalFailureCount() == 0 && summary.getTestsSucceededCount() > 0 ? 0 : 1);
    }

    /** Aborts the simulator that is running. */
    @Override
    public void close() {
        thread.interrupt();
        Uninterruptibles.joinUninterruptibly(thread);
    }
}
