package io.aitta.integrations.compare;

import com.google.common.io.Closer;
import io.aitta.integrations.compare.CacheClients.Mix;
import io.aitta.integrations.compare.CacheClients.Route;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/**
 * {@code tools/compare cache}: whether a cache scales with the nodes. All nodes share one machine, so each gets the same
 * small CPU quota in place of a machine of its own. The CPU time of the busiest node shows whether that quota was the limit.
 */
@Command(
        name = "cache",
        sortOptions = false,
        usageHelpWidth = 100,
        description = {
            "Measures GET, MGET and SET on 3 nodes and on 6, with the same CPU quota for each node.",
            "The clients choose the node by the key's slot, or are spread by Sentinel, or all use one node.%n"
        },
        footer = "%nExit code: 0 on success, 1 if an operation failed, 2 for a wrong option.")
final class CacheCompare implements Callable<Integer> {
    private static final int WARM_UP_CLIENTS_PER_NODE = 8;

    /** A measurement is repeated if a primary has moved meanwhile, because the clients do not follow it. */
    private static final int MAX_ATTEMPTS = 3;

    private record Load(Route route, Mix mix) {}

    /** @param busiestMicros the CPU time of the busiest node, for each request that the cluster has served */
    private record Result(double perSecond, double busiestMicros) {
        @Override
        public String toString() {
            return Report.format("%,.0f (%.0f %%)", perSecond, perSecond * busiestMicros / 1e4);
        }
    }

    private static final Mix CACHE = new Mix("**mixed**", 80, 10);
    private static final List<Mix> MIXES =
            List.of(CACHE, new Mix("`GET`", 100, 0), new Mix("`MGET`", 0, 100), new Mix("`SET`", 0, 0));
    private static final List<Load> LOADS = Stream.of(Route.values())
            .flatMap(route ->
                    (route == Route.ONE_NODE ? Stream.of(CACHE) : MIXES.stream()).map(mix -> new Load(route, mix)))
            .toList();

    /** With one partition, all routes lead to the same node. */
    private static final List<Load> UNSPLIT_LOADS =
            MIXES.stream().map(mix -> new Load(Route.ONE_NODE, mix)).toList();

    @Option(
            names = "--cpu-quota",
            paramLabel = "PERCENT",
            defaultValue = "20",
            description = "Each node's share of one core after the warm-up, at least " + CpuQuota.MIN_PERCENT
                    + ". Needs root and cgroup v1. With 0, the"
                    + " CPU time is only counted (default: ${DEFAULT-VALUE}).")
    private int quotaPercent;

