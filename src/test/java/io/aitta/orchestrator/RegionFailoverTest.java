package io.aitta.orchestrator;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.orchestrator.RegionFailover.Outcome;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.partition.replica.Participation;
import io.aitta.partition.replica.RunningReplicas;
import io.aitta.partition.transport.NodeRpcClient;
import io.aitta.platform.health.FakeHealth;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.FailOverRequest;
import io.aitta.raft.Membership;
import io.aitta.raft.Term;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.ReplicaEnd;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand.BootstrapCluster;
import io.aitta.topology.rules.Topologies;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Node e1, the only voter of {@code _meta}, is lost. Node w1 gets the request. */
@Timeout(60)
class RegionFailoverTest {
    private static final NodeId E1 = new NodeId("e1");
    private static final NodeId W1 = new NodeId("w1");
    private static final NodeId W2 = new NodeId("w2");

    @TempDir
    Path directory;

    private final ActorTestKit kit = ActorTestKit.create();
    private final Topology topology = Topologies.after(
            Topology.EMPTY,
            new BootstrapCluster(
                    "former",
                    List.of(node(E1, "east"), node(W1, "west"), node(W2, "west")),
                    List.of(E1),
                    1,
                    CreateTableRequest.newBuilder().setName("default").build(),
                    3));

    @AfterEach
    void stop() {
        kit.shutdownTestKit();
    }

    @Test
    void aRunningNodeThatDoesNotRespondIsNotLeftOut() {
        startAgent("i", known -> Map.of());

        assertThat(dryRun(Set.of()))
                .isInstanceOfSatisfying(
                        Outcome.Done.class,
                        done -> assertThat(done.response().getLostNodesList()).containsExactly("e1", "w2"));
        assertThat(dryRun(Set.of(W2)))
                .isInstanceOfSatisfying(
                        Outcome.Rejected.class,
                        rejected -> assertThat(rejected.rejection().message())
                                .startsWith("node w2 is running, but has not reported its replicas"));
    }

    @Test
    void aNodeThatHasNotJoinedReportsTheReplicasOnItsDisk() {
        var end = new ReplicaEnd(SlotRange.ALL, new Term(1), 7, 0, Membership.NONE, null);
        startAgent("i", known -> Map.of(known.partitionsOf("default").get(0).id(), end));

        assertThat(dryRun(Set.of()))
                .isInstanceOfSatisfying(
                        Outcome.Done.class,
                        done -> assertThat(done.response().getPartitions(0))
                                .matches(kept -> kept.getNode().equals("w1") && kept.getLogIndex() == 7));
    }

    @Test
    void aNodeWithAnotherDataDirectoryIsNoSurvivor() {
        startAgent("wiped", known -> Map.of());

        assertThat(dryRun(Set.of()))
                .isInstanceOfSatisfying(
                        Outcome.Rejected.class,
                        rejected -> assertThat(rejected.rejection().message())
                                .startsWith("no node of region 'west' can be reached"));
    }

    /** Starts the agent of w1, on which no replica runs. */
    private void startAgent(String incarnation, Function<Topology, Map<PartitionId, ReplicaEnd>> onDisk) {
        var none = new LocalReplicas();
        var replicas = new RunningReplicas(none, new Participation(none), null);
        var file = new ClusterFile(directory);
        kit.spawn(
                new FailoverAgent(W1, incarnation, () -> topology, file, replicas, onDisk, () -> {}).behavior(),
                FailoverAgent.NAME);
    }

    private Outcome dryRun(Set<NodeId> linked) {
        var calls = new NodeRpcClient(W1, FakeHealth.where(W1::equals), kit.system());
        // A forgotten address is not called, which spares the test the timeout.
        var environment = new FailoverCalls(calls, linked::contains, () -> true, Set.of("w2:7401"));
        return new RegionFailover(() -> topology, environment)
                .run(FailOverRequest.newBuilder()
                        .setRegion("west")
                        .setDryRun(true)
                        .build())
                .toCompletableFuture()
                .join();
    }

    private static NodeInfo node(NodeId id, String zone) {
        return NodeInfo.unregistered(id, "i", id.value(), 7400, 7401, 7402, zone, 1);
    }
}
