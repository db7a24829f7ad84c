package io.aitta.api.redis.push;

import com.google.protobuf.ByteString;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.api.RoutingTable.TableRoutes;
import io.aitta.api.redis.Databases;
import io.aitta.api.redis.RedisServer;
import io.aitta.api.redis.Request;
import io.aitta.api.redis.Tasks;
import io.aitta.api.redis.cluster.RedisQueries;
import io.aitta.common.PartitionId;
import io.aitta.kv.redis.RedisException;
import io.aitta.kv.redis.Replies;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.RedisQuery;
import io.aitta.proto.v1.RedisReply;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Turns the binlog into keyspace notifications for this node's subscribers, so that none is lost or repeated in a
 * failover. It reads only the tables that have notifications enabled, and only while there is a subscriber. If it cannot
 * get all changes of a table, it disconnects that table's subscribers: Redis clients assume that they have missed
 * nothing as long as their connection is open. Thread-safe.
 */
public final class KeyspaceNotifications {
    private static final Logger LOG = LoggerFactory.getLogger(KeyspaceNotifications.class);
    private static final long POLL_MILLIS = 20;

    private final RedisServer.NodeServices node;
    private final Tasks tasks;
    private final Subscriptions subscriptions;

    /**
     * The tables that are followed, by the id of their first partition. That id differs if a table is dropped and
     * created again.
     */
    private final Map<PartitionId, Table> tables = new HashMap<>();
    /**
     * The topology epoch at the last refresh that found subscribers; {@code Long.MAX_VALUE} while there are none. A
     * table that was created in a later epoch is read from its first write, because the subscriptions predate it.
     */
    private long subscribedEpoch = Long.MAX_VALUE;

    public KeyspaceNotifications(RedisServer.NodeServices node, Tasks tasks, Subscriptions subscriptions) {
        this.node = node;
        this.tasks = tasks;
        this.subscriptions = subscriptions;
    }

    /**
     * Starts and stops table feeds to match the current topology and subscriptions. The result completes when all feeds
     * have started, so that no later write can be missed.
     */
    public synchronized CompletableFuture<Void> refresh() {
        var routing = node.routing().now();
        for (var table : List.copyOf(tables.values())) {
            table.feed.endedBy(routing).ifPresent(why -> abort(table, why));
        }
        var unwanted = new HashSet<>(tables.keySet());
        long epoch = Long.MAX_VALUE;
        for (var table : subscriptions.wantsKeyspaceEvents() ? routing.tables() : List.<TableRoutes>of()) {
            var events = Databases.keyspaceEvents(routing, table.name());
            epoch = table.knownEpoch();
            if (events.isEnabled()) {
                unwanted.remove(table.id(0));
                tables.computeIfAbsent(table.id(0), id -> new Table(table)).update(table, events);
            }
        }
        subscribedEpoch = epoch;
        unwanted.forEach(id -> tables.remove(id).feed.close());
        return CompletableFuture.allOf(
                tables.values().stream().map(table -> table.feed.started).toArray(CompletableFuture[]::new));
    }

    /**
     * Completes when every reachable node has this node's topology, and publishes the notifications that it enables.
     * CONFIG SET waits for this, because a client may change the setting through one node and subscribe through
     * another.
     *
     * @return fails at the request deadline
     */
    public static CompletableFuture<Void> awaitAllNodes(Request request) {
        long epoch = request.services.node().topology().current().getEpoch();
        var query = RedisQueries.query(request, List.of(ByteString.copyFromUtf8(Long.toString(epoch))));
        return poll(request, query, request.services.deadline());
    }

    private static CompletableFuture<Void> poll(Request request, RedisQuery query, long deadlineNanos) {
        var services = request.services;
        return RedisQueries.run(request, query, true, Reservation.NONE)
                .thenCompose(responses -> {
                    if (responses.stream().allMatch(response -> response.getInteger() == 1)) {
                        return CompletableFuture.completedFuture(null);
                    } else if (System.nanoTime() - deadlineNanos > 0) {
                        throw new RedisException("TRYAGAIN the setting is stored, but not all nodes report the events"
                                + " yet; 'aitta check' shows what is unavailable");
                    }
                    var later = CompletableFuture.delayedExecutor(
                            POLL_MILLIS, TimeUnit.MILLISECONDS, services.steps().tasks());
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

    public void stopIfUnused() {
        if (!subscriptions.wantsKeyspaceEvents()) {
            refresh();
        }
    }

    private synchronized void restartAfterGap(Table table, PartitionId partition) {
        abort(
                table,
                "this node has fallen so far behind that the binlog of " + partition
                        + " no longer has the next events (aitta.replication.retention-size)");
        refresh();
    }

    private void abort(Table table, String why) {
        if (tables.remove(table.feed.first, table)) {
            int closed = subscriptions.disconnectFromKeyspace(table.name);
            table.feed.close();
            if (closed > 0) {
                LOG.warn(
                        "Closing {} Redis connections that subscribe to notifications of the table {}: {}",
                        closed,
                        table.name,
                        why);
            }
        }
    }

    /** A table whose changes are published. */
    private final class Table implements TableFeed.Listener {
        final String name;
        final TableFeed feed;
        /** Set by {@link #update}, before the feed starts. */
        @SuppressWarnings("NullAway.Init")
        private volatile KeyspaceEvents events;

        Table(TableRoutes table) {
            name = table.name();
            feed = new TableFeed(node, tasks, table, PartitionFeed.Source.NEAREST, this);
        }

        void update(TableRoutes table, KeyspaceEvents newEvents) {
            events = newEvents;
            if (table.tableEpoch() > subscribedEpoch && !feed.started.isDone()) {
                feed.startAtBeginning(table);
            } else {
                feed.startNow(table);
            }
        }

        @Override
        public void changed(List<Change> changes) {
            for (var change : changes) {
                events.publish(Databases.labelOf(name), change, message -> subscriptions.deliver(name, message));
            }
        }

        @Override
        public void lost(PartitionId partition) {
            restartAfterGap(this, partition);
        }
    }
}
