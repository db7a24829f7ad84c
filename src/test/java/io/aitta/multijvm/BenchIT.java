package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.client.AittaClient;
import io.aitta.tools.bench.Bench;
import io.aitta.tools.bench.BenchPlan;
import io.aitta.tools.bench.BenchReport;
import io.aitta.tools.bench.BenchStore;
import io.aitta.tools.bench.Workload;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** The benchmark runs against a real cluster without errors or missing keys. Its speed is printed, not checked. */
@Timeout(360)
class BenchIT {
    private static final Duration TIMEOUT = Duration.ofSeconds(20);
    /** A run measures nothing if the batches of its warm-up outlast it, which happens while the JVMs are cold. */
    private static final int ATTEMPTS = 10;

    @RegisterExtension
    final Stage stage = new Stage();

    @Test
    void bothTransportsRunAllKindsOfOperationsAndLoseNothing() throws Exception {
        var cluster = stage.shared(Cluster.Plan.of(3));
        var table = stage.ownTable();
        run(cluster, table, false, Workload.A, 1);
        run(cluster, table, true, Workload.A, 1);
        for (Workload workload : new Workload[] {Workload.D, Workload.E, Workload.F}) {
            run(cluster, table, true, workload, 1);
        }
    }

    private void run(Cluster cluster, String table, boolean pipelining, Workload workload, int seconds)
            throws Exception {
        try (var client = AittaClient.builder()
                .endpoints(cluster.nodes().stream().map(ClusterNode::endpoint).toList())
                .deadline(TIMEOUT)
                .pipelining(pipelining)
                .build()) {
            var plan = new BenchPlan(
                    workload,
                    workload.distribution(),
                    4,
                    16,
                    false,
                    2_000,
                    100,
                    Duration.ofSeconds(seconds),
                    Duration.ofSeconds(1),
                    0,
                    true,
                    TIMEOUT);
            long operations = 0;
            for (int attempt = 0; attempt < ATTEMPTS && operations == 0; attempt++) {
                var bench = new Bench(BenchStore.of(client.table(table)), plan, second -> {});
                assertThat(bench.load()).isTrue();
                BenchReport report = bench.run();
                stage.say(
                        "%s, workload %s: %.0f/s; in us: %s",
                        pipelining ? "pipeline" : "unary", workload.word(), report.perSecond(), report.latencies());
                assertThat(report.errors()).isEmpty();
                assertThat(report.missing()).isZero();
                assertThat(report.timedOut()).isZero();
                operations = report.operations();
            }
            assertThat(operations).isPositive();
        }
    }
}
