package io.aitta.integrations.compare;

import com.google.common.collect.Maps;
import com.google.common.collect.MultimapBuilder;
import com.google.common.collect.Multimaps;
import io.aitta.integrations.compare.ApplicationMeasurement.Application;
import io.aitta.integrations.compare.Measurement.Result;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.Numbers;
import io.aitta.tools.cli.text.Durations;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code tools/compare applications}: {@link BullJobs} and {@link WebSessions} on each system, and then a report. */
@Command(
        name = "applications",
        sortOptions = false,
        usageHelpWidth = 100,
        description = {
            "Benchmarks applications on one node of Aitta, Redis and Kvrocks, each of which fsyncs every write.",
            "It measures BullMQ jobs from add to completion, and web sessions that are read and renewed. It needs "
                    + "Node.js 26 or newer, with npm.%n"
        },
        footer = "%nExit code: 0 on success, 1 if a system failed, 2 for a wrong option.")
final class ApplicationCompare implements Callable<Integer> {
    private static final int IN_FLIGHT = 64;

    /** A round of the warm-up runs each application for this fraction of the duration. */
    private static final int ROUND_DIVISOR = 2;

    @Option(
            names = "--only",
            paramLabel = "SYSTEM",
            split = ",",
            description =
                    "Measure only some of redis-1, kvrocks-1 and aitta-1, and keep the saved results of the others.")
    private Set<Contender> systems = EnumSet.copyOf(ApplicationReport.SYSTEMS);

    @Option(
            names = "--duration",
            paramLabel = "TIME",
            defaultValue = "10s",
            description = "The time of each of an application's three runs (default: ${DEFAULT-VALUE}).")
    private Duration duration;

    @Option(
            names = "--warm-up",
            paramLabel = "TIME",
            defaultValue = "4m",
            description =
                    "The limit for each system's warm-up, which has at least one round, and ends when the rate is "
                            + "level (default: ${DEFAULT-VALUE}).")
    private Duration maxWarmUp;

    @Option(
            names = "--sessions",
            paramLabel = "N",
            defaultValue = "50000",
            description = "The number of web sessions, all of which are written first (default: ${DEFAULT-VALUE}).")
    private int sessions;

    @Option(
            names = "--output",
            paramLabel = "DIR",
            description = "For the results and the servers' output (default: target/compare).")
    private Path output = Compare.HOME.resolve("target/compare");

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

    /** @param port its Redis port */
    record Server(String name, String settings, int port) {}

    @Override
    public Integer call() throws IOException, InterruptedException {
        if (!ApplicationReport.SYSTEMS.containsAll(systems)) {
            throw CommandException.badInput("--only takes only these systems: " + ApplicationReport.SYSTEMS);
        }
        Numbers.checkWithin("--sessions", sessions, 1, Integer.MAX_VALUE);
        Files.createDirectories(output);
        var conditions = List.of(
                Report.format(
                        "BullMQ %s with %d jobs in flight; %,d sessions over %d connections; %d runs of %s for each. %s.",
                        BullJobs.version(),
                        IN_FLIGHT,
                        sessions,
                        IN_FLIGHT,
                        Result.RUNS,
                        Durations.format(duration),
                        LocalDate.now()),
                Machine.describe(Files.createDirectories(dataDir)));
        for (Contender system : EnumSet.copyOf(systems)) {
            // Otherwise an earlier run's result would stand in for a system that fails.
            Files.deleteIfExists(resultOf(system));
            System.err.println(system + ": starting ...");
            try (var servers = new Servers(1, dataDir, output.resolve("applications-" + system + ".log"))) {
                Measurement.save(measure(start(system, servers), conditions), resultOf(system));
            } catch (IOException | RuntimeException | AssertionError e) {
                System.err.println(system + ": FAILED: " + Compare.describe(e));
            }
        }
        return report().measurements().keySet().containsAll(systems) ? 0 : 1;
    }

    static Server start(Contender system, Servers servers) throws IOException {
        return switch (system.product) {
            case REDIS ->
                new Server("Redis " + Deployment.version("redis-server"), "`appendfsync always`", servers.startRedis());
            case KVROCKS -> {
                // BullMQ's scripts use keys that they do not declare.
                var settings = Servers.KVROCKS_SETTINGS.stream()
                        .filter(setting -> !setting.startsWith("lua-strict-key-accessing"))
                        .toList();
                yield new Server(
                        "Kvrocks " + Deployment.version("kvrocks"),
                        "`" + String.join("`, `", settings) + "`",
                        servers.startKvrocks(settings));
            }
            case AITTA -> {
                Path launcher = Compare.HOME.resolve("aitta");
                String javaOptions = System.getenv().getOrDefault("AITTA_JAVA_OPTS", Deployment.JAVA_OPTIONS);
                servers.startAitta(launcher, Path.of(System.getProperty("java.home")), javaOptions);
                yield new Server(
                        "Aitta " + Deployment.version(launcher.toString()),
                        "JDK " + System.getProperty("java.version") + ", `" + javaOptions + "`",
                        servers.port(0, "redis"));
            }
            case ETCD -> throw new IllegalArgumentException("etcd has no Redis port");
        };
    }

    private ApplicationMeasurement measure(Server server, List<String> conditions)
            throws IOException, InterruptedException {
        new WebSessions(server.port(), sessions).create();
        var warmUp = new WarmUp();
        Instant begin = Instant.now();
        do {
            var round = run(server, "warm-up", duration.dividedBy(ROUND_DIVISOR));
            warmUp.addRound(round.values().stream().map(Result::perSecond).toList());
        } while (!warmUp.isLevel() && Instant.now().isBefore(begin.plus(maxWarmUp)));
        double warmUpSeconds = Duration.between(begin, Instant.now()).toMillis() / 1e3;
        var runs = MultimapBuilder.enumKeys(Application.class).arrayListValues().<Application, Result>build();
        for (int run = 1; run <= Result.RUNS; run++) {
            run(server, "run " + run, duration).forEach(runs::put);
        }
        return new ApplicationMeasurement(
                server.name(),
                server.settings(),
                conditions,
                warmUpSeconds,
                warmUp.isLevel(),
                Maps.transformValues(Multimaps.asMap(runs), Result::medianOf));
    }

    /** Runs one application after the other. */
    private Map<Application, Result> run(Server server, String phase, Duration time)
            throws IOException, InterruptedException {
        var results = new EnumMap<Application, Result>(Application.class);
        var jobs = new BullJobs(server.port());
        if (jobs.isSupported()) {
            results.put(Application.JOBS, jobs.run(IN_FLIGHT, time));
        }
        results.put(Application.SESSIONS, new WebSessions(server.port(), sessions).run(IN_FLIGHT, time));
        results.forEach((application, result) ->
                System.err.printf("%s, %s: %-22s %s/s%n", server.name(), phase, application.label, result.rate()));
        return results;
    }

    private ApplicationReport report() throws IOException {
        var measurements = new EnumMap<Contender, ApplicationMeasurement>(Contender.class);
        for (Contender system : ApplicationReport.SYSTEMS) {
            if (Files.exists(resultOf(system))) {
                measurements.put(system, ApplicationMeasurement.read(resultOf(system)));
            }
        }
        var report = new ApplicationReport(measurements);
        Files.copy(Files.writeString(output.resolve("applications.md"), report.markdown()), System.out);
        System.err.println("\nwrote applications.md to " + output);
        return report;
    }

    private Path resultOf(Contender system) {
        return output.resolve("applications-" + system + ".json");
    }
}
