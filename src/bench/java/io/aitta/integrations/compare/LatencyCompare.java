package io.aitta.integrations.compare;

import com.google.common.io.Closer;
import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.integrations.compare.Contender.Product;
import io.aitta.integrations.compare.LatencyMeasurement.AtRate;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.Numbers;
import io.aitta.tools.cli.text.Durations;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.LocalDate;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code tools/compare latency}: the tail latency far below saturation, with many keys and each server's default memory. */
@Command(
        name = "latency",
        sortOptions = false,
        usageHelpWidth = 100,
        description = {
            "Measures the tail latency, CPU time and memory of Aitta, Redis, Kvrocks and etcd at a steady rate.",
            "An open loop reads and writes random keys at random times. Each system is loaded once, and measured three times for "
                    + "--duration. Aitta has its default settings, unless AITTA_JAVA_OPTS is set, and is warmed up for three times "
                    + "--warm-up. Redis is also measured with appendfsync everysec. Needs Linux, and takes "
                    + "about 18 minutes, or 10 with --slow-disk.%n"
        },
        footer = "%nExit code: 0 on success, 1 if a system failed, 2 for a wrong option.")
final class LatencyCompare implements Callable<Integer> {
    /** The JIT compiler counts calls, not time. So three nodes are warmed up at this multiple of their low rate, up to the rate of one node. */
    static final int WARM_UP_SPEED = 4;

    static final int MAX_RATE = 1_000_000;

    @Option(
            names = "--slow-disk",
            description = "Simulate a slower disk: add 1 ms to every fsync of every server. This "
                    + "omits etcd, and needs the C compiler cc. A system fails if the delay has not affected it.")
    private boolean isDiskSlow;

    @Option(
            names = "--only",
            paramLabel = "SYSTEM",
            split = ",",
            description = "Measure these, and keep the saved results of the others: ${COMPLETION-CANDIDATES}.")
    private Set<LatencySystem> systems;

    @Option(
            names = "--keys",
            paramLabel = "N",
            description = "The number of keys (default: 2000000, or 100000 with --slow-disk).")
    private Integer keys;

    @Option(
            names = "--etcd-keys",
            paramLabel = "N",
            defaultValue = "200000",
            description = "The limit of keys in etcd, which loads them slowly (default: ${DEFAULT-VALUE}).")
    private int etcdKeys;

    @Option(
            names = "--rate",
            paramLabel = "N",
            description =
                    "Requests a second for one node of Aitta, Redis and Kvrocks (default: 5000, or 2000 with --slow-disk).")
    private Integer rate;

    @Option(
            names = "--low-rate",
            paramLabel = "N",
            description =
                    "Requests a second for three nodes, and for one node of etcd and of Aitta (default: 500, or 2000 with --slow-disk).")
    private Integer lowRate;

    @Mixin
    private WanOptions options;

    @Mixin
    private DocsOption docs;

    /** A running system that has all its keys. */
    private record Loaded(String name, String settings, int keys, OpenLoop.Target target) {}

    /** With the slow disk, all systems get one rate, so that three nodes of Aitta can be compared with one of Redis. */
    private void completeOptions() {
        keys = Objects.requireNonNullElse(keys, isDiskSlow ? 100_000 : 2_000_000);
        rate = Objects.requireNonNullElse(rate, isDiskSlow ? 2_000 : 5_000);
        lowRate = Objects.requireNonNullElse(lowRate, isDiskSlow ? 2_000 : 500);
        systems = Objects.requireNonNullElse(systems, LatencySystem.all(isDiskSlow));
        Numbers.checkWithin("--keys", keys, 1, Integer.MAX_VALUE);
        Numbers.checkWithin("--etcd-keys", etcdKeys, 1, Integer.MAX_VALUE);
        Numbers.checkWithin("--rate", rate, 1, MAX_RATE);
        Numbers.checkWithin("--low-rate", lowRate, 1, MAX_RATE);
        if (!LatencySystem.all(isDiskSlow).containsAll(systems)) {
            throw CommandException.badInput("--slow-disk cannot delay the fsyncs of etcd; remove it from --only");
        }
        if (isDiskSlow && docs.isSet) {
            throw CommandException.badInput("the docs have no table for --slow-disk; remove --update-docs");
        }
    }

