package io.aitta.redis.port.commands;

import com.google.protobuf.ByteString;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.proto.record.v1.RedisQuery;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.port.RedisQueries;
import io.aitta.redis.port.Request;
import io.aitta.redis.port.push.KeyspaceNotifications;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/** The query by which CONFIG SET waits until all nodes publish {@link KeyspaceNotifications} by a new setting. */
public final class NotificationsQuery {
    private static final long POLL_MILLIS = 20;

    private NotificationsQuery() {}

    /**
     * Completes when every reachable node has this node's topology, and publishes the notifications that it enables.
     * CONFIG SET waits for this, because a client may change the setting through one node and subscribe through
     * another.
     *
     * @return fails at the request deadline
     */
    static CompletableFuture<Void> awaitAllNodes(Request request) {
        long epoch = request.services.node().topology().current().getEpoch();
        var query = RedisQueries.query(request, List.of(ByteString.copyFromUtf8(Long.toString(epoch))));
        return poll(request, query, request.services.deadline());
    }

    private static CompletableFuture<Void> poll(Request request, RedisQuery query, long deadlineNanos) {
        var services = request.services;
        return RedisQueries.run(request, query, NotificationsQuery::respond, true, Reservation.NONE)
                .thenCompose(responses -> {
                    if (responses.stream().allMatch(response -> response.getInteger() == 1)) {
                        return CompletableFuture.completedFuture(null);
                    } else if (System.nanoTime() - deadlineNanos > 0) {
                        throw new RedisException("TRYAGAIN the setting is stored, but not all nodes report the events"
                                + " yet; 'aitta check' shows what is unavailable");
                    }
                    var later = CompletableFuture.delayedExecutor(
                            POLL_MILLIS,
                            TimeUnit.MILLISECONDS,
                            services.fragments().tasks());
                    return CompletableFuture.completedFuture(null)
                            .thenComposeAsync(paused -> poll(request, query, deadlineNanos), later);
                });
    }

    /**
     * Responds to the query of {@link #awaitAllNodes}: 1 if this node has at least the topology epoch in the first
     * argument and all its feeds have started; otherwise 0.
     */
    public static RedisReply respond(RedisQueries.Call call) {
        boolean isInEffect = call.services.routing().now().topology().getEpoch() >= call.integer(1)
                && call.services.notifications().refresh().isDone();
        return Replies.integer(isInEffect ? 1 : 0);
    }
}
