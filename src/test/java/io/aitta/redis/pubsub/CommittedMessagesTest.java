package io.aitta.redis.pubsub;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.typesafe.config.ConfigFactory;
import io.aitta.Await;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.partition.transport.FakeTransport;
import io.aitta.platform.health.ClusterHealth.NodeState;
import io.aitta.platform.health.FakeHealth;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.Broadcast;
import io.aitta.proto.record.v1.Effects;
import io.aitta.proto.record.v1.Publication;
import io.aitta.proto.record.v1.Published;
import io.aitta.proto.record.v1.Subscriber;
import io.aitta.proto.record.v1.SubscriberChanges;
import io.aitta.raft.Command;
import io.aitta.raft.Entry;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Term;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** The messages of scripts and transactions, and the count of their subscribers, between two nodes. */
class CommittedMessagesTest {
    private static final PartitionId PARTITION = new PartitionId("orders", 1, 0);
    /** Shorter than the time after which a client stops waiting for the delivery. */
    private static final Duration SOON = Duration.ofSeconds(4);

    private static final Subscriber TO_NEWS = Subscriber.newBuilder()
            .setName(ByteString.copyFromUtf8("news"))
            .setReadsAllTables(true)
            .build();

    private final FakeHealth health = new FakeHealth().with("n1", NodeState.UP).with("n2", NodeState.UP);
    private final Node first = new Node("n1");
    private final Node second = new Node("n2");

    private final class Node {
        final ActorTestKit kit = ActorTestKit.create(ConfigFactory.parseString("pekko.actor.provider = local"));
        final List<String> heard = new CopyOnWriteArrayList<>();
        final FakeTransport network;
        PubSub pubSub;

        Node(String name) {
            network = new FakeTransport(new NodeId(name), 1);
        }

        void start() {
            pubSub = PubSub.start(
                    kit.system(), network, health, "pekko.actor.default-dispatcher", new NodeClock(), id -> false);
            pubSub.broadcaster().listen(message -> {
                if (message.hasPublication()) {
                    heard.add(message.getPublication().getChannel().toStringUtf8());
                }
                return 0;
            });
        }

        void apply(Entry entry, boolean isPrimary) {
            pubSub.committed().applied(PARTITION, entry, isPrimary);
        }

        int count(String table, String channel) {
            return pubSub.committed().subscribersOf(table, message(channel));
        }
    }

    CommittedMessagesTest() {
        FakeTransport.connect(first.network, second.network);
        health.with("n1", NodeState.UNREACHABLE).with("n2", NodeState.UNREACHABLE);
        first.start();
        second.start();
        health.with("n1", NodeState.UP).with("n2", NodeState.UP).notifyListeners();
    }

    @AfterEach
    void stop() {
        first.kit.shutdownTestKit();
        second.kit.shutdownTestKit();
    }

    @Test
    void aNewPrimarySendsCommittedMessagesThatTheOldPrimaryDidNotSend() {
        second.apply(publishing(1, "a"), false);
        second.apply(publishing(2, "b"), false);
        var delivered = first.pubSub.committed().delivered(PARTITION, 2);
        assertThat(delivered).isNotDone();

        second.apply(new Entry(new LogIndex(3), new Term(2), Command.NOOP), true);

        assertThat(delivered).succeedsWithin(SOON);
        assertThat(first.heard).containsExactly("a", "b");
        assertThat(second.heard).containsExactly("a", "b");
    }

    @Test
    void aMessageThatBothPrimariesSendArrivesOnce() {
        for (int i = 1; i <= 100; i++) {
            first.apply(publishing(i, "m" + i), true);
            second.apply(publishing(i, "m" + i), true);
        }
        second.apply(publishing(101, "last"), true);

        assertThat(first.pubSub.committed().delivered(PARTITION, 101)).succeedsWithin(SOON);
        assertThat(first.heard).hasSize(101).doesNotHaveDuplicates().isEqualTo(second.heard);
    }

    @Test
    void entriesThatAreAppliedAgainAfterARestartAreNotSent() {
        first.apply(publishing(1, "old", System.currentTimeMillis() - 50_000), true);
        first.apply(publishing(2, "new"), true);

        assertThat(first.pubSub.committed().delivered(PARTITION, 2)).succeedsWithin(SOON);
        assertThat(second.heard).containsExactly("new");
    }

    @Test
    void onlyConnectedSubscribersThatMayReadTheTableCount() {
        second.pubSub.subscribers().change(TO_NEWS, 1);
        second.pubSub
                .subscribers()
                .change(
                        TO_NEWS.toBuilder()
                                .setReadsAllTables(false)
                                .addTables("orders")
                                .build(),
                        1);
        second.pubSub.subscribers().announced().join();
        assertThat(first.count("orders", "news")).isEqualTo(2);
        assertThat(first.count("default", "news")).isEqualTo(1);
        assertThat(first.count("orders", "weather")).isZero();

        health.with("n2", NodeState.UNREACHABLE);
        assertThat(first.count("orders", "news")).isZero();
    }

    @Test
    void aNodeThatWasAwayLearnsTheSubscriptionsThatItHasMissed() {
        health.with("n1", NodeState.UNREACHABLE).notifyListeners();
        second.network.network = (to, message) -> {};
        second.pubSub.subscribers().change(TO_NEWS, 1);
        second.pubSub.subscribers().announced().join();
        assertThat(first.count("orders", "news")).isZero();

        FakeTransport.connect(first.network, second.network);
        health.with("n1", NodeState.UP).notifyListeners();

        Await.until("the subscriber counts", () -> first.count("orders", "news") == 1);
    }

    @Test
    void everyChannelCountsAsSubscribedWhileAChannelNameDoesNotFitInMemory() {
        var counts = new SubscriberCounts(new NodeId("n1"), first.pubSub.broadcaster(), health, 0);
        counts.receive(change(1));
        assertThat(counts.count("orders", message("weather"))).isEqualTo(1);
        counts.receive(change(-1));
        assertThat(counts.count("orders", message("weather"))).isZero();
    }

    private static Broadcast change(int count) {
        var entry = SubscriberChanges.Entry.newBuilder().setSubscriber(TO_NEWS).setCount(count);
        return Broadcast.newBuilder()
                .setSubscribers(SubscriberChanges.newBuilder().setNode("n2").addEntries(entry))
                .build();
    }

    private static Entry publishing(long sequence, String channel) {
        return publishing(sequence, channel, System.currentTimeMillis() + 1);
    }

    private static Entry publishing(long sequence, String channel, long timestampMillis) {
        var effects = Effects.newBuilder()
                .setTimestampMillis(timestampMillis)
                .setPublished(Published.newBuilder().setSequence(sequence).addMessages(message(channel)));
        return new Entry(new LogIndex(sequence), new Term(1), new Command.Data(EffectsCodec.encode(effects)));
    }

    private static Publication message(String channel) {
        return Publication.newBuilder()
                .setChannel(ByteString.copyFromUtf8(channel))
                .build();
    }
}
