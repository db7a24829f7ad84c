package io.aitta.partition.agent;

import static io.aitta.partition.replica.Statuses.N1;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.PartitionId;
import io.aitta.health.FakeHealth;
import io.aitta.partition.agent.NodeAgents.NodeReport;
import io.aitta.partition.agent.NodeAgents.ReplicaReport;
import io.aitta.partition.transport.NodeRpcClient;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Test;

class ClusterNodeAgentsTest {
    private static final ActorTestKit KIT = ActorTestKit.create();

    @AfterAll
    static void end() {
        KIT.shutdownTestKit();
    }

    @Test
    void replicasFromSeveralResponsesAreJoinedInOrder() {
        KIT.spawn(
                Behaviors.<NodeAgent.Describe>receiveMessage(ask -> {
                    int next = ask.after() == null ? 0 : ask.after().partition() + 1;
                    ask.replyTo().tell(new NodeAgent.Described(reportOn(next), next < 2));
                    return Behaviors.same();
                }),
                NodeAgent.NAME);
        var agents = new ClusterNodeAgents(N1, new NodeRpcClient(N1, new FakeHealth(), KIT.system()));
        var report = agents.describe(N1, List.of(), Duration.ofSeconds(20))
                .toCompletableFuture()
                .join()
                .orElseThrow();
        assertThat(report.replicas())
                .extracting(replica -> replica.partition().partition())
                .containsExactly(0, 1, 2);
        assertThat(report.uptimeMillis()).as("from the last response").isEqualTo(2);
    }

    private static NodeReport reportOn(int partition) {
        var replica = new ReplicaReport(
                new PartitionId("t", 1, partition),
                true,
                NodeAgents.Role.SECONDARY,
                Optional.empty(),
                0,
                0,
                0,
                0,
                0,
                0,
                false,
                false);
        return new NodeReport(N1, List.of(replica), false, 0, 0, 0, 0, partition, List.of());
    }
}
