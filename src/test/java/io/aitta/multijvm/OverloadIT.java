package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.Cores;
import io.aitta.Tier;
import java.time.Duration;
import java.util.concurrent.Executors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Overload makes a cluster slow, never unstable. */
@Timeout(600)
@Tag("timing")
class OverloadIT {
    /** The full trial: {@code mvn verify -Pslow -Dit.test=OverloadIT -Daitta.overload.seconds=300}. */
    private static final Duration LENGTH =
            Duration.ofSeconds(Integer.getInteger("aitta.overload.seconds", Tier.amount(15, 30)));

    private static final int HOGS = 4 * Cores.ofMachine();

    @RegisterExtension
    final Stage stage = new Stage();

    @Test
    void fiveNodesBesideCpuHogsSurviveAPartitionWithoutARestart() {
        var cluster = stage.cluster(Cluster.Plan.of(5).with("aitta.table.default-partitions=5"));
        var hogs = Executors.newFixedThreadPool(HOGS);
        try (var firewall = new Firewall(cluster)) {
            cluster.start().awaitWhole();
            var orchestrator = cluster.orchestrator();
            try (var gaps = new WriteGaps(cluster, "default", cluster.nodes())) {
                for (int i = 0; i < HOGS; i++) {
                    hogs.execute(OverloadIT::spin);
                }
                Await.pass(LENGTH.dividedBy(3));
                firewall.isolate(orchestrator, cluster.allBut(orchestrator).get(0));
                Await.pass(LENGTH.dividedBy(3));
                firewall.heal();
                Await.pass(LENGTH.dividedBy(3));
                hogs.shutdownNow();
                long ended = System.nanoTime();
                cluster.awaitWhole();
                stage.say("the longest write gap is %d ms", gaps.longest().toMillis());
                var recovery = Duration.ofNanos(System.nanoTime() - ended);
                Timing.check(stage, "the recovery from the overload", recovery, Duration.ofSeconds(15));
            }
            assertThat(cluster.restarts()).isZero();
        } finally {
            hogs.shutdownNow();
        }
    }

    private static void spin() {
        while (!Thread.currentThread().isInterrupted()) {
            Thread.onSpinWait();
        }
    }
}
