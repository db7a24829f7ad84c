package io.aitta.integrations.compare;

import com.google.common.io.Closer;
import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.cli.command.Numbers;
import io.aitta.cli.node.NodePlan;
import io.aitta.cli.text.Durations;
import io.aitta.client.AittaClient;
import io.aitta.integrations.compare.Contender.Product;
import io.aitta.integrations.compare.LatencyMeasurement.AtRate;
import io.aitta.proto.v1.DescribePartitionRequest;
import io.grpc.StatusRuntimeException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.LocalDate;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.List;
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
                    + "--warm-up. Needs Linux, and takes up to 15 minutes.%n"
        },
        footer = "%nExit code: 0 on success, 1 if a system failed, 2 for a wrong option.")
final class LatencyCompare implements Callable<Integer> {
    /** The JIT compiler counts calls, not time. So three nodes are warmed up at this multiple of their low rate. */
    static final int WARM_UP_SPEED = 4;

    static final int MAX_RATE = 1_000_000;

    @Option(
            names = "--only",
            paramLabel = "SYSTEM",
            split = ",",
            description = "Measure these, and keep the saved results of the others: ${COMPLETION-CANDIDATES}.")
    private Set<Contender> systems = EnumSet.allOf(Contender.class);

    @Option(
            names = "--keys",
            paramLabel = "N",
            defaultValue = "2000000",
            description = "The number of keys (default: ${DEFAULT-VALUE}).")
    private int keys;

    @Option(
            names = "--etcd-keys",
            paramLabel = "N",
            defaultValue = "200000",
            description = "The limit of keys in etcd, which loads them slowly (default: ${DEFAULT-VALUE}).")
    private int etcdKeys;

    @Option(
            names = "--rate",
            paramLabel = "N",
            defaultValue = "5000",
            description = "Requests a second for one node of Aitta, Redis and Kvrocks (default: ${DEFAULT-VALUE}).")
    private int rate;

    @Option(
            names = "--low-rate",
            paramLabel = "N",
            defaultValue = "500",
            description =
                    "Requests a second for three nodes, and for one node of etcd and of Aitta (default: ${DEFAULT-VALUE}).")
    private int lowRate;

    @Mixin
    private WanOptions options;

    /** A running system that has all its keys. */
    private record Loaded(String name, String settings, int keys, OpenLoop.Target target) {}

    @Override
    public Integer call() throws IOException {
        Numbers.checkWithin("--keys", keys, 1, Integer.MAX_VALUE);
        Numbers.checkWithin("--etcd-keys", etcdKeys, 1, Integer.MAX_VALUE);
        Numbers.checkWithin("--rate", rate, 1, MAX_RATE);
        Numbers.checkWithin("--low-rate", lowRate, 1, MAX_RATE);
        var conditions = List.of(
                Report.format(
                        "All nodes and the load generator on one machine. %d-byte values, half of the requests write, %d runs of %s. %s.",
                        Trial.VALUE_BYTES,
                        Measurement.Result.RUNS,
                        Durations.format(options.duration),
                        LocalDate.now()),
                Machine.describe(Files.createDirectories(options.output)));
        // Otherwise an earlier run's result would stand in for a system that fails.
        for (Contender system : systems) {
            Files.deleteIfExists(resultOf(system));
        }
        boolean hasFailed = false;
        for (Contender system : systems) {
            try {
                Measurement.JSON.writeValue(resultOf(system).toFile(), measure(system, conditions));
            } catch (IOException | RuntimeException | AssertionError e) {
                System.err.println(system + ": FAILED: " + Compare.describe(e));
                hasFailed = true;
            }
        }
        report();
        return hasFailed ? 1 : 0;
    }

    private LatencyMeasurement measure(Contender system, List<String> conditions) throws IOException {
        try (var servers = options.servers(system.nodes, "latency-" + system);
                var clients = Closer.create()) {
            System.err.println(system + ": loading ...");
            Loaded loaded = load(system.product, servers, clients);
            List<Integer> rates = ratesOf(system);
            System.err.println(system + ": warming up ...");
            servers.usage().settle(options.duration);
            // Only a JVM needs long. With the other systems, it is the load generator that warms up.
            Duration warmUp =
                    system.product == Product.AITTA ? options.warmUp.multipliedBy(3) : options.warmUp.dividedBy(10);
            int warmUpRate = system == Contender.AITTA_3 ? WARM_UP_SPEED * lowRate : rates.get(0);
            OpenLoop.during(loaded.target, warmUpRate, loaded.keys, () -> Await.pass(warmUp));
            var results = rates.stream()
                    .map(perSecond -> measure(system, servers, loaded, perSecond))
                    .toList();
            return new LatencyMeasurement(loaded.name, loaded.settings, conditions, loaded.keys, results);
        }
    }

    private List<Integer> ratesOf(Contender system) {
        return switch (system) {
            case AITTA_1 -> Stream.of(rate, lowRate).distinct().toList();
            case REDIS_1, KVROCKS_1 -> List.of(rate);
            default -> List.of(lowRate);
        };
    }

    private AtRate measure(Contender system, Servers servers, Loaded loaded, int perSecond) {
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
                String name = "Aitta "
                        + Deployment.version(options.launcher.toAbsolutePath().toString());
                String javaOptions = TableCluster.javaOptions("");
                int port = startAitta(servers, javaOptions);
                SteadyData.load(port, keys);
                // The balancer may have moved the primary meanwhile.
                var target = clients.register(new RedisTarget(servers.aittaPrimaryRedisPort(), false));
                yield new Loaded(name, Deployment.settingsOfAitta(javaOptions), keys, target);
            }
        };
    }

    /** Returns the Redis port of the primary, as soon as the default table has all its replicas. */
    private int startAitta(Servers servers, String javaOptions) throws IOException {
        int port = servers.startAitta(options.launcher, Path.of(System.getProperty("java.home")), javaOptions);
        try (var client = AittaClient.builder()
                .endpoints(NodePlan.HOST + ":" + port)
                .deadline(Trial.TIMEOUT)
                .build()) {
            var request =
                    DescribePartitionRequest.newBuilder().setTable("default").build();
            Await.until("each node has a replica", () -> {
                try {
                    var described = client.admin().describePartition(request);
                    return !described.hasMigration() && described.getPartition().getReplicasCount() == servers.nodes();
                } catch (StatusRuntimeException notCreatedYet) {
                    return false;
                }
            });
        }
        return servers.aittaPrimaryRedisPort();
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

    private void report() throws IOException {
        var measurements = new EnumMap<Contender, LatencyMeasurement>(Contender.class);
        for (Contender system : Contender.values()) {
            if (Files.exists(resultOf(system))) {
                measurements.put(
                        system, Measurement.JSON.readValue(resultOf(system).toFile(), LatencyMeasurement.class));
            }
        }
        var report = new LatencyReport(measurements);
        String chart = Chart.svg(report);
        Files.copy(Files.writeString(options.output.resolve("latency.md"), report.markdown()), System.out);
        Files.writeString(options.output.resolve("latency.svg"), chart);
        System.err.println("\nwrote latency.md and latency.svg to " + options.output);
        if (options.updatesDocs) {
            Path page = Compare.HOME.resolve("docs/reference/performance.md");
            String markdown =
                    "![Latency, CPU time and memory at a steady rate](../images/latency.svg)\n\n" + report.markdown();
            Files.writeString(page, Report.inserted("latency", markdown, Files.readString(page)));
            Files.writeString(page.resolveSibling("../images/latency.svg"), chart);
        }
    }

    private Path resultOf(Contender system) {
        return options.output.resolve("latency-" + system + ".json");
    }
}
