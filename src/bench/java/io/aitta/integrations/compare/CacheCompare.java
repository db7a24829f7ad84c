package io.aitta.integrations.compare;

import com.google.common.io.Closer;
import com.google.protobuf.ByteString;
import io.aitta.bench.BenchReport;
import io.aitta.cli.node.NodePlan;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.LongAdder;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import redis.clients.jedis.Jedis;

/**
 * {@code deploy/compare cache}: whether a cache scales with the nodes. All nodes share one machine, so their rate says
 * nothing. With a machine for each, the busiest node would be the limit. So this counts each node's CPU time for a request.
 */
@Command(
        name = "cache",
        sortOptions = false,
        usageHelpWidth = 100,
        description = {
            "Measures each node's CPU time for GET, MGET and SET, on 3 nodes and on 6.",
            "The clients find their nodes through Sentinel, with a master name for each partition.%n"
        },
        footer = "%nExit code: 0 on success, 1 if an operation failed, 2 for a wrong option.")
final class CacheCompare implements Callable<Integer> {
    private static final int PARTITIONS = 12;
    private static final int KEYS_OF_MGET = 10;
    private static final ByteString VALUE = ByteString.copyFromUtf8("v".repeat(100));

    /** The remaining requests are SETs. */
    private record Mix(String name, int percentGet, int percentMget) {}

    private static final Mix CACHE = new Mix("mixed", 80, 10);
    private static final List<Mix> MIXES =
            List.of(CACHE, new Mix("`GET`", 100, 0), new Mix("`MGET`", 0, 100), new Mix("`SET`", 0, 0));

    @Option(
            names = "--clients",
            paramLabel = "N",
            defaultValue = "32",
            description = "Concurrent requests for each node of the cluster (default: ${DEFAULT-VALUE}).")
    private int clientsPerNode;

    @Option(
            names = "--keys",
            paramLabel = "N",
            defaultValue = "50000",
            description = "The number of keys, with 100 bytes each (default: ${DEFAULT-VALUE}).")
    private int keys;

    @Mixin
    private WanOptions options;

    private final StringBuilder results = new StringBuilder();

    @Override
    public Integer call() throws IOException {
        Report.header(
                results,
                List.of(
                        "",
                        "load",
                        "requests a second",
                        "CPU time of the busiest node, in microseconds a request",
                        "of each node",
                        "of all nodes"));
        boolean isComplete = false;
        try {
            measureClusters();
            isComplete = true;
        } finally {
            String conditions = Report.format(
                    "%,d keys of 100 bytes with three replicas, %d clients for each node, no pipelines, and `%s`. The mixed load"
                            + " is 80 %% `GET`, 10 %% `MGET` of %d keys, and 10 %% `SET`.",
                    keys, clientsPerNode, ScalingCompare.JAVA_OPTIONS, KEYS_OF_MGET);
            options.publish("cache", "reference/performance.md", conditions, results, isComplete);
        }
        return 0;
    }

    private void measureClusters() throws IOException {
        var spread = IntStream.range(0, PARTITIONS)
                .mapToObj(partition -> "split." + partition)
                .toList();
        Duration shortWarmUp = options.warmUp.dividedBy(6);
        try (var cluster = start(3)) {
            measure("12 partitions on 3 nodes", cluster, "split", spread, options.warmUp, MIXES);
            ScalingCompare.fill(cluster.createStandalone("whole", 1), keys, () -> VALUE);
            measure("1 partition on 3 nodes", cluster, "whole", List.of("whole"), shortWarmUp, MIXES);
        }
        try (var cluster = start(6)) {
            // Each node gets half as much of the machine, so it needs twice as long to become warm.
            measure("12 partitions on 6 nodes", cluster, "split", spread, options.warmUp.multipliedBy(2), MIXES);
            measure("the same, with one master name", cluster, "split", List.of("split"), shortWarmUp, List.of(CACHE));
        }
    }

    private TableCluster start(int nodes) throws IOException {
        var cluster = new TableCluster(
                options.servers(nodes, "cache-" + nodes), options.launcher, ScalingCompare.JAVA_OPTIONS);
        try {
            ScalingCompare.fill(cluster.createStandalone("split", PARTITIONS), keys, () -> VALUE);
            return cluster;
        } catch (RuntimeException failure) {
            cluster.close();
            throw failure;
        }
    }

    private void measure(
            String name, TableCluster cluster, String table, List<String> masterNames, Duration warmUp, List<Mix> mixes)
            throws IOException {
        try (var closer = Closer.create()) {
            var byPort = new HashMap<Integer, RedisStore>();
            for (int node = 0; node < cluster.servers.nodes(); node++) {
                int port = cluster.servers.port(node, "redis");
                byPort.put(port, closer.register(new RedisStore(port, table, List.of())));
            }
            int clients = clientsPerNode * cluster.servers.nodes();
            load(CACHE, masters(cluster, masterNames, byPort)).run(clients, 0, warmUp);
            for (Mix mix : mixes) {
                // The balancer may have moved primaries meanwhile.
                var load = load(mix, masters(cluster, masterNames, byPort));
                addRow(name, mix, cluster, load, clients);
            }
        }
    }

    private static List<RedisStore> masters(TableCluster cluster, List<String> names, Map<Integer, RedisStore> byPort) {
        try (var sentinel =
                new Jedis(NodePlan.HOST, cluster.servers.port(0, "redis"), (int) Trial.TIMEOUT.toMillis())) {
            return names.stream()
                    .map(sentinel::sentinelGetMasterAddrByName)
                    .map(address -> byPort.get(Integer.parseInt(address.get(1))))
                    .toList();
        }
    }

    private void addRow(String name, Mix mix, TableCluster cluster, RequestLoad load, int clients) {
        // The report leaves out the requests of its first second, but the CPU times include them.
        var requests = new LongAdder();
        var counted = new RequestLoad(() -> {
            requests.increment();
            return load.request().get();
        });
        List<Duration> before = cluster.cpuTimes();
        BenchReport report = counted.run(clients, 0, options.duration);
        List<Duration> after = cluster.cpuTimes();
        cluster.servers.requireAlive();
        double[] micros = IntStream.range(0, after.size())
                .mapToDouble(node -> after.get(node).minus(before.get(node)).toNanos() / 1e3 / requests.sum())
                .toArray();
        var cells = List.of(
                name,
                mix.name(),
                Report.format("%,.0f", report.perSecond()),
                Report.format("%.1f", Arrays.stream(micros).max().orElseThrow()),
                Arrays.stream(micros)
                        .mapToObj(ofNode -> Report.format("%.0f", ofNode))
                        .collect(Collectors.joining(", ")),
                Report.format("%.0f", Arrays.stream(micros).sum()));
        System.err.println(String.join(" | ", cells));
        Report.row(results, cells);
    }

    private RequestLoad load(Mix mix, List<RedisStore> masters) {
        return new RequestLoad(() -> {
            var random = ThreadLocalRandom.current();
            var node = masters.get(random.nextInt(masters.size()));
            int percent = random.nextInt(100);
            if (percent < mix.percentGet()) {
                return node.get(randomKey());
            }
            if (percent >= mix.percentGet() + mix.percentMget()) {
                return node.set(randomKey(), VALUE);
            }
            var words = new ArrayList<>(List.of("MGET"));
            IntStream.range(0, KEYS_OF_MGET).forEach(i -> words.add(randomKey().toStringUtf8()));
            return node.sending(words).get(ByteString.EMPTY);
        });
    }

    private ByteString randomKey() {
        return ScalingCompare.key(ThreadLocalRandom.current().nextInt(keys));
    }
}
