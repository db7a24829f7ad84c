package io.aitta.integrations.compare;

import com.google.common.io.Closer;
import io.aitta.cli.command.CommandException;
import io.aitta.cli.command.Numbers;
import io.aitta.cli.node.NodePlan;
import io.aitta.cli.text.Durations;
import io.aitta.cli.text.Text;
import io.aitta.cli.tools.bench.Bench;
import io.aitta.cli.tools.bench.BenchPlan;
import io.aitta.cli.tools.bench.BenchReport;
import io.aitta.cli.tools.bench.BenchStore;
import io.aitta.cli.tools.bench.Distribution;
import io.aitta.client.AittaClient;
import io.aitta.integrations.compare.Report.Result;
import io.aitta.integrations.compare.Report.Row;
import io.aitta.integrations.compare.Report.Section;
import io.aitta.integrations.compare.Scenario.Api;
import io.aitta.proto.v1.CreateTableRequest;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.LocalDate;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.regex.Pattern;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import redis.clients.jedis.Jedis;
import redis.clients.jedis.Protocol;

/** The program behind {@code deploy/compare}. It drives all three systems with {@link Bench}. */
@Command(
        name = "deploy/compare",
        sortOptions = false,
        usageHelpWidth = 100,
        description = {
            "Benchmarks Aitta against etcd and Redis on this machine, in about six minutes.",
            "Each system runs alone, with three nodes that fsync every write. etcd and redis-server are taken from the "
                    + "PATH, or installed below target/ with micromamba. Aitta runs as a quickstart; AITTA_JAVA_OPTS "
                    + "replaces the JVM options of its nodes.%n"
        },
        footer =
                "%nExit code: 0 if all operations succeeded, 1 if any failed, 2 for a wrong option or a missing server.")
public final class Compare implements Callable<Integer> {
    private static final Path HOME =
            Path.of(System.getProperty("compare.home", "")).toAbsolutePath();
    private static final int VALUE_BYTES = 100;
    private static final Duration TIMEOUT = Duration.ofSeconds(30);
    private static final String ETCD_NOTES =
            """
            - Both systems fsync a write on a majority before they respond, and their reads are linearizable.
            - etcd gets unary gRPC calls at its leader, through its generated stubs. Aitta's Java client multiplexes
              requests over one stream for each node, except in the rows with unary calls.
            - A batch is one transaction in etcd, and 64 independent operations in Aitta.
            """;
    private static final String REDIS_NOTES =
            """
            - Redis has two replicas and `appendfsync always`. `%s` is sent along with each `SET` or pipeline of them.
              %s
            - Redis can still lose such a write in a failover, and its reads are not linearizable. Aitta's are.
            - All connections go to one node: the primary of Redis, or that of Aitta's first partition, which forwards
              commands for the partitions of other nodes.
            """;

    @Option(
            names = "--duration",
            paramLabel = "TIME",
            defaultValue = "6s",
            description =
                    "The time to measure each load, after running it for a quarter as long (default: ${DEFAULT-VALUE}).")
    private Duration duration;

    @Option(
            names = "--warm-up",
            paramLabel = "TIME",
            defaultValue = "48s",
            description =
                    "The time for all loads together to warm up Aitta's JVMs. etcd and Redis get a quarter of it, "
                            + "for the load generator's JVM (default: ${DEFAULT-VALUE}).")
    private Duration warmUp;

    @Option(
            names = "--partitions",
            paramLabel = "N",
            split = ",",
            defaultValue = "1,16",
            description = "Up to four partition counts for Aitta (default: ${DEFAULT-VALUE}).")
    private List<Integer> partitions;

    @Option(
            names = "--keys",
            paramLabel = "N",
            defaultValue = "100000",
            description = "The number of keys, all of which are written first (default: ${DEFAULT-VALUE}).")
    private int keys;

    @Option(
            names = "--output",
            paramLabel = "DIR",
            description = "For benchmark.md, benchmark.svg and the servers' output (default: target/compare).")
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

    private final List<String> setup = new ArrayList<>();
    private long failed;

    /** What is measured: a system, or one table of Aitta. */
    private record Target(String name, Map<Api, BenchStore> stores, Map<Scenario, Result> results) {
        Target(String name, Map<Api, BenchStore> stores) {
            this(name, stores, new EnumMap<>(Scenario.class));
        }
    }

