package io.aitta.redis.port;

import com.google.protobuf.ByteString;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.common.NumberedDatabases;
import io.aitta.proto.record.v1.RedisQuery;
import io.aitta.proto.record.v1.Subscriber;
import io.aitta.proto.v1.RedisMode;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.Arguments;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Replies;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Runs a command about clients, subscriptions or replicas on every reachable node. An application that was written for
 * one Redis server expects such a command to cover all its connections, whichever nodes they have reached.
 * Thread-safe.
 */
public final class RedisQueries {
    private RedisQueries() {}

    /** Runs a query on one node. Throws {@link RedisException} if the arguments are invalid. */
    @FunctionalInterface
    public interface Responder {
        RedisReply respond(Call call);
    }

    /** The arguments of a query, as the node that runs it sees them. */
    public static final class Call extends Arguments {
        public final Services services;

        /** The client that has sent the command; null if it is connected to another node. */
        public final @Nullable Client localCaller;

        /** What that client may read. */
        public final Subscriber caller;

        private Call(Services services, RedisQuery query, @Nullable Client localCaller) {
            super(query.getArguments(0).toStringUtf8(), query.getArgumentsList());
            this.services = services;
            this.localCaller = localCaller;
            this.caller = query.getCaller();
        }
    }

    /**
     * Whether a command should describe only the node that receives it. Cluster clients ask every node, and combine
     * the replies themselves. They may do so on new connections, which only the Redis mode cluster marks as theirs.
     */
    public static boolean isPerNode(Request request) {
        var routing = request.routes();
        return request.replication().isCluster()
                && (request.client.knowsCluster()
                        || routing.table(NumberedDatabases.settingsTableOf(routing::hasTable, request.client.table))
                                        .redisMode()
                                == RedisMode.REDIS_MODE_CLUSTER);
    }

    /**
     * Plans a command that runs on all nodes, or only on this one if {@link #isPerNode} applies. The caller must
     * have checked the client's permissions.
     *
     * @param responder see {@link #run}
     * @param merge builds the reply from the responses, of which the first is that of this node
     */
    public static Plan plan(Request request, Responder responder, Function<List<RedisReply>, Reply> merge) {
        var query = query(request, request.from(1));
        boolean asksPeers = !isPerNode(request);
        var memory = request.client.collected();
        return new Plan.Async(() -> {
            memory.requireOpen();
            return run(request, query, responder, asksPeers, memory).thenApply(merge);
        });
    }

    /** @param arguments the arguments of the query, which follow the name of the request's command */
    public static RedisQuery query(Request request, List<ByteString> arguments) {
        return RedisQuery.newBuilder()
                .setOrigin(request.services.node().self().value())
                .addArguments(ByteString.copyFromUtf8(request.command.name()))
                .addAllArguments(arguments)
                .setCaller(request.reader())
                .build();
    }

    /**
     * Runs a query on this node first, so that invalid arguments are rejected before any other node gets them.
     *
     * @param responder runs the query on this node; {@code ClusterListener} must choose the same one on the others
     * @param memory is charged for each response as it arrives, because a transaction may have thousands of queries
     * @return the responses, beginning with that of this node; fails if one of them is an error
     */
    public static CompletableFuture<List<RedisReply>> run(
            Request request, RedisQuery query, Responder responder, boolean asksPeers, Reservation memory) {
        var broadcaster = request.services.node().broadcaster();
        if (asksPeers) {
            broadcaster.requireCapacity();
        }
        var own = accept(responder.respond(new Call(request.services, query, request.client)), memory);
        if (!asksPeers) {
            return CompletableFuture.completedFuture(List.of(own));
        }
        return broadcaster
                .ask(query)
                .thenApplyAsync(
                        ofPeers -> {
                            var all = new ArrayList<>(List.of(own));
                            ofPeers.forEach(response -> all.add(accept(response, memory)));
                            return all;
                        },
                        request.services.fragments().tasks());
    }

    private static RedisReply accept(RedisReply response, Reservation memory) {
        memory.require(response.getSerializedSize() + Replies.elementBytes(response));
        return Fragment.requireNoError(response);
    }

    /** The response to a broadcast query; empty if the query is this node's own. */
    public static Optional<RedisReply> respondToPeer(Services services, RedisQuery query, Responder responder) {
        if (query.getOrigin().equals(services.node().self().value())) {
            return Optional.empty();
        }
        try {
            return Optional.of(responder.respond(new Call(services, query, null)));
        } catch (RedisException rejected) {
            return Optional.of(Replies.error(rejected));
        }
    }
}
