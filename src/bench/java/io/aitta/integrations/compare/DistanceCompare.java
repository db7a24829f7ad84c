package io.aitta.integrations.compare;

import static io.aitta.proto.v1.ReadConsistency.READ_CONSISTENCY_STRONG;

import com.google.common.io.Closer;
import io.aitta.Await;
import io.aitta.tools.bench.BenchReport;
import io.aitta.tools.bench.BenchStore;
import io.aitta.tools.bench.Workload;
import io.grpc.StatusRuntimeException;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.stream.Collectors;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code tools/compare distance}: the latency of writes if each voter is in a site of its own. */
@Command(
        name = "distance",
        sortOptions = false,
        usageHelpWidth = 100,
        description = {
            "Measures the latency of writes to three voters that are far apart, for Aitta and etcd.",
            "The client is next to the node that it uses. It needs Linux, root, python3 and iproute2.%n"
        },
        footer = "%nExit code: 0 on success, 1 if an operation failed, 2 for a wrong option.")
final class DistanceCompare implements Callable<Integer> {
    private static final List<Integer> NODES = List.of(0, 1, 2);
    private static final int WRITERS = 64;

    /** Writers that wait for each other's responses fall into step, which hides queueing. A steady rate does not. */
    private static final int LOW_RATE = 200;

    private static final int HIGH_RATE = 1_000;

    private static final int STEADY_CLIENTS = 256;

    @Option(
            names = "--round-trip",
            paramLabel = "TIME",
            defaultValue = "30ms",
            description = "Between any two voters (default: ${DEFAULT-VALUE}).")
    private Duration roundTrip;

    @Mixin
    private WanOptions options;

    private final StringBuilder table = new StringBuilder();

    @Override
    public Integer call() throws IOException {
        var link = new Wan.Link(roundTrip, Duration.ZERO, 0, 1_000);
        Report.header(
                table,
                List.of(
                        "p50, p99 in ms",
                        "one writer",
                        WRITERS + " writers",
                        "200 writes a second",
                        "1,000 writes a second"));
        try (var wan = new Wan(NODES.size(), link)) {
            measureAitta(wan);
            measureEtcd(wan);
        } finally {
            options.report("distance", "Three voters with " + link + ".", table);
        }
        return 0;
    }

    private void measureAitta(Wan wan) throws IOException {
        var places = NODES.stream()
                .map(node -> new WanCluster.Place(node, "zone" + node))
                .toList();
        try (var cluster = new WanCluster(wan, places, options.launcher, options.servers(3, "distance-aitta"))) {
            cluster.start(NODES);
            cluster.aitta("wait-healthy", "--timeout=2m");
            int primary = cluster.primary();
            var session = BenchStore.of(cluster.client(Trial.TIMEOUT).table("default"));
            var direct = cluster.through(primary, READ_CONSISTENCY_STRONG);
            var forwarded = cluster.through((primary + 1) % NODES.size(), READ_CONSISTENCY_STRONG);
            for (BenchStore store : List.of(direct, forwarded, session)) {
                WanOptions.run(store, Workload.WRITE, STEADY_CLIENTS, 0, options.warmUp.dividedBy(3));
            }
            measure("Aitta, Java client", session);
            measure("Aitta, unary calls to the primary", direct);
            measure("Aitta, unary calls to a secondary", forwarded);
            if (cluster.primary() != primary) {
                throw new IllegalStateException("the primary has changed; see " + options.log("distance-aitta"));
            }
        }
    }

    private void measureEtcd(Wan wan) throws IOException {
        String members = NODES.stream()
                .map(node -> "n" + node + "=http://" + wan.address(node, 0) + ":2380")
                .collect(Collectors.joining(","));
        try (var servers = options.servers(NODES.size(), "distance-etcd");
                var clients = Closer.create()) {
            var stores = new ArrayList<EtcdStore>();
            for (int node : NODES) {
                String url = "http://" + wan.address(node, 0);
                var command = wan.command(
                        node,
                        "etcd",
                        "--name=n" + node,
                        "--initial-cluster=" + members,
                        "--listen-client-urls=" + url + ":2379",
                        "--advertise-client-urls=" + url + ":2379",
                        "--listen-peer-urls=" + url + ":2380",
                        "--initial-advertise-peer-urls=" + url + ":2380",
                        "--logger=zap",
                        "--log-level=error");
                command.environment().put("no_proxy", "*");
                command.environment().put("NO_PROXY", "*");
                servers.start(command);
                stores.add(clients.register(new EtcdStore(wan.address(node, 0), 2379)));
            }
            Await.until("etcd has a leader", WanCluster.TIMEOUT, () -> {
                servers.requireAlive();
                return stores.stream().anyMatch(DistanceCompare::isLeader);
            });
            var leader =
                    stores.stream().filter(DistanceCompare::isLeader).findAny().orElseThrow();
            stores.remove(leader);
            String name = "etcd " + Deployment.version("etcd");
            measure(name + ", leader", leader);
            measure(name + ", follower", stores.get(0));
        }
    }

    private static boolean isLeader(EtcdStore member) {
        try {
            var status = member.status();
            return status.getLeader() == status.getHeader().getMemberId();
        } catch (StatusRuntimeException notListeningYet) {
            return false;
        }
    }

    private void measure(String name, BenchStore store) {
        var cells = List.of(
                name,
                WanOptions.latencies(write(store, 1, 0)),
                WanOptions.latencies(write(store, WRITERS, 0)),
                WanOptions.latencies(write(store, STEADY_CLIENTS, LOW_RATE)),
                WanOptions.latencies(write(store, STEADY_CLIENTS, HIGH_RATE)));
        System.err.println(String.join(" | ", cells));
        Report.row(table, cells);
    }

    private BenchReport write(BenchStore store, int clients, int rate) {
        return WanOptions.run(store, Workload.WRITE, clients, rate, options.duration);
    }
}
