package io.aitta.integrations.compare;

import io.aitta.integrations.compare.Contender.Product;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.Numbers;
import io.aitta.tools.cli.text.Durations;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.LocalDate;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.function.BiConsumer;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code tools/compare search}: {@link DocumentLoads} and {@link VectorLoads} on each system, and then a report. */
@Command(
        name = "search",
        sortOptions = false,
        usageHelpWidth = 100,
        description = {
            "Benchmarks JSON, indexing, queries and vector search on one node, which fsyncs every write.",
            "JSON is compared with Kvrocks, and vector search with Kvrocks and with VSIM of Redis 8. The vectors are "
                    + "those of Debian's package dataset-fashion-mnist.%n"
        },
        footer = "%nExit code: 0 on success, 1 if a system failed, 2 for a wrong option.")
final class SearchCompare implements Callable<Integer> {
    private static final List<Contender> SYSTEMS = List.of(Contender.AITTA_1, Contender.KVROCKS_1, Contender.REDIS_1);

    /** Aitta's shortest warm-up. Under load, the JIT compiler gets only a part of a core. */
    private static final Duration JIT_TIME = Duration.ofSeconds(20);

    @Option(
            names = "--only",
            paramLabel = "SYSTEM",
            split = ",",
            description =
                    "Measure only some of aitta-1, kvrocks-1 and redis-1, and keep the saved results of the others.")
    private Set<Contender> systems = EnumSet.copyOf(SYSTEMS);

    @Option(
            names = "--documents",
            paramLabel = "N",
            defaultValue = "1000000",
            description = "The number of indexed documents; 0 omits JSON and its queries (default: ${DEFAULT-VALUE}).")
    private int documents;

    @Option(
            names = "--vectors",
            paramLabel = "N",
            defaultValue = "" + FashionMnist.IMAGES,
            description = "The number of indexed images; 0 omits vector search (default: all ${DEFAULT-VALUE}).")
    private int vectors;

    @Option(
            names = "--candidates",
            paramLabel = "N",
            split = ",",
            defaultValue = "10,20,40",
            description = "The values of EF_RUNTIME to measure; Kvrocks gets the first (default: ${DEFAULT-VALUE}).")
    private List<Integer> candidates;

    @Option(
            names = "--duration",
            paramLabel = "TIME",
            defaultValue = "6s",
            description = "The time to measure each request (default: ${DEFAULT-VALUE}).")
    private Duration duration;

    @Option(
            names = "--warm-up",
            paramLabel = "TIME",
            defaultValue = "30s",
            description =
                    "The limit for each request's warm-up, which ends when its rate is level (default: ${DEFAULT-VALUE}).")
    private Duration maxWarmUp;

    @Option(
            names = "--load-time",
            paramLabel = "TIME",
            defaultValue = "6m",
            description = "The limit for loading the documents, and for the vectors. A system that has not loaded all"
                    + " vectors by then gets no result for their queries (default: ${DEFAULT-VALUE}).")
    private Duration maxLoadTime;

    @Option(
            names = "--kvrocks-vector-time",
            paramLabel = "TIME",
            defaultValue = "30s",
            description = "A lower limit for loading the vectors into Kvrocks (default: ${DEFAULT-VALUE}).")
    private Duration maxKvrocksVectorTime;

    @Option(
            names = "--fashion-mnist",
            paramLabel = "DIR",
            defaultValue = "/usr/share/datasets/fashion-mnist",
            description = "The directory with the images (default: ${DEFAULT-VALUE}).")
    private Path dataset;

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

    /** What is saved of one system. The cells are by the titles of their rows. */
    record Saved(String name, String conditions, Map<String, String> cells) {}