    public static void main(String[] arguments) {
        System.exit(new CommandLine(new Compare())
                .registerConverter(Duration.class, Durations::parsePositive)
                .setExecutionExceptionHandler((failure, command, parsed) -> {
                    boolean isExplained =
                            failure instanceof CommandException || failure instanceof IllegalStateException;
                    System.err.println("compare: " + (isExplained ? failure.getMessage() : failure));
                    return failure instanceof CommandException ? 2 : 1;
                })
                .execute(arguments));
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        Numbers.checkWithin("--keys", keys, 1, Integer.MAX_VALUE);
        Numbers.checkWithin("the length of --partitions", partitions.size(), 1, Chart.MAX_SERIES);
        partitions.forEach(count -> Numbers.checkWithin("--partitions", count, 1, Numbers.MAX_PARTITIONS));
        Files.createDirectories(output);
        setup.add(Report.format(
                "Three nodes and the load generator on one machine. %,d keys, %d-byte values, %s for each load. %s.",
                keys, VALUE_BYTES, Durations.format(duration), LocalDate.now()));
        setup.add(Machine.describe(Files.createDirectories(dataDir)));

        List<Target> aitta = measureAitta();
        List<Section> sections = List.of(compareWithEtcd(aitta), compareWithRedis(aitta));
        if (failed > 0) {
            setup.add(Report.format("%,d operations FAILED, including those during warm-ups.", failed));
        }
        var report = new Report(partitions, sections, setup);
        Path table = Files.writeString(output.resolve("benchmark.md"), report.markdown());
        Path chart = Files.writeString(output.resolve("benchmark.svg"), Chart.svg(report));
        Files.copy(table, System.out);
        System.err.println("\nwrote " + table + " and " + chart);
        return failed == 0 ? 0 : 1;
    }

    private List<Target> measureAitta() throws IOException, InterruptedException {
        Path launcher = HOME.resolve("aitta");
        try (var servers = servers("aitta");
                var clients = Closer.create()) {
            var builder = AittaClient.builder()
                    .endpoints(NodePlan.HOST + ":" + servers.startAitta(launcher))
                    .deadline(TIMEOUT);
            AittaClient streaming = builder.build();
            clients.register(streaming::close);
            AittaClient unary = builder.pipelining(false).build();
            clients.register(unary::close);
            setup.add(Report.format(
                    "Aitta %s on JDK %s, with %s.",
                    version(launcher.toString()), System.getProperty("java.version"), servers.aittaJvmOptions()));
            var redisPorts = new HashMap<String, Integer>();
            var targets = new ArrayList<Target>();
            for (int count : partitions) {
                String table = "bench" + targets.size();
                var request = CreateTableRequest.newBuilder().setName(table).setPartitions(count);
                streaming.admin().createTable(request.setReplicas(Servers.NODES).build());
                redisPorts.put(table, servers.aittaRedisPort(table));
                var redis = clients.register(new RedisStore(redisPorts.get(table), table, List.of()));
                Map<Api, BenchStore> stores = Map.of(
                        Api.STREAMING, BenchStore.of(streaming.table(table)),
                        Api.UNARY, BenchStore.of(unary.table(table)),
                        Api.REDIS, redis);
                targets.add(new Target("Aitta, " + Text.count(count, "partition"), stores));
            }
            measure(servers, targets, List.of(Scenario.values()), warmUp);
            if (redisPorts.keySet().stream()
                    .anyMatch(table -> redisPorts.get(table) != servers.aittaRedisPort(table))) {
                setup.add("A primary of Aitta moved during the run, so more Redis commands may have been forwarded.");
            }
            return targets;
        }
    }

    private Section compareWithEtcd(List<Target> aitta) throws IOException, InterruptedException {
        try (var servers = servers("etcd");
                var store = new EtcdStore(servers.startEtcd())) {
            var etcd = new Target("etcd " + version("etcd"), Map.of(Api.STREAMING, store));
            measure(servers, List.of(etcd), Scenario.of(Api.STREAMING), warmUp.dividedBy(4));
            List<Row> rows = rows(Scenario.of(Api.STREAMING, Api.UNARY), etcd, aitta);
            return new Section(etcd.name(), "gRPC; both fsync on a majority, and read linearizably", rows, ETCD_NOTES);
        }
    }

