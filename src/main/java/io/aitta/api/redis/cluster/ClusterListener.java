package io.aitta.api.redis.cluster;

import io.aitta.api.pubsub.Broadcaster;
import io.aitta.api.redis.Services;
import io.aitta.api.redis.Tasks;
import io.aitta.api.redis.push.Subscriptions;
import io.aitta.proto.record.v1.Broadcast;
import io.aitta.proto.record.v1.RedisQuery;
import io.aitta.proto.v1.RedisReply;
import java.util.List;
import java.util.Optional;

/** Passes broadcasts and changes of the topology to the subscribers of this node. */
public record ClusterListener(Services services) implements Broadcaster.Listener {
    /**
     * Registers the listeners for broadcasts and topology changes. They stay registered until the node stops.
     *
     * @param onSentinelPort the subscriptions of the Sentinel port, which get only Sentinel's events
     */
    public static void start(Services services, Subscriptions onSentinelPort, Tasks tasks) {
        services.node().broadcaster().listen(new ClusterListener(services));
        services.node().topology().subscribe(topology -> tasks.execute(services.notifications()::refresh));
        var sentinel = new Sentinel(services.routing(), List.of(services.subscriptions(), onSentinelPort));
        services.node().topology().subscribe(topology -> tasks.execute(sentinel::announce));
        sentinel.announce();
    }

    @Override
    public int receive(Broadcast message) {
        String table = message.getTable();
        return switch (message.getKindCase()) {
            case PUBLICATION -> services.subscriptions().deliver(table, message.getPublication());
            case COUNT_SUBSCRIBERS ->
                services.subscriptions()
                        .toChannel(table, message.getCountSubscribers())
                        .size();
            case COMMITTED, DELIVERED, SUBSCRIBERS, QUERY, KIND_NOT_SET -> 0;
        };
    }

    @Override
    public Optional<RedisReply> respond(RedisQuery query) {
        return RedisQueries.respondToPeer(services, query);
    }

    /**
     * Disconnects all subscribers, because Redis clients assume that they have missed no message as long as their
     * connection is open.
     */
    @Override
    public void publicationsLost() {
        services.clients().all().stream()
                .filter(client -> client.subscriptionCount() > 0)
                .forEach(client -> client.outbox.disconnect());
    }
}
