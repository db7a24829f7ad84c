package io.aitta.redis.pubsub;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.typesafe.config.ConfigFactory;
import io.aitta.Await;
import io.aitta.api.ApiException;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.partition.transport.FakeTransport;
import io.aitta.platform.health.ClusterHealth.NodeState;
import io.aitta.platform.health.FakeHealth;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.Broadcast;
import io.aitta.proto.record.v1.DataMessage;
import io.aitta.proto.record.v1.Effects;
import io.aitta.proto.record.v1.Publication;
import io.aitta.proto.record.v1.Published;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.raft.Command;
import io.aitta.raft.Entry;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Term;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** A subscriber's node gets every message or learns of the gap, whatever becomes of the publisher's node. */
class MissedMessagesTest {
    private static final String PUBLISHER = "n1";
    private static final String WITNESS = "n2";
    private static final String SUBSCRIBER = "n3";
    private static final List<String> ALL = List.of(PUBLISHER, WITNESS, SUBSCRIBER);
    private static final PartitionId PARTITION = new PartitionId("orders", 1, 0);
    private static final Duration AT_MOST = Duration.ofSeconds(30);

    private final Map<String, Node> nodes = new ConcurrentHashMap<>();
    private final Set<Set<String>> brokenLinks = ConcurrentHashMap.newKeySet();

    private final class Node implements Broadcaster.Listener {
        final ActorTestKit kit = ActorTestKit.create(ConfigFactory.parseString("pekko.actor.provider = local"));
        final FakeHealth health = new FakeHealth();
        final List<String> heard = new CopyOnWriteArrayList<>();
        final String name;
        final FakeTransport network;
        final PubSub pubSub;

        Node(String name, long process) {
            this.name = name;
            network = new FakeTransport(new NodeId(name), process);
            network.network = this::transmit;
            pubSub = PubSub.start(
                    kit.system(), network, health, "pekko.actor.default-dispatcher", new NodeClock(), id -> false);
            pubSub.broadcaster().listen(this);
            nodes.put(name, this);
        }

        private void transmit(NodeId to, DataMessage message) {
            var other = nodes.get(to.value());
            if (other == null || brokenLinks.contains(Set.of(name, to.value()))) {
                network.loseConnectionTo(to);
            } else {
                other.network.receive(network.self(), message);
            }
        }

        Node join() {
            ALL.forEach(member -> health.with(member, NodeState.UP));
            health.notifyListeners();
            return this;
        }

        void kill() {
            nodes.remove(name);
            kit.shutdownTestKit();
            nodes.values().forEach(other -> other.network.loseConnectionTo(network.self()));
        }

        Node restart() {
            kill();
            return new Node(name, network.process() + 1).join();
        }

        CompletableFuture<Integer> publish() {
            return pubSub.broadcaster()
                    .send(Broadcast.newBuilder()
                            .setPublication(Publication.getDefaultInstance())
                            .build());
        }

        /** Returns when the reachable nodes have handled a batch of this node. */
        void exchange() {
            assertThat(pubSub.broadcaster().send(Broadcast.getDefaultInstance()))
                    .succeedsWithin(AT_MOST);
        }

        void commit(long sequence, long timestampMillis) {
            var effects = Effects.newBuilder()
                    .setTimestampMillis(timestampMillis)
                    .setPublished(
                            Published.newBuilder().setSequence(sequence).addMessages(Publication.getDefaultInstance()));
            var data = new Command.Data(EffectsCodec.encode(effects));
            pubSub.committed().applied(PARTITION, new Entry(new LogIndex(sequence), new Term(1), data), true);
        }

        @Override
        public int receive(Broadcast message) {
            if (message.hasPublication()) {
                heard.add("message");
            }
            return 0;
        }

        @Override
        public void publicationsLost() {
            heard.add("gap");
        }
    }

    private final Node publisher = new Node(PUBLISHER, 1);
    private final Node witness = new Node(WITNESS, 1);
    private final Node subscriber = new Node(SUBSCRIBER, 1);

    @BeforeEach
    void join() {
        nodes.values().forEach(Node::join);
        nodes.values().forEach(Node::exchange);
    }

    @AfterEach
    void stop() {
        nodes.values().forEach(node -> node.kit.shutdownTestKit());
    }

    @Test
    void anotherNodeReportsTheGapOnceIfThePublisherIsGone() {
        cut(SUBSCRIBER, PUBLISHER);
        cut(SUBSCRIBER, WITNESS);
        assertThat(publisher.publish()).succeedsWithin(AT_MOST);
        publisher.kill();

        brokenLinks.clear();

        Await.until("the gap is reported", () -> !subscriber.heard.isEmpty());
        assertThat(new Node(PUBLISHER, 2).join().publish()).succeedsWithin(AT_MOST);
        assertThat(subscriber.heard).containsExactly("gap", "message");
        assertThat(witness.heard).containsExactly("message", "message");
    }

    @Test
    void aGapIsAssumedIfAllNodesThatKnewOfItHaveRestarted() {
        cut(SUBSCRIBER, PUBLISHER);
        cut(SUBSCRIBER, WITNESS);
        assertThat(publisher.publish()).succeedsWithin(AT_MOST);
        witness.kill();
        var restarted = publisher.restart();

        brokenLinks.clear();
        restarted.exchange();

        Await.until("the gap is reported", () -> subscriber.heard.equals(List.of("gap")));
    }

    @Test
    void aRestartWithoutALossDisconnectsNobody() {
        assertThat(publisher.publish()).succeedsWithin(AT_MOST);
        assertThat(publisher.restart().publish()).succeedsWithin(AT_MOST);
        assertThat(witness.restart().publish()).succeedsWithin(AT_MOST);

        assertThat(subscriber.heard).containsExactly("message", "message", "message");
    }

    @Test
    void aPublicationOfWhichNoOtherNodeKnowsFails() {
        cut(PUBLISHER, WITNESS);
        cut(PUBLISHER, SUBSCRIBER);

        assertThat(publisher
                        .publish()
                        .handle((count, failure) -> ApiException.of(failure).reason()))
                .succeedsWithin(AT_MOST)
                .isEqualTo(ErrorReason.OUTCOME_UNKNOWN);
        Await.until("nothing is held", () -> publisher.pubSub.usedBytes() == 0);
    }

    @Test
    void aNodeThatHasNotJoinedRejectsMessagesAndKeepsThoseOfItsLog() {
        publisher.kill();
        var starting = new Node(PUBLISHER, 2);

        assertThatThrownBy(starting.pubSub.broadcaster()::requireJoined).hasMessageContaining("is starting");
        starting.commit(1, System.currentTimeMillis() + 1_000);
        starting.exchange();
        starting.join();

        Await.until("the message arrives", () -> subscriber.heard.equals(List.of("message")));
    }

    @Test
    void aCommittedMessageThatACrashHasKeptFromBeingSentIsAGap() {
        long written = System.currentTimeMillis() + 5;
        publisher.commit(1, written);
        Await.until("the message arrives", () -> !subscriber.heard.isEmpty());
        Await.until("the clock has advanced", () -> System.currentTimeMillis() > written + 5);
        var restarted = publisher.restart();

        restarted.commit(1, written);
        restarted.exchange();
        assertThat(subscriber.heard).containsExactly("message");

        restarted.commit(2, written);
        Await.until("the gap is reported", () -> subscriber.heard.equals(List.of("message", "gap")));
    }

    private void cut(String one, String other) {
        brokenLinks.add(Set.of(one, other));
        nodes.get(one).network.loseConnectionTo(new NodeId(other));
        nodes.get(other).network.loseConnectionTo(new NodeId(one));
    }
}