    private Section compareWithRedis(List<Target> aitta) throws IOException, InterruptedException {
        try (var servers = servers("redis")) {
            int port = servers.startRedis();
            boolean hasWaitAof;
            try (var primary = new Jedis(NodePlan.HOST, port)) {
                hasWaitAof =
                        ((List<?>) primary.sendCommand(Protocol.Command.COMMAND, "INFO", "WAITAOF")).get(0) != null;
            }
            // With a timeout of 0, a reply means that a replica has acknowledged the write.
            List<String> wait = hasWaitAof ? List.of("WAITAOF", "1", "1", "0") : List.of("WAIT", "1", "0");
            String guarantee = hasWaitAof
                    ? "So a write is fsynced on two of three nodes, as in Aitta."
                    : "That guarantees only that a replica has received the write; in Aitta, one has fsynced it.\n"
                            + "  With Redis 7.2 or newer, the benchmark uses `WAITAOF`, which waits for the fsync.";
            try (var store = new RedisStore(port, "0", wait)) {
                var redis = new Target("Redis " + version("redis-server"), Map.of(Api.REDIS, store));
                List<Scenario> scenarios = Scenario.of(Api.REDIS);
                measure(servers, List.of(redis), scenarios, warmUp.dividedBy(4));
                return new Section(
                        redis.name(),
                        "Redis protocol; Redis with appendfsync always, and " + wait.get(0)
                                + " for one of two replicas",
                        rows(scenarios, redis, aitta),
                        REDIS_NOTES.formatted(String.join(" ", wait), guarantee));
            }
        }
    }

    private Servers servers(String system) throws IOException {
        System.err.println("starting " + system + " ...");
        return new Servers(dataDir, output.resolve(system + ".log"));
    }

    /** Warms up with all targets before it measures any, because they share the servers. */
    private void measure(Servers servers, List<Target> targets, List<Scenario> scenarios, Duration warmUpTime)
            throws InterruptedException {
        Duration slice = warmUpTime.dividedBy((long) targets.size() * scenarios.size());
        for (Target target : targets) {
            System.err.println(target.name() + ": writing the keys and warming up ...");
            bench(target, scenarios.get(0), slice).load();
            scenarios.forEach(scenario -> run(servers, target, scenario, slice));
        }
        for (Target target : targets) {
            for (Scenario scenario : scenarios) {
                // A separate run, because Bench does not report the errors of its own warm-up.
                run(servers, target, scenario, duration.dividedBy(4));
                BenchReport report = run(servers, target, scenario, duration);
                if (report.perSecond() == 0) {
                    throw new IllegalStateException(
                            target.name() + ": " + scenario.label + ": no operation succeeded in time");
                }
                var latencies = report.latencies().values().iterator().next();
                var result = new Result(report.perSecond(), latencies.p50(), latencies.p99(), failures(report));
                target.results().put(scenario, result);
                System.err.printf("%s: %-24s %s%n", target.name(), scenario.label, result.rate());
            }
        }
    }

    private BenchReport run(Servers servers, Target target, Scenario scenario, Duration time) {
        BenchReport report = bench(target, scenario, time).run();
        servers.requireAlive();
        if (failures(report) > 0) {
            failed += failures(report);
            System.err.printf(
                    "%s: %s: errors %s, %d missing keys, %d timeouts%n",
                    target.name(), scenario.label, report.errors(), report.missing(), report.timedOut());
        }
        return report;
    }

    private Bench bench(Target target, Scenario scenario, Duration time) {
        BenchStore store = target.stores().get(scenario.api);
        boolean multi = scenario.batch > 1 && store instanceof PlainStore;
        var plan = new BenchPlan(
                scenario.workload,
                Distribution.UNIFORM,
                scenario.clients,
                scenario.batch,
                multi,
                keys,
                VALUE_BYTES,
                time,
                Duration.ZERO,
                0,
                false,
                TIMEOUT);
        return new Bench(store, plan, second -> {});
    }

    private static long failures(BenchReport report) {
        return report.errorCount() + report.missing() + report.timedOut();
    }

    private static List<Row> rows(List<Scenario> scenarios, Target other, List<Target> aitta) {
        return scenarios.stream()
                .map(scenario -> new Row(
                        scenario.label,
                        other.results().get(scenario.baseline()),
                        aitta.stream()
                                .map(table -> table.results().get(scenario))
                                .toList()))
                .toList();
    }

    private static String version(String program) throws IOException {
        try (var printed = new ProcessBuilder(program, "--version").start().getInputStream()) {
            var version = Pattern.compile("\\d+\\.\\d+\\S*")
                    .matcher(new String(printed.readAllBytes(), StandardCharsets.UTF_8));
            return version.find() ? version.group() : "(unknown version)";
        }
    }
}
