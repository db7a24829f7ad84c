package io.aitta.orchestrator;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.orchestrator.OrchestratorMessage.Change;
import io.aitta.orchestrator.OrchestratorReply.Done;
import io.aitta.proto.v1.TableOptions;
import io.aitta.raft.Term;
import io.aitta.topology.Epoch;
import io.aitta.topology.Primary;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.rules.AdminRequests;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.testkit.typed.javadsl.TestProbe;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Test;

class OrchestratorClientTest {
    private static final ActorTestKit KIT = ActorTestKit.create();
    private static final TableInfo TABLE = new TableInfo("t", new Epoch(2), 3, 1);

    private final TopologyView view = new TopologyView(Topology.EMPTY, "");
    private final TestProbe<OrchestratorMessage> orchestrator = KIT.createTestProbe();
    private final OrchestratorClient client =
            new OrchestratorClient(KIT.system(), orchestrator.getRef(), null, view, null);

    @AfterAll
    static void stop() {
        KIT.shutdownTestKit();
    }

    @Test
    void createTableCompletesWhenAllPartitionsHaveAPrimary() throws Exception {
        var created = create(Duration.ofSeconds(20));
        view.offer(topology(2, 0));
        view.offer(topology(3, 2));
        orchestrator.expectNoMessage(Duration.ofMillis(300));
        assertThat(created).isNotDone();
        view.offer(topology(4, 3));
        assertThat(created.get(30, TimeUnit.SECONDS)).isEqualTo(new Done(2, 0));
    }

    @Test
    void createTableCompletesByItsDeadline() throws Exception {
        var created = create(Duration.ofMillis(300));
        view.offer(topology(2, 0));
        assertThat(created.get(30, TimeUnit.SECONDS)).isEqualTo(new Done(2, 3));
        assertThat(create(Duration.ofMillis(300)).get(30, TimeUnit.SECONDS)).isEqualTo(new Done(2, 3));
    }

    @Test
    void theStatusWaitsForAPlanOfThisNodesEpoch() throws Exception {
        view.offer(topology(5, 3));
        var current = new OrchestratorReply.Status(5, OptionalInt.of(2), List.of(), "");
        var outdated = new OrchestratorReply.Status(4, OptionalInt.of(0), List.of(), "");
        var ahead = new OrchestratorReply.Status(6, OptionalInt.of(0), List.of(), "");
        var replies = new ArrayDeque<>(List.of(outdated, ahead, current));
        var planner = KIT.spawn(Behaviors.<OrchestratorMessage>receiveMessage(message -> {
            ((OrchestratorMessage.AskStatus) message).replyTo().tell(replies.remove());
            return Behaviors.same();
        }));

        var status = new OrchestratorClient(KIT.system(), planner, null, view, null).status(Duration.ofSeconds(30));

        assertThat(status.toCompletableFuture().get(40, TimeUnit.SECONDS)).isEqualTo(current);
    }

    /** Submits the command to create the table. The orchestrator replies at once that it is in epoch 2. */
    private CompletableFuture<OrchestratorReply> create(Duration limit) {
        var command =
                AdminRequests.createTable("t", OptionalInt.of(3), OptionalInt.of(1), TableOptions.getDefaultInstance());
        var created =
                client.submit(command, System.nanoTime() + limit.toNanos()).toCompletableFuture();
        orchestrator.expectMessageClass(Change.class).request().replyTo().tell(new Done(2, 0));
        return created;
    }

    /** @param led the number of partitions that have a primary */
    private static Topology topology(long epoch, int led) {
        var node = new NodeId("n1");
        var partitions = IntStream.range(0, TABLE.partitions())
                .mapToObj(number -> TABLE.newPartition(number, List.of(node)))
                .map(bootstrapped -> bootstrapped.id().partition() < led
                        ? bootstrapped.withPrimary(new Primary(new Term(1), node))
                        : bootstrapped)
                .toList();
        return new Topology(new Epoch(epoch), "c", List.of(OrchestratorTest.node("n1")), Map.of(TABLE, partitions));
    }
}