    @Override
    public Integer call() throws IOException {
        completeOptions();
        var conditions = List.of(
                Report.format(
                        "All nodes and the load generator on one machine. %d-byte values, half of the requests write, %d runs of %s. %s.",
                        Trial.VALUE_BYTES,
                        Measurement.Result.RUNS,
                        Durations.format(options.duration),
                        LocalDate.now()),
                Machine.describe(Files.createDirectories(options.output)));
        // Otherwise an earlier run's result would stand in for a system that fails.
        for (LatencySystem system : systems) {
            Files.deleteIfExists(resultOf(system));
        }
        boolean hasFailed = false;
        for (LatencySystem system : systems) {
            try {
                Measurement.JSON.writeValue(resultOf(system).toFile(), measure(system, conditions));
            } catch (IOException | RuntimeException | AssertionError e) {
                System.err.println(system + ": FAILED: " + Compare.describe(e));
                hasFailed = true;
            }
        }
        report(!hasFailed);
        return hasFailed ? 1 : 0;
    }

    private LatencyMeasurement measure(LatencySystem system, List<String> conditions) throws IOException {
        try (var servers = options.servers(system.contender.nodes, fileName() + "-" + system);
                var clients = Closer.create()) {
            System.err.println(system + ": loading ...");
            Optional<SlowDisk> disk = isDiskSlow ? Optional.of(SlowDisk.install(servers)) : Optional.empty();
            Loaded loaded = system.isDurable
                    ? load(system.contender.product, servers, clients)
                    : loadRedisWithEverysec(servers, clients);
            List<Integer> rates = ratesOf(system);
            System.err.println(system + ": warming up ...");
            servers.usage().settle(options.duration);
            // Only a JVM needs long. With the other systems, it is the load generator that warms up.
            Duration warmUp = system.contender.product == Product.AITTA
                    ? options.warmUp.multipliedBy(3)
                    : options.warmUp.dividedBy(10);
            int warmUpRate = system == LatencySystem.AITTA_3
                    ? Math.min(WARM_UP_SPEED * lowRate, Math.max(rate, lowRate))
                    : rates.get(0);
            OpenLoop.during(loaded.target, warmUpRate, loaded.keys, () -> Await.pass(warmUp));
            var results = rates.stream()
                    .map(perSecond -> measure(system, servers, disk, loaded, perSecond))
                    .toList();
            return new LatencyMeasurement(loaded.name, loaded.settings, conditions, loaded.keys, results);
        }
    }

    private List<Integer> ratesOf(LatencySystem system) {
        return switch (system.contender) {
            case AITTA_1 -> Stream.of(rate, lowRate).distinct().toList();
            case REDIS_1, KVROCKS_1 -> List.of(rate);
            default -> List.of(lowRate);
        };
    }

    private AtRate measure(
            LatencySystem system, Servers servers, Optional<SlowDisk> disk, Loaded loaded, int perSecond) {
        var delayedBefore = disk.map(SlowDisk::delayedCalls);
        var all = new OpenLoop.Latencies();
        var readTails = new ArrayList<Double>();
        long cpuNanos = 0;
        long memoryBytes = 0;
        for (int run = 0; run < Measurement.Result.RUNS; run++) {
            Duration cpuBefore = servers.usage().cpuTime();
            var latencies = OpenLoop.during(loaded.target, perSecond, loaded.keys, () -> Await.pass(options.duration));
            cpuNanos += servers.usage().cpuTime().minus(cpuBefore).toNanos();
            // Only between the runs, because reading the PSS locks a server's memory map.
            memoryBytes = Math.max(memoryBytes, servers.usage().memoryBytes());
            all.add(latencies);
            var reads = Percentiles.of(latencies.reads());
            readTails.add(reads.p999());
            System.err.printf(
                    "%s at %d/s: reads %s ms; writes %s ms%n",
                    system,
                    perSecond,
                    reads.text(),
                    Percentiles.of(latencies.writes()).text());
        }
        if (disk.isPresent()) {
            SlowDisk.checkEveryNodeWasDelayed(
                    delayedBefore.orElseThrow(), disk.get().delayedCalls());
            if (system.isDurable) {
                SlowDisk.checkEveryWriteWasDelayed(all.writes().getMinValue());
            }
        }
        return new AtRate(
                perSecond,
                Percentiles.of(all.reads()),
                Percentiles.of(all.writes()),
                Percentiles.of(all.lateness()),
                readTails,
                cpuNanos / 1e3 / all.requests(),
                memoryBytes);
    }

