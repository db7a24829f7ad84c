package io.aitta.integrations.compare;

import com.google.common.io.Closer;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.Numbers;
import io.aitta.tools.cli.text.Durations;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.LocalDate;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** The program behind {@code tools/compare}: a {@link Trial} of each {@link Contender}, and then a {@link Report}. */
@Command(
        name = "tools/compare",
        subcommands = {
            TurnsCompare.class,
            ApplicationCompare.class,
            LatencyCompare.class,
            RoutineTrial.class,
            CollectionsCompare.class,
            SearchCompare.class,
            LargeCompare.class,
            LoadsTrial.class,
            RecoveryTrial.class,
            RestartsTrial.class,
            TransactionsCompare.class,
            ScalingCompare.class,
            CacheCompare.class,
            BalancingTrial.class,
            DistanceCompare.class,
            RegionsTrial.class
        },
        sortOptions = false,
        usageHelpWidth = 100,
        description = {
            "Benchmarks Aitta against Redis, Kvrocks and etcd on this machine, with one node and with three.",
            "Each system runs alone, fsyncs every write, and is warmed up until its rate is level. Each load then runs three times. "
                    + "That takes about an hour in all. If one system fails, the others are still measured.%n"
        },
        footer = {
            "%nEnvironment:",
            "  COMPARE_SERVERS   where micromamba installs what is missing (default: target/compare-servers)",
            "  AITTA_JAVA_OPTS   the JVM options of Aitta's nodes (default: " + Deployment.JAVA_OPTIONS + ";",
            "                    none for latency, routine, collections and loads)",
            "%nExit code: 0 on success, 1 if a system failed, 2 for a wrong option."
        })
public final class Compare implements Callable<Integer> {
    static final Path HOME = Path.of(System.getProperty("compare.home", "")).toAbsolutePath();

    @Option(
            names = "--only",
            paramLabel = "SYSTEM",
            split = ",",
            description = "Measure these, and keep the saved results of the others: ${COMPLETION-CANDIDATES}.")
    private Set<Contender> systems = EnumSet.allOf(Contender.class);

    @Option(names = "--resume", description = "Skip the systems that have a saved result.")
    private boolean resumes;

    @Mixin
    private DocsOption docs;

    @Option(
            names = "--warm-up",
            paramLabel = "TIME",
            defaultValue = "8m",
            description =
                    "The limit for each system's warm-up, which has at least three rounds, and ends when the rate "
                            + "is level. The report names a system that has reached the limit (default: ${DEFAULT-VALUE}).")
    private Duration maxWarmUp;

    @Option(
            names = "--duration",
            paramLabel = "TIME",
            defaultValue = "10s",
            description = "The time of one run of a load. A round of the warm-up runs it for a tenth of that "
                    + "(default: ${DEFAULT-VALUE}).")
    private Duration duration;

    @Option(
            names = "--keys",
            paramLabel = "N",
            defaultValue = "100000",
            description = "The number of keys, all of which are written first (default: ${DEFAULT-VALUE}).")
    private int keys;

    @Option(
            names = "--output",
            paramLabel = "DIR",
            description = "For benchmark.md, and each system's result and output " + "(default: target/compare).")
    private Path output = HOME.resolve("target/compare");

    @Option(
            names = "--data-dir",
            paramLabel = "DIR",
            description = "For the servers' temporary data, on the disk to measure (default: target/compare).")
    private Path dataDir = output;

    @Option(
            names = {"-h", "--help"},
            usageHelp = true,
            description = "Show this help.")
    private boolean help;

    public static void main(String[] arguments) {
        System.exit(new CommandLine(new Compare())
                .registerConverter(Duration.class, Durations::parsePositive)
                .setExecutionExceptionHandler((failure, command, parsed) -> {
                    System.err.println("compare: " + describe(failure));
                    return failure instanceof CommandException ? 2 : 1;
                })
                .execute(arguments));
    }

    static String describe(Throwable failure) {
        boolean isExplained = failure instanceof CommandException || failure instanceof IllegalStateException;
        return isExplained ? failure.getMessage() : failure.toString();
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        Numbers.checkWithin("--keys", keys, 1, Integer.MAX_VALUE);
        Files.createDirectories(output);
        var pending = EnumSet.copyOf(systems);
        if (resumes) {
            pending.removeIf(contender -> Files.exists(resultOf(contender)));
        }
        // Otherwise an earlier run's result would stand in for a system that fails.
        for (Contender contender : pending) {
            Files.deleteIfExists(resultOf(contender));
        }
        Set<Contender> failed = measure(pending);
        report();
        if (!failed.isEmpty()) {
            System.err.println("compare: FAILED: " + failed + ". Run it again with --resume to measure only these");
        }
        return failed.isEmpty() ? 0 : 1;
    }

    /** Returns those that failed. */
    private Set<Contender> measure(Set<Contender> contenders) throws IOException, InterruptedException {
        var conditions = List.of(
                Report.format(
                        "All nodes and the load generator on one machine. %,d keys, %d-byte values, %d runs of %s for each load. %s.",
                        keys, Trial.VALUE_BYTES, Measurement.Result.RUNS, Durations.format(duration), LocalDate.now()),
                Machine.describe(Files.createDirectories(dataDir)));
        var failed = EnumSet.noneOf(Contender.class);
        for (Contender contender : contenders) {
            System.err.println(contender + ": starting ...");
            try (var servers = new Servers(contender.nodes, dataDir, output.resolve(contender + ".log"));
                    var clients = Closer.create()) {
                new Trial(contender, deploy(contender, servers, clients), servers, keys, duration)
                        .run(maxWarmUp, conditions)
                        .write(resultOf(contender));
            } catch (IOException | RuntimeException | AssertionError e) {
                System.err.println(contender + ": FAILED: " + describe(e));
                failed.add(contender);
            }
        }
        return failed;
    }

    private static Deployment deploy(Contender contender, Servers servers, Closer clients) throws IOException {
        return switch (contender.product) {
            case REDIS -> Deployment.redis(servers, clients);
            case KVROCKS -> Deployment.kvrocks(servers, clients);
            case ETCD -> Deployment.etcd(servers, clients);
            case AITTA ->
                Deployment.aitta(
                        servers,
                        clients,
                        HOME.resolve("aitta"),
                        Path.of(System.getProperty("java.home")),
                        contender.tables());
        };
    }

    private void report() throws IOException {
        var measurements = new EnumMap<Contender, Measurement>(Contender.class);
        for (Contender contender : Contender.values()) {
            if (Files.exists(resultOf(contender))) {
                measurements.put(contender, Measurement.read(resultOf(contender)));
            }
        }
        var report = new Report(measurements);
        Files.copy(Files.writeString(output.resolve("benchmark.md"), report.markdown()), System.out);
        System.err.println("\nwrote benchmark.md to " + output);
        docs.update("compare", report.forDocs(), measurements.keySet().containsAll(Report.IN_DOCS));
    }

    private Path resultOf(Contender contender) {
        return output.resolve(contender + ".json");
    }
}
