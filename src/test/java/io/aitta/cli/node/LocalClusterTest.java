package io.aitta.cli.node;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.cli.Shell;
import io.aitta.cli.command.CommandFailed;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(60)
class LocalClusterTest {
    private static final Duration LIMIT = Duration.ofSeconds(30);

    @TempDir
    Path dir;

    private final AtomicInteger ended = new AtomicInteger();

    @Test
    void nodesAreReadyWhenTheySayThatTheyServeAndNoneIsLeftAtTheEnd() throws Exception {
        List<NodePlan> plans = plans(2);
        try (var cluster = new LocalCluster(plans, killed -> ended.incrementAndGet())) {
            cluster.start(node -> fakeNode("serves"));
            cluster.awaitReady(LIMIT);
            assertThat(alive(plans)).hasSize(2);
            assertThat(cluster.endpoints())
                    .containsExactly(plans.get(0).endpoint(), plans.get(1).endpoint());
        }
        assertThat(alive(plans)).isEmpty();
        assertThat(ended).hasValue(1);
        String seeds = "127.0.0.1:" + plans.get(0).clusterPort() + ",127.0.0.1:"
                + plans.get(1).clusterPort();
        assertThat(Files.readString(dir.resolve("n2/log/node.log")))
                .contains("serve, --node-id, n2, --data-dir, " + dir.resolve("n2"))
                .contains("--grpc-port, " + (plans.get(0).grpcPort() + 10))
                .contains("--seeds, " + seeds);
    }

    /** The first node writes the archive of classes when it ends, which must not be used if it was killed meanwhile. */
    @Test
    void theNodesThatWereKilledAreNamedAtTheEnd() throws Exception {
        List<NodePlan> plans = plans(2);
        var killed = new ArrayList<NodePlan>();
        try (var cluster = new LocalCluster(plans, killed::addAll)) {
            cluster.start(node -> fakeNode("serves"));
            cluster.awaitReady(LIMIT);
            var first = alive(plans).get(0);
            first.destroyForcibly();
            first.onExit().get();
        }
        assertThat(killed).containsExactly(plans.get(0));
    }

    @Test
    void whenANodeStopsItsLogIsShownAndTheOthersAreStopped() throws Exception {
        List<NodePlan> plans = plans(2);
        assertThatThrownBy(() -> {
                    try (var cluster = new LocalCluster(plans, killed -> ended.incrementAndGet())) {
                        cluster.start(node -> fakeNode("fails"));
                        cluster.awaitReady(LIMIT);
                    }
                })
                .isInstanceOf(CommandFailed.class)
                .hasMessageContaining("node n2 stopped with exit code 3")
                .hasMessageEndingWith("  cannot go on: the disk is full");
        assertThat(alive(plans)).isEmpty();
    }

    @Test
    void aNodeThatDoesNotGetReadyInTimeIsNamed() {
        List<NodePlan> plans = plans(1);
        try (var cluster = new LocalCluster(plans, killed -> ended.incrementAndGet())) {
            cluster.start(node -> fakeNode("starts"));
            assertThatThrownBy(() -> cluster.awaitReady(Duration.ofSeconds(2)))
                    .hasMessageStartingWith("node n1 is not ready after 2 s; its log (");
        }
    }

    @Test
    void aPortInUseIsNamedBeforeAnythingIsStarted() throws Exception {
        // Below the range of ephemeral ports, so that the neighbouring ports are free.
        int base = ThreadLocalRandom.current().nextInt(10_000, 30_000);
        try (var taken = new ServerSocket(base + 11, 1, InetAddress.getByName("127.0.0.1"))) {
            var result = new Shell("").run("quickstart", "--base-port", Integer.toString(base), "--nodes", "2");
            assertThat(result.status()).isEqualTo(3);
            assertThat(result.err())
                    .contains("port " + taken.getLocalPort() + " (the cluster port of n2) cannot be used")
                    .contains("--base-port");
        }
    }

    @Test
    void aDirectoryIsRemovedWithAllInIt() throws Exception {
        Path data = Files.createDirectories(dir.resolve("data/n1/log"));
        Files.writeString(data.resolve("node.log"), "x");
        LocalCluster.remove(dir.resolve("data"));
        assertThat(dir.resolve("data")).doesNotExist();
    }

    private static List<String> fakeNode(String mode) {
        String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
        return List.of(
                java,
                "-Xmx64m",
                "-XX:TieredStopAtLevel=1",
                "-cp",
                System.getProperty("java.class.path"),
                FakeNode.class.getName(),
                mode);
    }

    /** Returns plans for nodes on free ports. */
    private List<NodePlan> plans(int nodes) {
        for (int tries = 0; tries < 100; tries++) {
            var plans = NodePlan.of(nodes, ThreadLocalRandom.current().nextInt(20_000, 30_000), dir);
            try {
                LocalCluster.checkPorts(plans);
                return plans;
            } catch (CommandFailed e) {
                assertThat(tries).as(e.getMessage()).isLessThan(99);
            }
        }
        throw new AssertionError("unreachable");
    }

    /** Returns the node processes that are still running. Each process writes its process ID to its log. */
    private static List<ProcessHandle> alive(List<NodePlan> plans) throws IOException {
        var alive = new ArrayList<ProcessHandle>();
        for (NodePlan plan : plans) {
            // A process that was stopped before it had started has not written its ID.
            Files.readAllLines(plan.log()).stream()
                    .filter(line -> line.startsWith("pid "))
                    .findFirst()
                    .flatMap(line -> ProcessHandle.of(Long.parseLong(line.substring("pid ".length()))))
                    .filter(ProcessHandle::isAlive)
                    .ifPresent(alive::add);
        }
        return alive;
    }
}
