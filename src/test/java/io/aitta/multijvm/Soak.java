package io.aitta.multijvm;

import io.aitta.platform.config.Directories;
import io.aitta.tools.cli.text.Durations;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.concurrent.ThreadLocalRandom;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** The program behind {@code tools/soak}: a {@link SoakCluster}, and beside it the {@link SoakSimulators}. */
@Command(
        name = "tools/soak",
        sortOptions = false,
        usageHelpWidth = 100,
        description = {
            "Runs four nodes with production JVM settings and the Helm chart's memory, under a mixed load and random "
                    + "faults. The load has transactions across partitions and as functions, snapshots, leases, writes that "
                    + "are retried with request ids, a contended lock, a search index and an encrypted continuous backup. "
                    + "The clock of node n2 steps every 70 seconds, and is wrong by up to 30 days. Beside the nodes, the "
                    + "simulators run with fresh seeds.",
            "Each round creates a table, changes a node's weight for the balancer, checks the history of the clients and "
                    + "the backup, restores and merges the table, drops it, and samples the nodes. The run fails if a check "
                    + "fails, if heap, threads, descriptors or files keep growing, or if disk use has no plateau in the "
                    + "second half of the run. Node n1 is never restarted, so that its leaks add up. Disk use needs 20 "
                    + "minutes to level off, and a run of fewer than " + Growth.MIN_SAMPLES + " rounds always fails.%n"
        },
        footer = {
            "%nA lighter run, for a machine with two cores:",
            "  tools/soak --time 45m --rate 50 --cores 4 --faults 1 --simulators 0",
            "%nEnvironment:",
            "  TMPDIR   where the run's directory is created. The logs and samples.csv stay there, and",
            "           after a failure also the nodes' data",
            "%nExit code: 0 if nothing was found, 1 if something was, 2 for a wrong option."
        })
public final class Soak implements Callable<Integer> {
    @Option(
            names = "--time",
            paramLabel = "TIME",
            defaultValue = "45m",
            description = "The time for the whole run, apart from the last checks (default: ${DEFAULT-VALUE}).")
    private Duration time;

    @Option(
            names = "--rate",
            paramLabel = "N",
            defaultValue = "1000",
            description = "The most operations per second of all clients together (default: ${DEFAULT-VALUE}).")
    private int rate;

    @Option(
            names = "--round",
            paramLabel = "TIME",
            defaultValue = "1m",
            description = "The time for which each round runs its load, at most 10m (default: ${DEFAULT-VALUE}).")
    private Duration round;

    @Option(
            names = "--faults",
            paramLabel = "N",
            defaultValue = "2",
            description =
                    "The kills, stops, pauses and network partitions in each round. In every fourth round, one of them "
                            + "is the maintenance of a node, which must start no repair (default: ${DEFAULT-VALUE}).")
    private int faults;

    @Option(
            names = "--simulators",
            paramLabel = "PERCENT",
            defaultValue = "25",
            description = "The simulators' share of one core's time, from 0 to 100 (default: ${DEFAULT-VALUE}).")
    private int simulatorPercent;

    @Option(
            names = "--cores",
            paramLabel = "N",
            defaultValue = "16",
            description = "The nodes size their thread pools for this many cores, whatever the machine has "
                    + "(default: ${DEFAULT-VALUE}).")
    private int cores;

    @Option(
            names = "--seed",
            paramLabel = "N",
            description = "Repeats the random choices of an earlier run. The timing of real nodes will still differ "
                    + "(default: a fresh one).")
    private long seed = ThreadLocalRandom.current().nextInt(Integer.MAX_VALUE);

    @Option(
            names = {"-h", "--help"},
            usageHelp = true,
            description = "Show this help.")
    private boolean help;

    @Spec
    private CommandSpec spec;

    public static void main(String[] arguments) {
        String directory = System.getProperty("soak.directory");
        if (directory != null) {
            Runtime.getRuntime().addShutdownHook(new Thread(() -> cleanUp(Path.of(directory))));
        }
        System.exit(new CommandLine(new Soak())
                .registerConverter(Duration.class, Durations::parsePositive)
                .execute(arguments));
    }

    /** Also runs after Ctrl-C, which a paused node would survive. */
    private static void cleanUp(Path directory) {
        ProcessHandle.current().descendants().forEach(ProcessHandle::destroyForcibly);
        Directories.delete(directory.resolve("build"));
        if (directory.toFile().list().length == 0) {
            Directories.delete(directory);
        }
    }

    @Override
    public Integer call() throws IOException {
        require(rate >= 10, "--rate must be at least 10");
        require(cores >= 1, "--cores must be at least 1");
        require(faults >= 0, "--faults must be 0 or more");
        require(simulatorPercent >= 0 && simulatorPercent <= 100, "--simulators must be from 0 to 100");
        require(round.toSeconds() <= 600, "--round must be at most 10m, because a round's history is kept in memory");

        var directory = Path.of(System.getProperty("soak.directory"));
        var log = new SoakLog();
        log.say("begins with --seed %d; logs and samples are in %s", seed, directory);
        var options = new SoakCluster.Options(time, round, rate, faults, cores, seed);
        try (var simulators = new SoakSimulators(directory, simulatorPercent, seed, log);
                var cluster = new SoakCluster(directory, options, log)) {
            log.check("the cluster", () -> {
                cluster.start();
                simulators.start();
                cluster.run();
            });
        }
        boolean hasPassed = log.conclude();
        if (hasPassed) {
            Directories.delete(directory.resolve(SoakCluster.DATA));
        }
        return hasPassed ? 0 : 1;
    }

    private void require(boolean isValid, String message) {
        if (!isValid) {
            throw new ParameterException(spec.commandLine(), message);
        }
    }
}
