package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.platform.config.Directories;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Nodes form a cluster: the first time through their seeds, later also through the members that they remember. */
@Timeout(360)
class BootstrapIT {
    private static final Duration LIMIT = Duration.ofSeconds(30);

    @RegisterExtension
    final Stage stage = new Stage();

    @Test
    void seedsThatEachListThemselvesFirstBootstrapOneCluster() throws IOException {
        var cluster = stage.cluster(Cluster.Plan.of(3));
        var n1 = cluster.node(1);
        var n2 = cluster.node(2);
        var n3 = cluster.node(3);
        long begin = System.nanoTime();
        cluster.begin(n1, List.of(n1, n2, n3));
        cluster.begin(n2, List.of(n2, n3, n1));
        cluster.begin(n3, List.of(n3, n1, n2));
        cluster.awaitWhole();
        stage.say("three nodes are one cluster after %d ms", millisSince(begin));
        var table = cluster.client(LIMIT).table("default");
        table.set(Load.bytes("a"), Load.bytes("1")).await();

        cluster.killAll();
        begin = System.nanoTime();
        cluster.begin(n3);
        cluster.begin(n2);
        cluster.awaitReady(List.of(n2, n3));
        stage.say("two of them serve without the first seed after %d ms", millisSince(begin));
        assertThat(table.get(Load.bytes("a")).await().orElseThrow().utf8()).isEqualTo("1");
        table.set(Load.bytes("a"), Load.bytes("2")).await();

        cluster.killAll();
        Directories.delete(n1.dataDir());
        cluster.nodes().forEach(cluster::move);
        cluster.begin(n3);
        assertThat(n3.awaitExit()).as("at a new address, it may be a copy").isEqualTo(3);
        assertThat(n3.log()).contains("none of its seeds is a node that it remembers", "--relocated");
        cluster.nodes().forEach(node -> cluster.begin(node, cluster.nodes(), "aitta.node.relocated=on"));
        cluster.awaitReady(List.of(n2, n3));
        stage.say("they do so at other addresses, and the first seed's disk is lost");
        n1.awaitReady();
        var there = cluster.client(LIMIT, List.of(n2, n3)).table("default");
        assertThat(there.get(Load.bytes("a")).await().orElseThrow().utf8()).isEqualTo("2");
        there.set(Load.bytes("a"), Load.bytes("3")).await();
    }

    @Test
    void aNodeIsAliveButNotReadyUntilItsMajorityReturns() {
        var cluster = stage.shared(Cluster.Plan.of(3));
        var n1 = cluster.node(1);
        var n2 = cluster.node(2);
        cluster.kill(cluster.node(3));
        cluster.kill(n2);
        Probes.awaitFailure(n1, "/ready", "has no primary", "cannot reach a majority of its replicas");
        Probes.assertPasses(n1, "/startup", "/alive");
        cluster.begin(n2);
        cluster.awaitReady(List.of(n1, n2));
        Probes.awaitHealthy(n1);
        var table = cluster.client(LIMIT, List.of(n1, n2)).table("default");
        table.set(Load.bytes("a"), Load.bytes("1")).await();
        assertThat(table.get(Load.bytes("a")).await().orElseThrow().utf8()).isEqualTo("1");
    }

    private static long millisSince(long begin) {
        return Duration.ofNanos(System.nanoTime() - begin).toMillis();
    }
}
