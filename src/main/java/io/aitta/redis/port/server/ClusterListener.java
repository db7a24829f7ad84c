package io.aitta.redis.port.server;

import io.aitta.api.Tasks;
import io.aitta.proto.record.v1.Broadcast;
import io.aitta.proto.record.v1.RedisQuery;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.port.ClientCommands;
import io.aitta.redis.port.RedisQueries;
import io.aitta.redis.port.Services;
import io.aitta.redis.port.commands.NotificationsQuery;
import io.aitta.redis.port.commands.PubSubCommands;
import io.aitta.redis.port.commands.Sentinel;
import io.aitta.redis.port.commands.WaitCommand;
import io.aitta.redis.port.push.Subscriptions;
import io.aitta.redis.pubsub.Broadcaster;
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
        return RedisQueries.respondToPeer(services, query, ClusterListener::respondByName);
    }

    private static RedisReply respondByName(RedisQueries.Call call) {
        return switch (call.text(0)) {
            case "client" -> ClientCommands.respond(call);
            case "pubsub" -> PubSubCommands.respond(call);
            case "wait", "waitaof" -> WaitCommand.respond(call);
            case "config" -> NotificationsQuery.respond(call);
            default -> throw new RedisException("ERR another node does not know the command '" + call.text(0) + "'");
        };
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
