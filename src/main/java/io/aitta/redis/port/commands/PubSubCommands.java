package io.aitta.redis.port.commands;

import com.google.protobuf.ByteString;
import io.aitta.common.Exceptions;
import io.aitta.proto.record.v1.Broadcast;
import io.aitta.proto.record.v1.Publication;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.Glob;
import io.aitta.redis.commands.Publications;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.port.Plan;
import io.aitta.redis.port.RedisQueries;
import io.aitta.redis.port.RedisQueries.Call;
import io.aitta.redis.port.Reply;
import io.aitta.redis.port.Request;
import io.aitta.redis.port.push.KeyspaceEvents;
import io.aitta.redis.port.push.Subscription.Kind;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/**
 * The pub/sub commands. Every message is broadcast to every node, so a subscription exists only on its client's node.
 * Other nodes know only the number of subscribers.
 */
public final class PubSubCommands {
    private PubSubCommands() {}

    /** Replies with the number of receivers in the cluster, when all nodes have the message. */
    public static Plan publish(Request request) {
        var message = Broadcast.newBuilder()
                .setTable(request.client.table())
                .setPublication(Publications.of(
                        request,
                        request.client.table(),
                        request.services.limits().nameBytes()));
        // Check the capacity while planning. In a transaction the message is sent after the commit, when it is too late
        // to reject the command.
        request.services.node().broadcaster().requireCapacity();
        request.services.node().broadcaster().requireJoined();
        return new Plan.Async(() -> send(request, message));
    }

    private static CompletableFuture<Reply> send(Request request, Broadcast.Builder message) {
        return request.services.node().broadcaster().send(message.build()).thenApply(Reply::integer);
    }

    /** Subscribes the client. The confirmations are sent only once no later message can be missed. */
    public static Plan subscribe(Request request, Kind kind) {
        var services = request.services;
        request.from(1).forEach(Publications::channel);
        return new Plan.Async(() -> {
            var reader = request.reader();
            var confirmations = new ArrayList<Reply>();
            for (var name : request.from(1)) {
                services.subscriptions().add(request.client, kind, name, reader);
                confirmations.add(confirmation(request, kind, Reply.bulk(name)));
            }
            if (request.client.isOnSentinelPort) {
                // Sentinel's events come from this node alone.
                return CompletableFuture.completedFuture(Reply.sequence(confirmations));
            }
            var ready = services.node()
                    .broadcaster()
                    .joined()
                    .thenCombine(services.subscriptions().counted(), (joined, counted) -> (Void) null);
            if (request.from(1).stream()
                    .map(request.client.subscriptions(kind)::get)
                    .anyMatch(subscription -> subscription.mayMatch(KeyspaceEvents.CHANNEL_PREFIX))) {
                ready = ready.thenCompose(joined -> services.notifications().refresh());
            }
            // On a timeout, disconnect the client. The subscriptions already exist, so an error reply would mislead it.
            return ready.orTimeout(services.node().deadline().get().toMillis(), TimeUnit.MILLISECONDS)
                    .handle((done, timeout) -> {
                        if (timeout != null) {
                            request.client.outbox.disconnect();
                        }
                        return Reply.sequence(confirmations);
                    });
        });
    }

    public static Plan unsubscribe(Request request, Kind kind) {
        var own = request.client.subscriptions(kind);
        var replies = new ArrayList<Reply>();
        for (var name : request.size() > 1 ? request.from(1) : List.copyOf(own.keySet())) {
            var subscription = own.get(name);
            if (subscription != null) {
                request.services.subscriptions().remove(subscription);
                replies.add(to -> subscription.end());
            }
            replies.add(confirmation(request, kind, Reply.bulk(name)));
        }
        request.services.notifications().stopIfUnused();
        var reply = replies.isEmpty() ? confirmation(request, kind, Reply.NIL) : Reply.sequence(replies);
        return new Plan.Async(() -> request.services.subscriptions().counted().thenApply(counted -> reply));
    }

