package io.aitta.redis.port.push;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.api.TableRoutes;
import io.aitta.api.Tasks;
import io.aitta.common.NumberedDatabases;
import io.aitta.common.PartitionId;
import io.aitta.proto.record.v1.Change;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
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

    private final FeedAccess node;
    private final Tasks tasks;
    private final Subscriptions subscriptions;

    /**
     * The tables that are followed, by the id of their first partition. That id differs if a table is dropped and
     * created again.
     */
    @GuardedBy("this")
    private final Map<PartitionId, Table> tables = new HashMap<>();
    /**
     * The topology epoch at the last refresh that found subscribers; {@code Long.MAX_VALUE} while there are none. A
     * table that was created in a later epoch is read from its first write, because the subscriptions predate it.
     */
    private long subscribedEpoch = Long.MAX_VALUE;

    public KeyspaceNotifications(FeedAccess node, Tasks tasks, Subscriptions subscriptions) {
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
            var events = KeyspaceEvents.ofTable(routing, table.name());
            epoch = table.knownEpoch();
            if (events.isEnabled()) {
                unwanted.remove(table.id(0));
                tables.computeIfAbsent(table.id(0), id -> new Table(table)).update(table, events);
            }
        }
        subscribedEpoch = epoch;
        unwanted.forEach(id -> requireNonNull(tables.remove(id)).feed.close());
        return CompletableFuture.allOf(
                tables.values().stream().map(table -> table.feed.started).toArray(CompletableFuture[]::new));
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

    @GuardedBy("this")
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
                events.publish(
                        NumberedDatabases.labelOf(name), change, message -> subscriptions.deliver(name, message));
            }
        }

        @Override
        public void lost(PartitionId partition) {
            restartAfterGap(this, partition);
        }
    }
}
