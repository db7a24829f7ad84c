package io.aitta.orchestrator;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.NodeId;
import io.aitta.health.FakeHealth;
import io.aitta.orchestrator.FailoverAgent.GetHoldings;
import io.aitta.orchestrator.FailoverAgent.Holdings;
import io.aitta.orchestrator.RegionFailover.Outcome;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.partition.replica.RunningReplicas;
import io.aitta.partition.transport.NodeRpcClient;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.FailOverRequest;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand.BootstrapCluster;
import io.aitta.topology.rules.Topologies;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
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
    void aRunningNodeThatCannotJoinIsNotLeftOut() {
        kit.spawn(
                Behaviors.<GetHoldings>receiveMessage(get -> {
                    get.replyTo().tell(new Holdings(false, List.of(), ByteString.EMPTY, ""));
                    return Behaviors.same();
                }),
                FailoverAgent.NAME);

        assertThat(dryRun(Set.of())).isInstanceOfSatisfying(Outcome.Done.class, done -> assertThat(
                        done.response().getLostNodesList())
                .containsExactly("e1", "w2"));
        assertThat(dryRun(Set.of(W2))).isInstanceOfSatisfying(Outcome.Rejected.class, rejected -> assertThat(
                        rejected.rejection().message())
                .startsWith("node w2 is running, but has not reported its replicas"));
    }

    @Test
    void aNodeThatHasNotJoinedDoesNotReportItsReplicasAsMissing(@TempDir Path directory) {
        var replicas = new RunningReplicas(new LocalReplicas(), null);
        var agent =
                new FailoverAgent(W1, "i", () -> topology, new ClusterFile(directory), replicas, () -> false, () -> {});
        var responses = kit.createTestProbe(Holdings.class);

        kit.spawn(agent.behavior()).tell(new GetHoldings(0, 0, responses.ref()));
        assertThat(responses.receiveMessage(Duration.ofSeconds(20)).isStarting())
                .isTrue();
    }

    private Outcome dryRun(Set<NodeId> linked) {
        var calls = new NodeRpcClient(W1, FakeHealth.where(W1::equals), kit.system());
        return new RegionFailover(() -> topology, calls, linked::contains, Set.of())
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
