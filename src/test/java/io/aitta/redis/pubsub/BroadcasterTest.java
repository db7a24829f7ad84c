package io.aitta.redis.pubsub;

import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.ConfigFactory;
import io.aitta.Await;
import io.aitta.common.NodeId;
import io.aitta.partition.transport.FakeTransport;
import io.aitta.platform.health.ClusterHealth.NodeState;
import io.aitta.platform.health.FakeHealth;
import io.aitta.proto.record.v1.Broadcast;
import io.aitta.proto.record.v1.BroadcastAck;
import io.aitta.proto.record.v1.BroadcastBatch;
import io.aitta.proto.record.v1.DataMessage;
import io.aitta.proto.record.v1.Publication;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** The test plays a second node. */
@Tag("slow")
class BroadcasterTest {
    private static final NodeId OTHER = new NodeId("n2");
    /** Shorter than the timeout for acknowledgements. */
    private static final Duration SOON = Duration.ofSeconds(4);

    private static final Broadcast MESSAGE = Broadcast.newBuilder()
            .setPublication(Publication.getDefaultInstance())
            .build();

    private final ActorTestKit kit = ActorTestKit.create(ConfigFactory.parseString("pekko.actor.provider = local"));
    private final FakeHealth health = new FakeHealth().with("n1", NodeState.UP).with("n2", NodeState.UP);
    private final FakeTransport network = new FakeTransport(new NodeId("n1"), 7);
    private final Broadcaster broadcaster =
            new Broadcaster(kit.system(), network, health, "pekko.actor.default-dispatcher");
    private final BlockingQueue<DataMessage> sent = new LinkedBlockingQueue<>();
    private final List<String> heard = new CopyOnWriteArrayList<>();

    @BeforeEach
    void listen() {
        network.network = (to, message) -> sent.add(message);
        broadcaster.listen(new Broadcaster.Listener() {
            @Override
            public int receive(Broadcast message) {
                heard.add("message");
                return 1;
            }

            @Override
            public void publicationsLost() {
                heard.add("gap");
            }
        });
        broadcaster.start();
    }

    @AfterEach
    void stop() {
        kit.shutdownTestKit();
    }

    @Test
    void aSenderWaitsForTheConnectedNodes() throws InterruptedException {
        var total = broadcaster.send(MESSAGE);
        var batch = nextBatch();
        var ack = BroadcastAck.newBuilder()
                .setProcess(batch.getProcess())
                .setSequence(batch.getSequence())
                .addCounts(2);
        network.receive(OTHER, DataMessage.newBuilder().setBroadcastAck(ack).build());
        assertThat(total).succeedsWithin(SOON).isEqualTo(3);

        health.with("n2", NodeState.UNREACHABLE);
        assertThat(broadcaster.send(MESSAGE)).succeedsWithin(SOON).isEqualTo(1);
        assertThat(heard).containsExactly("message", "message");
    }

    @Test
    void aLostConnectionEndsTheWaitAndAnEmptyBatchRevealsTheGap() throws InterruptedException {
        var total = broadcaster.send(MESSAGE);
        assertThat(nextBatch().getPublished()).isZero();

        network.loseConnectionTo(OTHER);

        assertThat(total).succeedsWithin(SOON).isEqualTo(1);
        var next = nextBatch();
        assertThat(next.getPublished()).isEqualTo(1);
        assertThat(next.getMessagesList()).isEmpty();
    }

    @Test
    void aReconnectedNodeLearnsOfTheGapWithoutAFurtherPublication() throws InterruptedException {
        health.with("n2", NodeState.UNREACHABLE);
        broadcaster.send(MESSAGE).join();
        assertThat(nextBatch().getPublished()).isZero();

        health.with("n2", NodeState.UP).notifyListeners();

        assertThat(nextBatch().getPublished()).isEqualTo(1);
    }

    @Test
    void aGapBeforeTheFirstBatchOfASenderCountsOnlyIfThisNodeWasAMember() throws InterruptedException {
        health.without(FakeHealth.addressOf("n2"));
        broadcaster.send(MESSAGE).join();
        health.with("n2", NodeState.UP);
        broadcaster.send(MESSAGE);

        var first = nextBatch();

        assertThat(first.getSequence()).isEqualTo(2);
        assertThat(first.getPublished()).isZero();
    }

    @Test
    void aGapIsReportedBeforeTheNextMessageAndALateBatchIsDropped() {
        receive(1, 1, 0);
        receive(1, 3, 2);
        receive(1, 2, 1);
        // The sender has restarted, and its first batch was lost.
        receive(2, 2, 1);

        Await.until("all is delivered", () -> sent.size() == 3);
        assertThat(heard).containsExactly("message", "gap", "message", "gap", "message");
    }

    private void receive(long process, long sequence, long published) {
        var batch = BroadcastBatch.newBuilder()
                .setProcess(process)
                .setSequence(sequence)
                .setPublished(published)
                .addMessages(MESSAGE);
        network.receive(OTHER, DataMessage.newBuilder().setBroadcast(batch).build());
    }

    private BroadcastBatch nextBatch() throws InterruptedException {
        return sent.poll(20, TimeUnit.SECONDS).getBroadcast();
    }
}
