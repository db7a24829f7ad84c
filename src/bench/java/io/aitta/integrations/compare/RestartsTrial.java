package io.aitta.integrations.compare;

import static io.aitta.integrations.compare.Report.format;
import static io.aitta.tools.cli.node.NodePlan.HOST;

import io.aitta.Await;
import io.aitta.integrations.compare.GapWriter.Period;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.Role;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.LocalDate;
import java.time.LocalTime;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.function.IntConsumer;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.RedisSentinelClient;

/** {@code tools/compare restarts}: how long writes pause in a rolling restart, and after a crash. */
@Command(
        name = "restarts",
        sortOptions = false,
        usageHelpWidth = 100,
        description = {
            "Measures the longest write gap in a rolling restart of three nodes of Aitta, and after kill -9.",
            "The Java client and Jedis with Sentinel each increment a counter, with 5 ms between two writes. The gap "
                    + "is the time between two successful writes. SIGTERM goes to each node in turn, and kill -9 to the "
                    + "node with the counters' primary. A node is started again at once, and the next one is stopped "
                    + "as soon as the cluster is healthy.%n"
        },
        footer = "%nExit code: 0 on success, 1 if a write failed in a rolling restart, 2 for a wrong option.")
final class RestartsTrial implements Callable<Integer> {
    private static final Duration TIMEOUT = Duration.ofMinutes(2);

    /** A little more than {@code return-primary-after}. */
    private static final Duration RETURN_TIME = Duration.ofSeconds(12);

    @Option(
            names = "--restarts",
            paramLabel = "N",
            defaultValue = "10",
            description = "The number of restarts with SIGTERM (default: ${DEFAULT-VALUE}).")
    private int restarts;

    @Option(
            names = "--kills",
            paramLabel = "N",
            defaultValue = "3",
            description = "The number of restarts with kill -9 (default: ${DEFAULT-VALUE}).")
    private int kills;

    @Option(
            names = "--idle",
            paramLabel = "TIME",
            defaultValue = "10s",
            description = "How long to measure without a restart, after a warm-up of the same length "
                    + "(default: ${DEFAULT-VALUE}).")
    private Duration idle;

    @Mixin
    private DocsOption docs;

    @Option(
            names = "--output",
            paramLabel = "DIR",
            description = "For the results, and the nodes' output and temporary data (default: target/compare).")
    private Path output = Compare.HOME.resolve("target/compare");

    @Option(
            names = {"-h", "--help"},
            usageHelp = true,
            description = "Show this help.")
    private boolean help;

    private final StringBuilder table = new StringBuilder();
    private RecoveryCluster cluster;
    private List<GapWriter> writers;

    @Override
    public Integer call() throws IOException {
        String machine = Machine.describe(Files.createDirectories(output));
        table.append(format("Three nodes and both clients on one machine. %s.\n%s\n\n", LocalDate.now(), machine));
        table.append("| | Java client: longest gap | median | errors | Jedis with Sentinel: longest gap | median"
                + " | errors |\n| --- | ---: | ---: | ---: | ---: | ---: | ---: |\n");
        long errors;
        try (var started = new RecoveryCluster(output, output.resolve("restarts.log"), null, TIMEOUT)) {
            cluster = started;
            cluster.bootstrap();
            var counters = cluster.client().table("default");
            var sentinels = cluster.running().stream()
                    .map(node -> new HostAndPort(HOST, cluster.redisPorts().get(node)))
                    .collect(Collectors.toSet());
            try (var redis = RedisSentinelClient.builder()
                            .masterName("default")
                            .sentinels(sentinels)
                            .build();
                    var java = new GapWriter(
                            () -> counters.increment("java", 1).await().value());
                    var jedis = new GapWriter(() -> redis.incr("jedis"))) {
                writers = List.of(java, jedis);
                errors = measure();
            }
        } finally {
            Files.copy(Files.writeString(output.resolve("restarts.md"), table), System.out);
        }
        docs.update("compare restarts", table.toString(), true);
        return errors > 0 ? 1 : 0;
    }

    /** Returns the number of errors in the rolling restart. */
    private long measure() throws IOException {
        Await.until("both clients have written", TIMEOUT, () -> writers.stream().allMatch(GapWriter::hasWritten));
        Await.pass(idle);
        writers.forEach(GapWriter::take);
        Await.pass(idle);
        row(format("%d s without a restart", idle.toSeconds()), List.of(take("no restart")));
        var rolling = new ArrayList<List<Period>>();
        for (int i = 0; i < restarts; i++) {
            rolling.add(restart(i % RecoveryCluster.INITIAL_NODES, "SIGTERM", cluster::stop));
        }
        long errors = row(restarts + " restarts with SIGTERM", rolling);
        Await.pass(RETURN_TIME);
        errors += row("the primaries return afterwards", List.of(take("return of the primaries")));
        var crashes = new ArrayList<List<Period>>();
        for (int i = 0; i < kills; i++) {
            crashes.add(restart(primary(), "kill -9", cluster::kill));
        }
        row(kills + " restarts with `kill -9`", crashes);
        return errors;
    }

    /** Returns a period for each writer, from the signal until the cluster is healthy again. */
    private List<Period> restart(int node, String signal, IntConsumer stop) throws IOException {
        stop.accept(node);
        var stopping = take(signal + " to n" + node);
        cluster.start(node);
        Await.until("the cluster is healthy", TIMEOUT, () -> {
            Await.pass(Duration.ofMillis(250));
            return cluster.isHealthy();
        });
        var starting = take("start of n" + node);
        return IntStream.range(0, writers.size())
                .mapToObj(writer -> stopping.get(writer).with(starting.get(writer)))
                .toList();
    }

    private int primary() {
        var topology = cluster.client().admin().getTopology(GetTopologyRequest.getDefaultInstance());
        return topology.getPartitionsList().stream()
                .filter(partition -> partition.getTable().equals("default"))
                .flatMap(partition -> partition.getReplicasList().stream())
                .filter(replica -> replica.getRole() == Role.ROLE_PRIMARY)
                .mapToInt(replica -> Integer.parseInt(replica.getNode().substring(1)))
                .findFirst()
                .orElseThrow();
    }

    /** Ends the current period of each writer, and logs it. */
    private List<Period> take(String what) {
        var periods = writers.stream().map(GapWriter::take).toList();
        System.err.printf("%tT %s: Java client %s; Jedis %s%n", LocalTime.now(), what, periods.get(0), periods.get(1));
        return periods;
    }

    /** Adds a row, unless there are no periods. Returns the number of errors. */
    private long row(String title, List<List<Period>> periods) {
        if (periods.isEmpty()) {
            return 0;
        }
        var cells = new ArrayList<>(List.of(title));
        long allErrors = 0;
        for (int writer = 0; writer < writers.size(); writer++) {
            var gaps = new ArrayList<Long>();
            long errors = 0;
            for (List<Period> ofRestart : periods) {
                gaps.add(ofRestart.get(writer).longestGap().toMillis());
                errors += ofRestart.get(writer).errors().size();
            }
            Collections.sort(gaps);
            cells.add(format("%,d ms", gaps.get(gaps.size() - 1)));
            cells.add(gaps.size() > 1 ? format("%,d ms", gaps.get(gaps.size() / 2)) : Report.NOTHING);
            cells.add(format("%,d", errors));
            allErrors += errors;
        }
        Report.row(table, cells);
        return allErrors;
    }
}
