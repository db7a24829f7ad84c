package io.aitta.node;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Await;
import io.aitta.client.AittaClient;
import io.aitta.platform.config.Directories;
import io.aitta.proto.v1.CheckClusterRequest;
import io.aitta.proto.v1.CheckFinding;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.Role;
import io.aitta.tools.cli.QuickstartPorts;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** A cluster grows from one node, as {@code aitta join} advises. That node has no seeds, and loses its disk. */
@Tag("slow")
@Timeout(300)
class SecondClusterTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(90);

    private final int basePort = QuickstartPorts.free(3);
    private final List<AittaNode> running = new ArrayList<>();

    @TempDir
    Path dir;

    @AfterEach
    void stopNodes() {
        running.forEach(AittaNode::requestStop);
        running.forEach(AittaNode::close);
        running.clear();
    }

    @Test
    void theNodeStopsIfItsClusterCallsLateAndRejoinsIfItCallsInTime() {
        var first = start(1).awaitReady(TIMEOUT);
        var second = start(2).awaitReady(TIMEOUT);
        start(3).awaitReady(TIMEOUT);
        with(first, client -> client.table("default").set("lock", "held").await());
        Await.until("all partitions have three voters", TIMEOUT, () -> isReplicated(second));
        assertThat(findings(second))
                .anyMatch(finding -> finding.startsWith("node n1 was started without another node"));

        // While its peers are down, the node cannot tell a lost disk from a first start.
        stopNodes();
        Directories.delete(dir.resolve("n1"));
        var alone = start(1).awaitReady(TIMEOUT);
        start(2);
        start(3);
        Await.until(
                "the second cluster has stopped",
                TIMEOUT,
                () -> alone.readinessProblem()
                        .filter(problem -> problem.startsWith("the node has stopped"))
                        .isPresent());
        running.remove(alone);
        assertThatThrownBy(alone::close).hasMessageContaining("clients may be using two clusters");

        // The peers have restarted, so they know only the node's cluster port, from the topology.
        Directories.delete(dir.resolve("n1"));
        var rejoined = start(1).awaitReady(TIMEOUT);
        String lock = with(
                rejoined,
                client -> client.table("default")
                        .get("lock")
                        .await()
                        .map(value -> value.utf8())
                        .orElse("free"));
        assertThat(lock).isEqualTo("held");
    }

    private AittaNode start(int number) {
        int port = basePort + 10 * (number - 1);
        var builder = AittaNode.builder()
                .dataDir(dir.resolve("n" + number))
                .set("aitta.node.id", "n" + number)
                .set("aitta.node.cluster-port", port + 1)
                .set("aitta.node.replication-port", port + 4);
        var node = (number == 1 ? builder : builder.seeds("127.0.0.1:" + (basePort + 1))).start();
        running.add(node);
        return node;
    }

    private static boolean isReplicated(AittaNode node) {
        return with(node, client -> client.admin().getTopology(GetTopologyRequest.getDefaultInstance()))
                .getPartitionsList()
                .stream()
                .allMatch(partition -> partition.getReplicasList().stream()
                                .filter(replica -> replica.getRole() != Role.ROLE_LEARNER)
                                .count()
                        == 3);
    }

    private static List<String> findings(AittaNode node) {
        return with(node, client -> client.admin().checkCluster(CheckClusterRequest.getDefaultInstance()))
                .getFindingsList()
                .stream()
                .map(CheckFinding::getMessage)
                .toList();
    }

    private static <T> T with(AittaNode node, Function<AittaClient, T> action) {
        try (var client = AittaClient.builder()
                .endpoints(node.endpoint())
                .deadline(TIMEOUT)
                .build()) {
            return action.apply(client);
        }
    }
}
