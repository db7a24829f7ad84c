package io.aitta.redis.pubsub;

import io.aitta.common.HeapShare;
import io.aitta.common.PartitionId;
import io.aitta.partition.transport.DataTransport;
import io.aitta.platform.health.ClusterHealth;
import io.aitta.platform.time.NodeClock;
import java.util.function.Predicate;
import org.apache.pekko.actor.typed.ActorSystem;

/**
 * The parts of a node that implement Redis pub/sub. A node needs them even without a Redis port, because its primaries
 * run scripts and transactions that publish messages.
 */
public record PubSub(Broadcaster broadcaster, SubscriberCounts subscribers, CommittedMessages committed) {
    /**
     * @param dispatcher the configuration path of the dispatcher on which messages are delivered
     * @param isDropped whether a partition's table was dropped
     */
    public static PubSub start(
            ActorSystem<?> system,
            DataTransport network,
            ClusterHealth health,
            String dispatcher,
            NodeClock clock,
            Predicate<PartitionId> isDropped) {
        var broadcaster = new Broadcaster(system, network, health, dispatcher);
        var subscribers = new SubscriberCounts(network.self(), broadcaster, health, HeapShare.PUB_SUB.bytes() / 4);
        var committed = new CommittedMessages(broadcaster, subscribers, clock, isDropped);
        broadcaster.listen(subscribers);
        broadcaster.listen(committed);
        broadcaster.start();
        return new PubSub(broadcaster, subscribers, committed);
    }

    /** The use of {@link HeapShare#PUB_SUB}, in bytes. */
    public long usedBytes() {
        return broadcaster.queuedBytes() + committed.keptBytes() + subscribers.usedBytes();
    }
}