    @Override
    public Integer call() throws IOException, InterruptedException {
        if (!SYSTEMS.containsAll(systems)) {
            throw CommandException.badInput("--only takes only these systems: " + SYSTEMS);
        }
        Numbers.checkWithin("--documents", documents, 0, 1_000_000_000);
        Numbers.checkWithin("--vectors", vectors, 0, FashionMnist.IMAGES);
        if (vectors > 0 && !Files.isDirectory(dataset)) {
            throw CommandException.badInput(
                    dataset + " was not found. Run 'apt-get install dataset-fashion-mnist', or pass --vectors 0");
        }
        Files.createDirectories(output);
        Files.createDirectories(dataDir);
        var images = vectors == 0 ? null : FashionMnist.read(dataset, vectors);
        boolean hasFailed = false;
        for (Contender system : SYSTEMS.stream().filter(systems::contains).toList()) {
            // Otherwise an earlier run's result would stand in for a system that fails.
            Files.deleteIfExists(resultOf(system));
            System.err.println(system + ": starting ...");
            try (var servers = new Servers(1, dataDir, output.resolve("search-" + system + ".log"))) {
                var server = ApplicationCompare.start(system, servers);
                Measurement.save(measure(system, server, servers.onlyProcess().toHandle(), images), resultOf(system));
            } catch (IOException | RuntimeException | AssertionError e) {
                System.err.println(system + ": FAILED: " + Compare.describe(e));
                hasFailed = true;
            }
        }
        report();
        return hasFailed ? 1 : 0;
    }

    /** @param images null to omit vector search */
    private Saved measure(
            Contender system, ApplicationCompare.Server server, ProcessHandle process, FashionMnist images)
            throws InterruptedException {
        var cells = new LinkedHashMap<String, String>();
        BiConsumer<String, String> results = (row, cell) -> {
            System.err.printf("%s: %-36s %s%n", server.name(), row, cell);
            cells.put(row, cell);
        };
        var minWarmUp = system.product == Product.AITTA ? JIT_TIME : Duration.ZERO;
        var steps = new SearchSteps(process, server.port(), duration, minWarmUp, maxWarmUp, maxLoadTime);
        if (documents > 0 && system.product != Product.REDIS) {
            new DocumentLoads(steps, results).measureJson(documents);
        }
        if (images != null) {
            var limited = system.product == Product.KVROCKS ? steps.withLoadTimeAtMost(maxKvrocksVectorTime) : steps;
            new VectorLoads(system.product, images, limited, results).measure(candidates);
        }
        // Last, so that no other measurement runs beside the merges of the large index.
        if (documents > 0 && system.product == Product.AITTA) {
            new DocumentLoads(steps, results).measureSearch(documents);
        }
        String conditions = Report.format(
                "%s; %s for each request; %s", server.settings(), Durations.format(duration), LocalDate.now());
        return new Saved(server.name(), conditions, cells);
    }

    private void report() throws IOException {
        var saved = new ArrayList<Saved>();
        for (Contender system : SYSTEMS) {
            if (Files.exists(resultOf(system))) {
                saved.add(Measurement.JSON.readValue(resultOf(system).toFile(), Saved.class));
            }
        }
        String markdown = markdown(saved);
        Files.copy(Files.writeString(output.resolve("search.md"), markdown), System.out);
        System.err.println("\nwrote search.md to " + output);
    }

    private String markdown(List<Saved> saved) throws IOException {
        var text = new StringBuilder(Machine.describe(dataDir))
                .append("\nA cell has requests per second, and in parentheses the p50 and p99 latency in ms.\n\n");
        Report.header(
                text,
                Stream.concat(Stream.of("request"), saved.stream().map(Saved::name))
                        .toList());
        saved.stream()
                .flatMap(system -> system.cells().keySet().stream())
                .distinct()
                .forEach(row -> Report.row(
                        text,
                        Stream.concat(
                                        Stream.of(row),
                                        saved.stream()
                                                .map(system -> system.cells().getOrDefault(row, Report.NOTHING)))
                                .toList()));
        text.append('\n');
        saved.forEach(system -> text.append(Report.format("- %s: %s.\n", system.name(), system.conditions())));
        return text.toString();
    }

    private Path resultOf(Contender system) {
        return output.resolve("search-" + system + ".json");
    }
}
