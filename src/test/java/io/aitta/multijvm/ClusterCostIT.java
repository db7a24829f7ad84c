package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.proto.v1.AdminGrpc;
import io.aitta.proto.v1.CheckClusterRequest;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.NodeState;
import io.aitta.proto.v1.RemoveNodeRequest;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.extension.RegisterExtension;

/**
 * Measures on real nodes what {@code ClusterScaleTest} simulates: the traffic, threads and CPU time of an idle node, the size
 * of the topology, and the time to repair a lost node. Each table has 30 empty partitions, and there is one for every three
 * nodes. It needs Linux and {@code ss}.
 */
@EnabledIfSystemProperty(
        named = "aitta.cost.nodes",
        matches = "\\d+",
        disabledReason = "run it with: mvn verify -Pslow -Dit.test=ClusterCostIT -Daitta.cost.nodes=12")
@Tag("forked")
class ClusterCostIT {
    private static final Duration LIMIT = Duration.ofMinutes(10);
    private static final Duration MEASUREMENT = Duration.ofSeconds(10);
    /** The JIT compiler is busy for about a minute after the start. */
    private static final Duration WARM_UP = Duration.ofSeconds(Integer.getInteger("aitta.cost.warm-up", 60));

    private static final Pattern SENT = Pattern.compile("pid=(\\d+),.*bytes_sent:(\\d+)");

    @RegisterExtension
    final Stage stage = new Stage();

    private record Reading(long atNanos, long sentBytes, Duration cpu) {}

    @Test
    void measuresTheCostOfAnIdleClusterAndOfARepair() throws Exception {
        int nodes = Integer.getInteger("aitta.cost.nodes");
        // A dozen JVMs that start on a few cores pause for seconds. This does not change what they send.
        var plan = Cluster.Plan.forked(nodes);
        var options = new ArrayList<>(plan.jvm().orElseThrow());
        options.add("-Dpekko.cluster.failure-detector.acceptable-heartbeat-pause=8s");
        var cluster = stage.cluster(plan.withJvmOptions(options));
        cluster.nodes().forEach(node -> cluster.begin(node, cluster.nodes().subList(0, 3)));
        Await.until("all nodes are ready", LIMIT, () -> {
            assertThat(cluster.nodes()).as("the nodes run; see their logs").allMatch(ClusterNode::isAlive);
            return cluster.nodes().stream().allMatch(ClusterNode::isReady);
        });
        stage.say("%d nodes are ready", nodes);
        for (int table = 0; table < nodes / 3; table++) {
            admin(cluster)
                    .createTable(CreateTableRequest.newBuilder()
                            .setName("table-" + table)
                            .setPartitions(30)
                            .build());
        }
        var check = CheckClusterRequest.newBuilder().setBeforeRestart(true).build();
        Await.until(
                "the cluster is healthy",
                LIMIT,
                () -> admin(cluster).checkCluster(check).getFindingsCount() == 0);
        Await.pass(WARM_UP);
        measureIdle(cluster.nodes());
        measureRepair(cluster);
    }

    private void measureIdle(List<ClusterNode> nodes) throws IOException {
        var before = read(nodes);
        Await.pass(MEASUREMENT);
        var after = read(nodes);
        for (int i = 0; i < nodes.size(); i++) {
            var node = nodes.get(i);
            double seconds = (after.get(i).atNanos() - before.get(i).atNanos()) / 1e9;
            double bytesPerSecond = (after.get(i).sentBytes() - before.get(i).sentBytes()) / seconds;
            stage.say(
                    "%s is idle: it sends %.1f KiB/s, has %d threads and uses %.1f %% of a core; its topology has %d bytes",
                    node.id,
                    bytesPerSecond / 1024,
                    Path.of("/proc", String.valueOf(node.pid()), "task")
                            .toFile()
                            .list()
                            .length,
                    after.get(i).cpu().minus(before.get(i).cpu()).toMillis() / seconds / 10,
                    Files.size(node.dataDir().resolve("topology.bin")));
            assertThat(bytesPerSecond).isPositive();
        }
    }

    private static List<Reading> read(List<ClusterNode> nodes) throws IOException {
        long now = System.nanoTime();
        var ss = new ProcessBuilder("ss", "--tcp", "--info", "--numeric", "--processes", "--oneline").start();
        String sockets = new String(ss.getInputStream().readAllBytes());
        var readings = new ArrayList<Reading>();
        for (var node : nodes) {
            long sent = SENT.matcher(sockets)
                    .results()
                    .filter(socket -> Long.parseLong(socket.group(1)) == node.pid())
                    .mapToLong(socket -> Long.parseLong(socket.group(2)))
                    .sum();
            var process = ProcessHandle.of(node.pid()).orElseThrow();
            readings.add(
                    new Reading(now, sent, process.info().totalCpuDuration().orElseThrow()));
        }
        return readings;
    }

    /** From the moment at which the node is declared lost until it holds no replica. Three nodes need a spare one. */
    private void measureRepair(Cluster cluster) {
        String orchestrator = cluster.orchestrator().id;
        var lost = cluster.node(orchestrator.equals("n2") ? 3 : 2);
        cluster.kill(lost);
        cluster.forget(lost);
        if (cluster.nodes().size() < 3) {
            cluster.grow(1);
        }
        Await.until(
                "the node is down",
                LIMIT,
                () -> cluster.topology().getNodesList().stream()
                        .anyMatch(
                                node -> node.getId().equals(lost.id) && node.getState() == NodeState.NODE_STATE_DOWN));

        long begun = System.nanoTime();
        var removal = admin(cluster)
                .removeNode(RemoveNodeRequest.newBuilder()
                        .setNode(lost.id)
                        .setForce(true)
                        .build());
        Await.until(
                "its replicas are rebuilt",
                LIMIT,
                () -> cluster.topologyOf(cluster.node(orchestrator))
                        .filter(topology -> topology.getNodesList().stream()
                                .noneMatch(node -> node.getId().equals(lost.id)))
                        .isPresent());
        stage.say(
                "%d replicas of a lost node are rebuilt in %.1f s and %d epochs",
                removal.getReplicasToReplace(),
                (System.nanoTime() - begun) / 1e9,
                cluster.topology().getEpoch() - removal.getEpoch());
    }

    private static AdminGrpc.AdminBlockingStub admin(Cluster cluster) {
        return AdminGrpc.newBlockingStub(cluster.node(1).channel()).withDeadlineAfter(1, TimeUnit.MINUTES);
    }
}