    private Loaded load(Product product, Servers servers, Closer clients) throws IOException {
        return switch (product) {
            case REDIS ->
                new Loaded(
                        "Redis " + Deployment.version("redis-server"),
                        Deployment.settingsOfRedis(servers),
                        keys,
                        clients.register(load(servers.startRedis(), servers.nodes() > 1)));
            case KVROCKS ->
                new Loaded(
                        "Kvrocks " + Deployment.version("kvrocks"),
                        Deployment.settingsOfKvrocks(servers),
                        keys,
                        clients.register(load(servers.startKvrocks(), false)));
            case ETCD -> {
                var etcd = clients.register(new EtcdStore(servers.startEtcd()));
                int count = Math.min(keys, etcdKeys);
                SteadyData.load(etcd, count);
                yield new Loaded(
                        "etcd " + Deployment.version("etcd"), "defaults; unary gRPC calls", count, targetOf(etcd));
            }
            case AITTA -> {
                String javaOptions = TableCluster.javaOptions("");
                int port = Deployment.startAitta(servers, options.launcher, javaOptions);
                SteadyData.load(port, keys);
                // The balancer may have moved the primary meanwhile.
                var target = clients.register(new RedisTarget(servers.aittaPrimaryRedisPort(), false));
                yield new Loaded(
                        Deployment.nameOfAitta(options.launcher),
                        Deployment.settingsOfAitta(javaOptions),
                        keys,
                        target);
            }
        };
    }

    private Loaded loadRedisWithEverysec(Servers servers, Closer clients) throws IOException {
        int port = servers.startRedis(List.of("appendonly yes", "appendfsync everysec"));
        return new Loaded(
                "Redis " + Deployment.version("redis-server") + " (everysec)",
                "`appendfsync everysec`; **does not wait for an fsync"
                        + (servers.nodes() == 1 ? "**" : " or a replica**"),
                keys,
                clients.register(load(port, false)));
    }

    private RedisTarget load(int port, boolean waitsForReplica) throws IOException {
        SteadyData.load(port, keys);
        return new RedisTarget(port, waitsForReplica);
    }

    /** gRPC allocates, but at the low rate a run causes hardly a collection. */
    private static OpenLoop.Target targetOf(EtcdStore etcd) {
        var isRaised = new AtomicBoolean();
        return (slot, isWrite, number) -> {
            var key = ByteString.copyFromUtf8(SteadyData.key(number));
            CompletionStage<?> response = isWrite
                    ? etcd.set(key, ByteString.copyFromUtf8(SteadyData.value()))
                    : etcd.get(key).thenApply(Optional::orElseThrow);
            response.whenComplete((result, failure) -> {
                // One thread of gRPC receives all responses. The first response belongs to the warm-up.
                if (Thread.currentThread().getName().startsWith("grpc") && !isRaised.getAndSet(true)) {
                    OpenLoop.raisePriority();
                }
                if (failure == null) {
                    slot.succeed();
                } else {
                    slot.fail(failure);
                }
            });
        };
    }

    /** The results reach the docs only if no system has failed. */
    private void report(boolean hasSucceeded) throws IOException {
        var measurements = new EnumMap<LatencySystem, LatencyMeasurement>(LatencySystem.class);
        for (LatencySystem system : LatencySystem.all(isDiskSlow)) {
            if (Files.exists(resultOf(system))) {
                measurements.put(
                        system, Measurement.JSON.readValue(resultOf(system).toFile(), LatencyMeasurement.class));
            }
        }
        var report = new LatencyReport(measurements, isDiskSlow);
        String chart = Chart.svg(report);
        Files.copy(Files.writeString(options.output.resolve(fileName() + ".md"), report.markdown()), System.out);
        Files.writeString(options.output.resolve(fileName() + ".svg"), chart);
        System.err.printf("%nwrote %s.md and %<s.svg to %s%n", fileName(), options.output);
        if (docs.update("compare latency", report.markdown(), hasSucceeded)) {
            Files.writeString(DocsOption.PAGE.resolveSibling("../images/latency.svg"), chart);
        }
    }

    private String fileName() {
        return isDiskSlow ? "latency-slow-disk" : "latency";
    }

    private Path resultOf(LatencySystem system) {
        return options.output.resolve(fileName() + "-" + system + ".json");
    }
}
