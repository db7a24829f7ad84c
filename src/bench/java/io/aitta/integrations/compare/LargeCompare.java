package io.aitta.integrations.compare;

import io.aitta.integrations.compare.Contender.Product;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.text.ByteSizes;
import io.aitta.tools.cli.text.Durations;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code tools/compare large}: a {@link LargeTrial} of Kvrocks and one of Aitta, and then a {@link LargeReport}. */
@Command(
        name = "large",
        sortOptions = false,
        usageHelpWidth = 100,
        description = {
            "Benchmarks one node of Aitta against Kvrocks, with more data than memory.",
            "Each runs in a memory cgroup, which limits its page cache too. That needs Linux, and root with cgroup v1 "
                    + "or systemd with v2. The disk needs twice --size. Each system's data is deleted after its turn.%n"
        },
        footer = "%nExit code: 0 on success, 1 if a system failed or was not fully loaded, 2 for a wrong option.")
final class LargeCompare implements Callable<Integer> {
    private static final Set<Contender> SYSTEMS = EnumSet.of(Contender.KVROCKS_1, Contender.AITTA_1);

    @Option(
            names = "--size",
            paramLabel = "SIZE",
            defaultValue = "20GiB",
            converter = LargeOptions.Size.class,
            description = "The size of all keys and values (default: ${DEFAULT-VALUE}).")
    private long bytes;

    @Option(
            names = "--memory",
            paramLabel = "SIZE",
            defaultValue = "1536MiB",
            converter = LargeOptions.Size.class,
            description = "The memory of each server, with its page cache (default: ${DEFAULT-VALUE}).")
    private long memoryBytes;

    @Option(
            names = "--time",
            paramLabel = "TIME",
            defaultValue = "1h",
            description = "The limit for the whole run. Loading is cut short to keep to it, and the report says so "
                    + "(default: ${DEFAULT-VALUE}).")
    private Duration time;

    @Option(
            names = "--duration",
            paramLabel = "TIME",
            defaultValue = "10s",
            description = "The time to measure each load, after half as much to warm up (default: ${DEFAULT-VALUE}).")
    private Duration duration;

    @Option(
            names = "--only",
            paramLabel = "SYSTEM",
            split = ",",
            description = "Measure only kvrocks-1 or aitta-1, and keep the saved result of the other.")
    private Set<Contender> systems = EnumSet.copyOf(SYSTEMS);

    @Option(names = "--resume", description = "Skip a system that has a saved result for the same data and memory.")
    private boolean resumes;

    @Mixin
    private LargeOptions options;

    @Override
    public Integer call() throws IOException, InterruptedException {
        if (!SYSTEMS.containsAll(systems)) {
            throw CommandException.badInput("--only takes only these systems: " + SYSTEMS);
        }
        Files.createDirectories(options.output);
        var pending = EnumSet.copyOf(systems);
        pending.removeIf(contender -> resumes && Files.exists(resultOf(contender)));
        Instant end = Instant.now().plus(time);
        var conditions = List.of(
                Report.format(
                        "%s of data; %s of memory, with the page cache (a cgroup). 64 connections, %s for each load. %s.",
                        ByteSizes.approximate(bytes),
                        ByteSizes.approximate(memoryBytes),
                        Durations.format(duration),
                        LocalDate.now()),
                options.dataset(bytes).description(),
                Machine.describe(Files.createDirectories(options.dataDir)));
        int left = pending.size();
        for (Contender contender : pending) {
            // Otherwise an earlier run's result would stand in for a system that fails.
            Files.deleteIfExists(resultOf(contender));
            Instant now = Instant.now();
            try {
                measure(contender, now.plus(Duration.between(now, end).dividedBy(left--)), conditions)
                        .write(resultOf(contender));
            } catch (IOException | RuntimeException | AssertionError e) {
                System.err.println(contender + ": FAILED: " + Compare.describe(e));
            }
        }
        var measured = report().measurements();
        return systems.stream()
                        .allMatch(system -> measured.containsKey(system)
                                && measured.get(system).complete())
                ? 0
                : 1;
    }

    private LargeMeasurement measure(Contender contender, Instant end, List<String> conditions)
            throws IOException, InterruptedException {
        System.err.println(contender + ": starting ...");
        try (var limit = MemoryLimit.of(memoryBytes);
                var servers = new Servers(1, options.dataDir, options.output.resolve("large-" + contender + ".log"))) {
            servers.prefixCommandsWith(limit.prefix());
            var server = contender.product == Product.KVROCKS ? startKvrocks(servers) : startAitta(servers);
            return new LargeTrial(contender, server, servers, options.dataset(bytes), duration).run(end, conditions);
        }
    }

    /** Kvrocks has one compression for all but its first levels, so it gets that of Aitta's last level. */
    private LargeTrial.Server startKvrocks(Servers servers) throws IOException {
        var settings = new ArrayList<>(Servers.KVROCKS_SETTINGS);
        settings.add("rocksdb.block_cache_size " + Math.max(1, memoryBytes / 3 >> 20));
        settings.add("rocksdb.compression zstd");
        settings.add("rocksdb.compression_level 1");
        return new LargeTrial.Server(
                "Kvrocks " + Deployment.version("kvrocks"),
                "`" + String.join("`, `", settings) + "`",
                servers.startKvrocks(settings));
    }

    /** Without a heap size, the node sizes its heap and its caches by the memory limit. */
    private static LargeTrial.Server startAitta(Servers servers) throws IOException {
        Path launcher = Compare.HOME.resolve("aitta");
        String javaOptions = System.getenv().getOrDefault("AITTA_JAVA_OPTS", "");
        servers.startAitta(launcher, Path.of(System.getProperty("java.home")), javaOptions);
        return new LargeTrial.Server(
                "Aitta " + Deployment.version(launcher.toString()),
                "JDK " + System.getProperty("java.version")
                        + (javaOptions.isEmpty() ? ", defaults" : ", `" + javaOptions + "`"),
                servers.port(0, "redis"));
    }

    private LargeReport report() throws IOException {
        var measurements = new EnumMap<Contender, LargeMeasurement>(Contender.class);
        for (Contender contender : SYSTEMS) {
            if (Files.exists(resultOf(contender))) {
                measurements.put(contender, LargeMeasurement.read(resultOf(contender)));
            }
        }
        var report = new LargeReport(measurements);
        Files.copy(Files.writeString(options.output.resolve("large.md"), report.markdown()), System.out);
        System.err.println("\nwrote large.md to " + options.output);
        return report;
    }

    private Path resultOf(Contender contender) {
        return options.output.resolve(Report.format(
                "large-%s-%s-%d-%s.json",
                ByteSizes.exact(bytes),
                ByteSizes.exact(memoryBytes),
                options.dataset(bytes).randomPercent(),
                contender));
    }
}
