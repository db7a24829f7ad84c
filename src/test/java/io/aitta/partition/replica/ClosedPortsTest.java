package io.aitta.partition.replica;

import static io.aitta.partition.replica.ShellNetwork.Port.CLUSTER;
import static io.aitta.partition.replica.ShellNetwork.Port.REPLICATION;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.NANOSECONDS;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.NodeId;
import io.aitta.kv.Operations;
import io.aitta.partition.replica.ShellNetwork.Port;
import io.aitta.partition.replica.host.PrimaryTransfer;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.sim.MemoryDirectory;
import io.aitta.topology.Primary;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * A firewall closes ports between the nodes of a {@link ShellWorld}, so that Pekko's failure detector and the heartbeats
 * on the replication port disagree. At first, n1 is the primary.
 */
@Tag("slow")
@Tag("simulation")
class ClosedPortsTest {
    private static final NodeId N1 = new NodeId("n1");
    private static final NodeId N2 = new NodeId("n2");
    private static final NodeId N3 = new NodeId("n3");
    private static final byte[] SET = Operations.set(ByteString.copyFromUtf8("k"), ByteString.EMPTY, null);

    private static final long STEP_MILLIS = 250;

    /** Longer than the 5 s after which a node blames itself for a closed replication port. */
    private static final long PHASE_MILLIS = 8_000;

    /** Enough for an election, with the short timeouts of the simulation. */
    private static final long MAX_GAP_MILLIS = 2_000;

    enum Direction {
        INBOUND,
        OUTBOUND,
        BOTH
    }

    @TempDir(factory = MemoryDirectory.class)
    Path directory;

    private ShellWorld world;

    @BeforeEach
    void start() {
        world = new ShellWorld(1, ShellBug.NONE, directory, event -> {});
        world.checkpointInterval = Duration.ofMinutes(1);
        world.startQuietly();
        pass(2_000);
        assertThat(world.primary().orElseThrow().id).isEqualTo(N1);
    }

    @AfterEach
    void stop() {
        world.close();
    }

    @ParameterizedTest
    @CsvSource({
        "CLUSTER, INBOUND",
        "CLUSTER, OUTBOUND",
        "CLUSTER, BOTH",
        "REPLICATION, INBOUND",
        "REPLICATION, OUTBOUND",
        "REPLICATION, BOTH"
    })
    void thePrimaryLeavesANodeWithAClosedPortOnceAndWritesContinue(Port port, Direction direction) {
        close(port, direction, N1);
        assertThat(primariesWhileWritingThrough(N2, N3)).hasSize(2).startsWith(N1);
        assertThat(processOf(N1).health.faultOf(N1).orElseThrow().message())
                .containsIgnoringCase("firewall for the " + port + " port");

        world.network.openPorts();
        assertThat(primariesWhileWritingThrough(N1, N2, N3)).hasSize(1);
        world.ids().forEach(node -> assertThat(world.ids()).allMatch(processOf(node).health::isHealthy));
    }

    @Test
    void everyNodeAcceptsWritesWhileAllClusterPortsAreClosed() {
        world.ids().forEach(node -> close(CLUSTER, Direction.INBOUND, node));
        assertThat(primariesWhileWritingThrough(N1, N2, N3)).containsExactly(N1);
    }

    @Test
    void twoVotersThatShareOnlyTheReplicationPortElectAPrimaryAndAcceptWrites() {
        close(REPLICATION, Direction.BOTH, N1);
        close(CLUSTER, Direction.BOTH, N2);
        assertThat(primariesWhileWritingThrough(N2, N3)).last().isNotEqualTo(N1);
    }

    private void close(Port port, Direction direction, NodeId victim) {
        world.ids().stream().filter(other -> !other.equals(victim)).forEach(other -> {
            if (direction != Direction.OUTBOUND) {
                world.network.closePort(port, other, victim);
            }
            if (direction != Direction.INBOUND) {
                world.network.closePort(port, victim, other);
            }
        });
    }

    /** Checks the gaps between acknowledged writes through each of the nodes. Returns the successive primaries. */
    private List<NodeId> primariesWhileWritingThrough(NodeId... nodes) {
        var primaries = new ArrayList<NodeId>();
        var acknowledgedMillis = new HashMap<NodeId, Long>();
        List.of(nodes).forEach(node -> acknowledgedMillis.put(node, millis()));
        for (long end = millis() + PHASE_MILLIS; millis() < end; pass(STEP_MILLIS)) {
            world.orchestrator
                    .partitions()
                    .get(0)
                    .primary()
                    .map(Primary::node)
                    .filter(id -> primaries.isEmpty()
                            || !primaries.get(primaries.size() - 1).equals(id))
                    .ifPresent(primaries::add);
            world.nodes().forEach(this::transferIfUnhealthy);
            for (var node : nodes) {
                assertThat(millis() - acknowledgedMillis.get(node))
                        .as("milliseconds without a write through %s", node)
                        .isLessThan(MAX_GAP_MILLIS);
                write(node, acknowledgedMillis);
            }
        }
        return primaries;
    }

    /** Takes the place of {@code FaultHandler}, which is not part of the data plane. */
    private void transferIfUnhealthy(ShellNode node) {
        var process = processOf(node.id);
        if (process.health.faultOf(node.id).isPresent()) {
            var transfer = new PrimaryTransfer(node.id, process.replicas, process.health, node::topology);
            process.virtual.execute(transfer::toHealthyNodes);
        }
    }

    private void write(NodeId node, Map<NodeId, Long> acknowledgedMillis) {
        var process = processOf(node);
        long deadline = process.deadline(MILLISECONDS.toNanos(MAX_GAP_MILLIS));
        process.router
                .write(world.orchestrator.anyPartition(), SET, Acknowledgement.QUORUM, deadline)
                .thenAccept(reply -> {
                    if (reply instanceof WriteReply.Done) {
                        acknowledgedMillis.put(node, millis());
                    }
                });
    }

    private ShellProcess processOf(NodeId node) {
        return world.node(node).process().orElseThrow();
    }

    private long millis() {
        return NANOSECONDS.toMillis(world.time.nanos());
    }

    private void pass(long millis) {
        world.until(world.time.nanos() + MILLISECONDS.toNanos(millis));
    }
}