    @Option(
            names = "--clients",
            paramLabel = "N",
            defaultValue = "128",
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

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() throws IOException {
        checkQuota();
        Map<Load, Result> unsplit;
        Map<Load, Result> onThree;
        Map<Load, Result> onSix;
        try (var cluster = start(3)) {
            onThree = measure(cluster, 3, options.warmUp, LOADS);
            unsplit = measure(cluster, 1, options.warmUp.dividedBy(6), UNSPLIT_LOADS);
        }
        try (var cluster = start(6)) {
            // Each node gets half as much of the machine, so it needs twice as long to become warm.
            onSix = measure(cluster, 6, options.warmUp.multipliedBy(2), LOADS);
        }
        options.report("cache", conditions(), table(unsplit, onThree, onSix));
        return 0;
    }

    /** Fails before the warm-up, which takes minutes. */
    private void checkQuota() throws IOException {
        if (quotaPercent >= CpuQuota.MIN_PERCENT) {
            CpuQuota.parent();
        } else if (quotaPercent != 0) {
            throw new ParameterException(
                    spec.commandLine(), "--cpu-quota must be 0, or at least " + CpuQuota.MIN_PERCENT);
        }
    }

    private TableCluster start(int nodes) throws IOException {
        return new TableCluster(
                options.servers(nodes, "cache-" + nodes), options.launcher, ScalingCompare.JAVA_OPTIONS);
    }

    private Map<Load, Result> measure(TableCluster cluster, int partitions, Duration warmUp, List<Load> loads)
            throws IOException {
        String table = "cache" + partitions;
        ScalingCompare.fill(
                cluster.createStandalone(table, partitions), keys, CacheClients::key, () -> CacheClients.VALUE);
        try (var clients = new CacheClients(cluster, table, keys)) {
            clients.findPrimaries();
            var anyLoad = new RequestLoad(() -> {
                var load = loads.get(ThreadLocalRandom.current().nextInt(loads.size()));
                return clients.send(load.route(), load.mix());
            });
            // With few clients, batches are small, so the code that runs once for a batch is compiled too.
            anyLoad.run(WARM_UP_CLIENTS_PER_NODE * cluster.servers.nodes(), 0, warmUp);
            // Open the connections before the quotas apply.
            anyLoad.run(clientsPerNode * cluster.servers.nodes(), 0, Duration.ofSeconds(1));

            var results = new HashMap<Load, Result>();
            for (var load : loads) {
                var result = measure(cluster, clients, load);
                System.err.println(Report.format(
                        "%s, %s, %s: %s", table, load.route().label, load.mix().name(), result));
                results.put(load, result);
            }
            return results;
        }
    }

    private Result measure(TableCluster cluster, CacheClients clients, Load load) throws IOException {
        for (int attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
            clients.findPrimaries();
            var result = measure(cluster, () -> clients.send(load.route(), load.mix()));
            cluster.servers.requireAlive();
            if (!clients.havePrimariesMoved()) {
                return result;
            }
        }
        throw new IllegalStateException("primaries have moved during each measurement. Try a higher --cpu-quota");
    }

    private Result measure(TableCluster cluster, Supplier<CompletionStage<?>> request) throws IOException {
        int nodes = cluster.servers.nodes();
        var requests = new LongAdder();
        var counted = new RequestLoad(() -> {
            requests.increment();
            return request.get();
        });
        try (var quotas = Closer.create()) {
            for (int node = 0; node < nodes && quotaPercent > 0; node++) {
                quotas.register(cluster.limitCpu(node, quotaPercent));
            }
            List<Duration> before = cluster.cpuTimes();
            long beginNanos = System.nanoTime();
            counted.run(clientsPerNode * nodes, 0, options.duration);
            double seconds = (System.nanoTime() - beginNanos) / 1e9;
            List<Duration> after = cluster.cpuTimes();
            long busiestNanos = IntStream.range(0, nodes)
                    .mapToLong(node -> after.get(node).minus(before.get(node)).toNanos())
                    .max()
                    .orElseThrow();
            return new Result(requests.sum() / seconds, busiestNanos / 1e3 / requests.sum());
        }
    }

    private String conditions() {
        return Report.format(
                "Requests a second, and in parentheses the share of a core that the busiest node has used, with %s."
                        + " %,d keys of 100 bytes with three replicas, %d requests in flight for each node, no pipelines, and `%s`."
                        + " The warm-up takes %d s for every three nodes. The mixed load is 80 %% `GET`, 10 %% `MGET` of %d keys, and 10 %% `SET`.",
                quotaPercent == 0 ? "no quota" : "a quota of " + quotaPercent + " % for each node",
                keys,
                clientsPerNode,
                ScalingCompare.JAVA_OPTIONS,
                options.warmUp.toSeconds(),
                CacheClients.KEYS_OF_MGET);
    }

    private static StringBuilder table(Map<Load, Result> unsplit, Map<Load, Result> onThree, Map<Load, Result> onSix) {
        var table = new StringBuilder();
        Report.header(
                table,
                List.of(
                        "clients",
                        "load",
                        "1 partition on 3 nodes",
                        "3 on 3",
                        "6 on 6",
                        "CPU time of the busiest node, in microseconds a request"));
        for (var load : LOADS) {
            var results =
                    List.of(unsplit.get(new Load(Route.ONE_NODE, load.mix())), onThree.get(load), onSix.get(load));
            var cells = new ArrayList<>(List.of(load.route().label, load.mix().name()));
            results.forEach(result -> cells.add(result.toString()));
            cells.add(results.stream()
                    .map(result -> Report.format("%.0f", result.busiestMicros()))
                    .collect(Collectors.joining(", ")));
            Report.row(table, cells);
        }
        return table;
    }
}
