package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.proto.v1.Role;
import io.aitta.redis.port.RespClient;
import io.aitta.tools.cli.Shell;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** The procedures of docs/operating/second-site.md, with two nodes in each of two regions. */
@Timeout(600)
class RegionsIT {
    private static final Duration LIMIT = Duration.ofSeconds(120);

    @RegisterExtension
    final Stage stage = new Stage();

    @Test
    void theClusterMovesToAnotherRegionAndFailsOverWhenThatIsLost() {
        var cluster = stage.cluster(Cluster.Plan.of(4).with("aitta.metrics.sample=200ms"));
        var east = List.of(cluster.node(1), cluster.node(2));
        var west = List.of(cluster.node(3), cluster.node(4));
        east.forEach(node -> cluster.begin(node, cluster.nodes(), "aitta.node.zone=east"));
        west.forEach(node -> cluster.begin(node, cluster.nodes(), "aitta.node.zone=west"));
        cluster.awaitWhole();
        var shell = new Shell(east.get(0).endpoint() + "," + east.get(1).endpoint());
        succeed(shell, "region place --voters east --learners west=1 --wait --within 2m");
        assertPrimariesAndOrchestratorOn(east, cluster);
        Await.pollingSlowly(
                () -> "a primary reports the lag of its learner",
                LIMIT,
                () -> east.stream().anyMatch(node -> body(node, "/metrics").contains("aitta_learner_lag_seconds{")));
        stage.say("%s", succeed(shell, "region list"));

        try (var load = Load.on(cluster, "default", stage.random())) {
            load.awaitProgress();
            succeed(shell, "region move west --wait --within 2m");
            assertPrimariesAndOrchestratorOn(west, cluster);
            load.awaitProgress();
            load.verify();
            stage.say("moved to west: %s", load.summary());
        }
        // A node of east may still be restarting, with which it has handed the orchestrator over. The error then says
        // to try again.
        Await.pollingSlowly(() -> "a needless failover is rejected as such", LIMIT, () -> {
            var needless = shell.runLine("region failover east --yes-i-accept-loss");
            assertThat(needless.status()).isEqualTo(3);
            assertThat(needless.err()).containsAnyOf("the cluster needs no failover", "NODE_NOT_UP");
            return needless.err().contains("the cluster needs no failover");
        });

        var table = cluster.client(LIMIT).table("default");
        long version = table.set("kept", "before").await();
        try (var nearLearner = new RespClient(east.get(0).redisAddress())) {
            nearLearner.call("READONLY");
            Await.until("the write has reached east", LIMIT, () -> "before".equals(nearLearner.call("GET", "kept")));
            west.forEach(ClusterNode::kill);
            assertThat(nearLearner.call("GET", "kept")).as("a read within east").isEqualTo("before");
        }
        // A node that restarts now cannot join, and starts no replica. It must be a survivor nevertheless.
        east.get(1).kill();
        cluster.begin(east.get(1), cluster.nodes(), "aitta.node.zone=east");
        Await.pollingSlowly(
                () -> "east has noticed the loss",
                LIMIT,
                () -> shell.runLine("region failover east --dry-run").out().contains("surviving nodes: n1, n2"));
        String report = succeed(shell, "region failover east --yes-i-accept-loss");
        stage.say("%s", report);
        assertThat(report).contains("surviving nodes: n1, n2", "any write after 2", "region east accepts writes");
        assertThat(table.get("kept").await().orElseThrow().utf8()).isEqualTo("before");
        assertThat(table.set("kept", "after").await()).isGreaterThan(version);

        // Together, these two have the majorities of the former cluster.
        west.forEach(node -> cluster.begin(node, cluster.nodes(), "aitta.node.zone=west"));
        for (ClusterNode node : west) {
            Await.until(node + " has exited", LIMIT, () -> !node.isAlive());
            assertThat(node.awaitExit()).isEqualTo(3);
            assertThat(node.log()).contains("which was replaced by cluster");
        }
        assertThat(table.get("kept").await().orElseThrow().utf8()).isEqualTo("after");
    }

    private static void assertPrimariesAndOrchestratorOn(List<ClusterNode> region, Cluster cluster) {
        assertThat(cluster.orchestrator()).isIn(region);
        assertThat(cluster.topology().getPartitionsList())
                .allMatch(partition -> partition.getReplicasList().stream()
                        .anyMatch(replica -> replica.getRole() == Role.ROLE_PRIMARY
                                && region.contains(cluster.node(replica.getNode()))));
    }

    private static String body(ClusterNode node, String path) {
        return node.get(path).map(HttpResponse::body).orElse("");
    }

    /** Returns the output of the command. */
    private static String succeed(Shell shell, String line) {
        var result = shell.runLine("--timeout 30s " + line);
        assertThat(result.status()).as(line + ": " + result.err()).isZero();
        return result.out();
    }
}
