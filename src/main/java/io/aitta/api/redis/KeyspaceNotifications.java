package io.aitta.api.redis;

import io.aitta.api.RoutingTable.TableRoutes;
import io.aitta.common.PartitionId;
import io.aitta.kv.KeySpan;
import io.aitta.partition.replica.ChangeLog.Changed;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.IntStream;

/**
 * Turns the binlog into keyspace notifications for this node's subscribers, so that none is lost or repeated in a
 * failover. It reads only the tables that have notifications enabled, and only while there is a subscriber. Thread-safe.
 */
final class KeyspaceNotifications {
    /** How long a new partition waits for its parent's feed to reach the split, which keeps each key's events in order. */
    private static final Duration SPLIT_TIMEOUT = Duration.ofSeconds(5);

    private final RedisServer.NodeServices node;
    private final Tasks tasks;
    private final Subscriptions subscriptions;

    /** By the id of their first partition, which differs for a table that was created again. */
    private final Map<PartitionId, TableFeed> tables = new HashMap<>();
    /** Tables created after this epoch are read from their beginning, since the subscribers are older. */
    private long subscribedEpoch = Long.MAX_VALUE;

    KeyspaceNotifications(RedisServer.NodeServices node, Tasks tasks, Subscriptions subscriptions) {
        this.node = node;
        this.tasks = tasks;
        this.subscriptions = subscriptions;
    }

    /** Adapts to the topology and the subscriptions. Completes when no later write can be missed. */
    synchronized CompletableFuture<Void> refresh() {
        var unwanted = new HashSet<>(tables.keySet());
        var routing = node.routing().now();
        long epoch = Long.MAX_VALUE;
        for (var table : subscriptions.wantsKeyspaceEvents() ? routing.tables() : List.<TableRoutes>of()) {
            var events = Databases.keyspaceEvents(routing, table.name());
            epoch = table.knownEpoch();
            if (events.isEnabled()) {
                unwanted.remove(table.id(0));
                tables.computeIfAbsent(table.id(0), id -> new TableFeed()).update(table, events);
            }
        }
        subscribedEpoch = epoch;
        unwanted.forEach(id -> tables.remove(id).close());
        return CompletableFuture.allOf(
                tables.values().stream().map(table -> table.started).toArray(CompletableFuture[]::new));
    }

    void stopIfUnused() {
        if (!subscriptions.wantsKeyspaceEvents()) {
            refresh();
        }
    }

    private final class TableFeed {
        final CompletableFuture<Void> started = new CompletableFuture<>();
        private final Map<PartitionId, PartitionFeed> feeds = new HashMap<>();
        private final Set<PartitionId> starting = ConcurrentHashMap.newKeySet();
        private volatile KeyspaceEvents events;
        private volatile boolean isClosed;
        private int partitions;

        void update(TableRoutes table, KeyspaceEvents newEvents) {
            events = newEvents;
            var added = IntStream.range(partitions, table.partitions())
                    .mapToObj(table::id)
                    .toList();
            if (partitions == 0) {
                starting.addAll(added);
                added.forEach(id -> follow(id, table.tableEpoch() > subscribedEpoch ? 0 : PartitionFeed.NOW));
            } else {
                // The parent's feed may have started after the split, if this node learned of it late.
                added.forEach(id -> tasks.after(SPLIT_TIMEOUT, () -> follow(id, 0)));
            }
            partitions = table.partitions();
        }

        private synchronized void follow(PartitionId id, long after) {
            if (!isClosed && !feeds.containsKey(id)) {
                var feed = new PartitionFeed(
                        node,
                        tasks,
                        id,
                        KeySpan.ALL,
                        () -> positioned(id),
                        entries -> entries.forEach(entry -> publish(id, entry)));
                feeds.put(id, feed);
                feed.start(after);
            }
        }

        private void positioned(PartitionId id) {
            if (starting.remove(id) && starting.isEmpty()) {
                started.complete(null);
            }
        }

        private void publish(PartitionId id, Changed entry) {
            if (isClosed) {
                return;
            }
            for (var change : entry.changes().getChangesList()) {
                events.publish(
                        Databases.labelOf(id.table()), change, message -> subscriptions.deliver(id.table(), message));
            }
            if (entry.changes().hasSplit()) {
                follow(id.sibling(entry.changes().getSplit().getChild()), entry.index());
            }
        }

        synchronized void close() {
            isClosed = true;
            feeds.values().forEach(PartitionFeed::close);
            started.complete(null);
        }
    }
}
