package io.aitta.integrations.compare;

import com.google.common.io.Closer;
import com.google.protobuf.ByteString;
import io.aitta.client.AittaTable;
import io.aitta.proto.v1.DescribeTableRequest;
import io.aitta.proto.v1.ListMigrationsRequest;
import io.aitta.proto.v1.PauseBalancingRequest;
import io.aitta.tools.cli.command.Numbers;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.LongAdder;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code tools/compare balancing}: what the balancer gains for nodes with equal CPU quotas under skewed traffic. */
@Command(
        name = "balancing",
        sortOptions = false,
        usageHelpWidth = 100,
        description = {
            "Measures the throughput of 6 nodes with equal CPU quotas before and after balancing.",
            "Of 24 tables, only those whose primaries begin on the first node get requests. Balancing is paused for "
                    + "the first measurement. It needs root, cgroup v1 and an idle machine.%n"
        },
        footer = "%nExit code: 0 on success, 1 if a request failed or nothing was balanced, 2 for a wrong option.")
final class BalancingTrial implements Callable<Integer> {
    private static final int NODES = 6;
    private static final int TABLES = 24;
    private static final int CLIENTS = 128;
    private static final int PERCENT_WRITES = 2;
    private static final ByteString VALUE = ByteString.copyFrom(new byte[Trial.VALUE_BYTES]);

    @Option(
            names = "--cpu-quota",
            paramLabel = "PERCENT",
            defaultValue = "20",
            description = "Each node's share of one core (default: ${DEFAULT-VALUE}).")
    private int quota;

    @Option(
            names = "--balance-for",
            paramLabel = "TIME",
            defaultValue = "3m",
            description = "The time between the two measurements (default: ${DEFAULT-VALUE}).")
    private Duration balanceFor;

    @Mixin
    private WanOptions options;

    private final LongAdder failed = new LongAdder();
    private final StringBuilder table = new StringBuilder();

    @Override
    public Integer call() throws IOException {
        Numbers.checkWithin("--cpu-quota", quota, CpuQuota.MIN_PERCENT, 10_000);
        CpuQuota.parent();
        Report.header(table, List.of("", "requests a second", "failed requests", "nodes of the busy primaries"));
        Servers servers = options.servers(NODES, "balancing");
        servers.setNodesWarmUp(false);
        servers.addSetting("aitta.orchestrator.load-window=20s");
        double gain;
        boolean isUnchanged;
        try (var cluster = new TableCluster(servers, options.launcher, ScalingCompare.JAVA_OPTIONS);
                var quotas = Closer.create()) {
            pause(cluster, true);
            List<AittaTable> busy =
                    IntStream.range(0, TABLES).mapToObj(number -> cluster.create("t" + number, 1)).toList().stream()
                            .filter(one -> preferredPrimaryOf(cluster, one).equals("n0"))
                            .toList();
            run(busy, options.warmUp);
            for (int node = 0; node < NODES; node++) {
                quotas.register(cluster.limitCpu(node, quota));
            }
            double before = measure("before", cluster, busy, options.duration);
            pause(cluster, false);
            measure("during balancing", cluster, busy, balanceFor);
            gain = measure("after", cluster, busy, options.duration) / before;
            cluster.servers.requireAlive();
            isUnchanged = busy.stream()
                    .allMatch(one -> preferredPrimaryOf(cluster, one).equals("n0"));
            System.err.println(cluster.admin()
                    .listMigrations(ListMigrationsRequest.getDefaultInstance())
                    .getBalance());
        }
        if (isUnchanged) {
            System.err.println("The balancer has moved no busy primary, so the measurements say nothing about it.");
            return 1;
        }
        String conditions = Report.format(
                "Balancing gave %.2f times the throughput. Each node had %d %% of a core, and %d %% of the requests were writes.",
                gain, quota, PERCENT_WRITES);
        options.report("balancing", conditions, table);
        return failed.sum() == 0 ? 0 : 1;
    }

    private static void pause(TableCluster cluster, boolean paused) {
        cluster.admin()
                .pauseBalancing(
                        PauseBalancingRequest.newBuilder().setPaused(paused).build());
    }

    private static String preferredPrimaryOf(TableCluster cluster, AittaTable one) {
        var request = DescribeTableRequest.newBuilder().setName(one.name()).build();
        return cluster.admin()
                .describeTable(request)
                .getPartitions(0)
                .getReplicas(0)
                .getNode();
    }

    /** Returns the successful requests a second. */
    private double measure(String phase, TableCluster cluster, List<AittaTable> busy, Duration time) {
        long failedBefore = failed.sum();
        double perSecond = run(busy, time);
        var cells = List.of(
                phase,
                Report.format("%,.0f", perSecond),
                Long.toString(failed.sum() - failedBefore),
                busy.stream().map(one -> preferredPrimaryOf(cluster, one)).collect(Collectors.joining(" ")));
        System.err.println(String.join(" | ", cells));
        Report.row(table, cells);
        return perSecond;
    }

    private double run(List<AittaTable> busy, Duration time) {
        var succeeded = new LongAdder();
        long beginNanos = System.nanoTime();
        new RequestLoad(() -> request(busy).handle((result, failure) -> {
                    (failure == null ? succeeded : failed).increment();
                    return result;
                }))
                .run(CLIENTS, 0, time);
        return succeeded.sum() * 1e9 / (System.nanoTime() - beginNanos);
    }

    private static CompletionStage<?> request(List<AittaTable> busy) {
        var random = ThreadLocalRandom.current();
        AittaTable one = busy.get(random.nextInt(busy.size()));
        var key = ByteString.copyFromUtf8("key-" + random.nextInt(WanOptions.KEYS));
        return random.nextInt(100) < PERCENT_WRITES ? one.set(key, VALUE) : one.get(key);
    }
}