    private static Reply confirmation(Request request, Kind kind, Reply name) {
        int shards = request.client.subscriptions(Kind.SHARD).size();
        int count = kind == Kind.SHARD ? shards : request.client.subscriptionCount() - shards;
        return to -> {
            to.push(3);
            to.bulk(request.command.name());
            name.write(to);
            to.integer(count);
        };
    }

    public static Plan pubsub(Request request) {
        return switch (request.word(1)) {
            case "CHANNELS", "SHARDCHANNELS" -> channels(request);
            case "NUMSUB" -> countSubscribers(request, false);
            case "SHARDNUMSUB" -> countSubscribers(request, true);
            case "NUMPAT" -> {
                request.requireSize(2);
                yield RedisQueries.plan(
                        request,
                        PubSubCommands::respond,
                        responses -> Reply.integer(distinctNames(responses).count()));
            }
            default -> throw request.unknownSubcommand();
        };
    }

    private static Plan channels(Request request) {
        if (request.size() > 3) {
            throw request.wrongSubcommandArity();
        }
        var pattern = request.size() == 3 ? new Glob(request.raw(2)) : Glob.ALL;
        return RedisQueries.plan(
                request, PubSubCommands::respond, responses -> Reply.lazy(() -> matchingNames(responses, pattern)));
    }

    /** Runs while the reply is written, where an exception would close the connection. */
    private static Reply matchingNames(List<RedisReply> responses, Glob pattern) {
        try {
            return Reply.bulks(
                    distinctNames(responses).filter(pattern.limitedMatcher()).toList());
        } catch (RedisException tooSlow) {
            return Reply.error(Exceptions.messageOf(tooSlow));
        }
    }

    private static Stream<ByteString> distinctNames(List<RedisReply> responses) {
        return responses.stream()
                .flatMap(names -> names.getElementsList().stream())
                .map(RedisReply::getText)
                .distinct();
    }

    /**
     * The channels or patterns that have subscribers on this node, for CHANNELS, SHARDCHANNELS or NUMPAT. Only the
     * literal prefix of the request's pattern is compared here. This runs on the thread that delivers broadcasts, where
     * a slow pattern would delay the messages of all nodes. The client's node applies the full pattern.
     */
    public static RedisReply respond(Call call) {
        var kind = switch (call.word(1)) {
            case "CHANNELS" -> Kind.CHANNEL;
            case "SHARDCHANNELS" -> Kind.SHARD;
            case "NUMPAT" -> Kind.PATTERN;
            default -> throw call.unknownSubcommand();
        };
        var pattern = call.size() == 3 ? new Glob(call.bytes(2).toByteArray()) : Glob.ALL;
        var prefix = pattern.literalPrefix();
        return Replies.bulks(call.services
                .subscriptions()
                .names(kind, call.caller)
                .filter(name -> name.startsWith(prefix))
                .toList());
    }

    private static Plan countSubscribers(Request request, boolean sharded) {
        var query = Broadcast.newBuilder().setTable(request.client.table());
        request.from(2).forEach(Publications::channel);
        boolean isPerNode = RedisQueries.isPerNode(request);
        return new Plan.Async(() -> {
            var elements = new ArrayList<CompletableFuture<Reply>>();
            for (var name : request.from(2)) {
                // Each of up to a million names is a message of its own.
                request.services.node().broadcaster().requireCapacity();
                var channel = Publication.newBuilder().setChannel(name).setSharded(sharded);
                elements.add(CompletableFuture.completedFuture(Reply.bulk(name)));
                query.setCountSubscribers(channel);
                elements.add(isPerNode ? countHere(request, query) : send(request, query));
            }
            return Reply.arrayWhenDone(elements);
        });
    }

    private static CompletableFuture<Reply> countHere(Request request, Broadcast.Builder query) {
        var subscriptions = request.services.subscriptions().toChannel(query.getTable(), query.getCountSubscribers());
        return CompletableFuture.completedFuture(Reply.integer(subscriptions.size()));
    }
}
