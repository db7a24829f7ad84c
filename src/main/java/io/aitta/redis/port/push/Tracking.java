package io.aitta.redis.port.push;

import com.google.common.collect.MultimapBuilder;
import com.google.common.collect.SetMultimap;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.aitta.api.TableRoutes;
import io.aitta.api.Tasks;
import io.aitta.common.PartitionId;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.rows.Selection;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.ScanQuery;
import io.aitta.partition.replica.requests.ScanReply;
import io.aitta.platform.security.Role;
import io.aitta.proto.record.v1.Change;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Client-side caching: tells this node's clients when keys that they have read change. It follows the binlogs of their
 * tables, so it sees the writes through all nodes and ports.
 *
 * <p>No change is missed. A key is registered before its read starts, and the read is strong. So a change that is
 * reported after the registration invalidates the key, and one that was reported before it is seen by the read. An
 * invalidation does not wait for pending replies, because a reply may take long during a fault. If an invalidation
 * overtakes the reply to a read of its key, it is sent again after that reply. When the node cannot prove for
 * {@link #MAX_LAG} that it has all changes of a table, it invalidates everything for that table's clients.
 *
 * <p>As in Redis, a key is tracked by its name, whatever the table. Thread-safe: one lock also guards the trackers.
 */
public final class Tracking {
    /**
     * How far a table's feed may lag before all caches of the table are invalidated. It is longer than an election, so
     * that a failover need not empty the caches.
     */
    static final Duration MAX_LAG = Duration.ofSeconds(2);
    /** How often {@link #refresh} must be called. */
    public static final Duration REFRESH_INTERVAL = Duration.ofMillis(200);

    /** The heap size of a key's entries in {@link #readers} and {@link Tracker#keys}. */
    private static final int KEY_OVERHEAD_BYTES = 320;

    private final FeedAccess node;
    private final Tasks tasks;
    private final long maxBytes;

    private final Map<PartitionId, Table> tables = new HashMap<>();

    @GuardedBy("this")
    private final Set<Tracker> broadcasts = new HashSet<>();
    /** For each key, the trackers whose clients may have cached it. The oldest key comes first, for eviction. */
    @GuardedBy("this")
    private final SetMultimap<ByteString, Tracker> readers =
            MultimapBuilder.linkedHashKeys().hashSetValues(1).build();

    @GuardedBy("this")
    private long bytes;

    /** @param memoryLimit the node's memory budget in bytes, of which the tracked keys may take an eighth */
    public Tracking(FeedAccess node, Tasks tasks, long memoryLimit) {
        this.node = node;
        this.tasks = tasks;
        maxBytes = memoryLimit / 8;
    }

    /**
     * Starts to follow the client's tables. Completes when the client's reads can be cached, or after {@link #MAX_LAG}.
     *
     * @param prefixes the key prefixes to add to the tracker, in BCAST mode
     */
    public synchronized CompletableFuture<Void> start(Tracker tracker, Recipient receiver, List<ByteString> prefixes) {
        tracker.addPrefixes(prefixes);
        tracker.receiver = receiver;
        boolean isLate = tracker.mode == Tracker.Mode.BCAST && !broadcasts.add(tracker);
        return CompletableFuture.allOf(tracker.wantedTables(node.routing().now()).stream()
                .map(routes -> (isLate ? attachLate(tracker, routes) : attach(tracker, routes)).feed.started)
                .toArray(CompletableFuture[]::new));
    }

    /** Turns tracking off, if it is on. Called on the connection's thread. */
    public void stop(Recipient client) {
        var tracker = client.tracker();
        if (tracker != null) {
            client.setTracker(null);
            remove(tracker);
        }
    }

    private synchronized void remove(Tracker tracker) {
        List.copyOf(tracker.keys).forEach(key -> forget(tracker, key));
        broadcasts.remove(tracker);
        for (var table : tables.values()) {
            table.trackers.remove(tracker);
            table.broadcastTo.remove(tracker);
        }
        tracker.close();
    }

    // ---- commands -----------------------------------------------------------------------------------------------

    /**
     * Registers the keys of a read that has not started, and whose reply the client may cache.
     *
     * @return must be run when the reply is written
     */
    public Runnable beforeRead(Tracker tracker, TableRoutes table, List<ByteString> keys) {
        register(tracker, table, keys);
        return () -> replied(tracker, keys);
    }

    private synchronized void register(Tracker tracker, TableRoutes routes, List<ByteString> keys) {
        boolean isFollowed = attachLate(tracker, routes).feed.started.isDone();
        tracker.beginRead(keys, isFollowed);
        if (!isFollowed || tracker.mode == Tracker.Mode.BCAST) {
            return;
        }
        for (var key : keys) {
            if (tracker.keys.add(key)) {
                readers.put(key, tracker);
                charge(tracker, key.size() + KEY_OVERHEAD_BYTES);
            }
        }
        while (bytes > maxBytes) {
            var oldest = readers.keySet().iterator().next();
            List.copyOf(readers.get(oldest)).forEach(reader -> invalidate(reader, oldest));
        }
    }

    private synchronized void replied(Tracker tracker, List<ByteString> keys) {
        tracker.endRead(keys);
    }

    /**
     * Completes when the invalidations that these writes have caused are in the outboxes of this node's clients, so
     * that a client with a cache reads its own writes. That takes at most about {@link #MAX_LAG}.
     *
     * @return null if there is nothing to wait for
     */
    public @Nullable CompletableFuture<?> invalidated(Stream<LogPosition> writes) {
        var waits = writes.map(this::reached).filter(wait -> !wait.isDone()).toArray(CompletableFuture[]::new);
        return waits.length == 0 ? null : CompletableFuture.allOf(waits);
    }

    /**
     * Like {@link #invalidated}, for a write that the coordinator has evaluated. Its changes reach a partition's log only
     * later, with the release of its locks.
     *
     * @param locked a partition in which the write has locked keys
     */
    public CompletableFuture<Void> invalidatedAfterLock(PartitionId locked) {
        Table table;
        synchronized (this) {
            table = tables.get(locked.sibling(0));
        }
        if (table == null) {
            endEarlierGenerations(locked);
            return CompletableFuture.completedFuture(null);
        }
        return indexAfterLocks(locked)
                .thenComposeAsync(
                        index -> {
                            if (index.isPresent()) {
                                return reached(new LogPosition(locked, index.getAsLong()));
                            }
                            table.lost(locked);
                            return CompletableFuture.completedFuture(null);
                        },
                        tasks);
    }

    /** A log index at which a partition has released its present locks; empty if that cannot be learned in time. */
    private CompletableFuture<OptionalLong> indexAfterLocks(PartitionId partition) {
        var routing = node.routing().now();
        if (!routing.hasTable(partition.table())
                || partition.partition() >= routing.table(partition.table()).partitions()) {
            return CompletableFuture.completedFuture(OptionalLong.empty());
        }
        // A strong scan waits for the locks. One key is enough.
        var all = new Selection(KeySpan.ALL, routing.table(partition.table()).slotsOf(partition.partition()), false);
        var firstKey = ScanQuery.of(all, ScanQuery.Content.KEYS, 1, 1).withRelaxed(true);
        return node.partitions()
                .scan(partition, firstKey, ReadLevel.STRONG, System.nanoTime() + MAX_LAG.toNanos())
                .thenApply(reply -> {
                    if (reply instanceof ScanReply.Page page) {
                        node.partitions().release(partition, page.snapshot());
                        return OptionalLong.of(page.index());
                    }
                    return OptionalLong.empty();
                })
                .toCompletableFuture();
    }

    private synchronized CompletableFuture<Void> reached(LogPosition position) {
        var table = tables.get(position.partition().sibling(0));
        if (table == null) {
            endEarlierGenerations(position.partition());
        }
        if (table == null || table.hasReached(position)) {
            return CompletableFuture.completedFuture(null);
        }
        var wait = new Wait(position, new CompletableFuture<>());
        table.waits.add(wait);
        return wait.done();
    }

    /** A client may write to a table's next generation before {@link #refresh} has emptied its cache of the earlier one. */
    private synchronized void endEarlierGenerations(PartitionId written) {
        tables.values().stream()
                .filter(table -> table.feed.first.table().equals(written.table())
                        && table.feed.first.tableEpoch() < written.tableEpoch())
                .toList()
                .forEach(Table::end);
    }

    public synchronized Map<String, Integer> statistics() {
        return Map.of(
                "tracking_total_keys", readers.keySet().size(),
                "tracking_total_items", readers.size(),
                "tracking_total_prefixes",
                        broadcasts.stream()
                                .mapToInt(tracker -> tracker.prefixes.size())
                                .sum());
    }

    // ---- keys ---------------------------------------------------------------------------------------------------

    private synchronized void invalidate(Tracker tracker, ByteString key) {
        forget(tracker, key);
        tracker.invalidate(key);
    }

    private synchronized void invalidateAll(Tracker tracker) {
        List.copyOf(tracker.keys).forEach(key -> forget(tracker, key));
        tracker.invalidateAll();
    }

    @GuardedBy("this")
    private void forget(Tracker tracker, ByteString key) {
        if (tracker.keys.remove(key)) {
            readers.remove(key, tracker);
            charge(tracker, -key.size() - KEY_OVERHEAD_BYTES);
        }
    }

    @GuardedBy("this")
    private void charge(Tracker tracker, int delta) {
        bytes += delta;
        tracker.memory.add(delta);
    }

    // ---- tables -------------------------------------------------------------------------------------------------

    /**
     * Closes the feeds that lag, are unused or cannot continue in the current topology, and starts the missing feeds of
     * trackers in BCAST mode.
     */
    public synchronized void refresh() {
        if (tables.isEmpty() && broadcasts.isEmpty()) {
            return;
        }
        var routing = node.routing().now();
        for (var table : List.copyOf(tables.values())) {
            if (table.trackers.isEmpty()
                    || table.feed.endedBy(routing).isPresent()
                    || table.feed.lagNanos() > MAX_LAG.toNanos()) {
                table.end();
            } else {
                table.feed.startNow(routing.table(table.feed.first.table()));
            }
        }
        broadcasts.forEach(tracker -> tracker.wantedTables(routing).forEach(routes -> attachLate(tracker, routes)));
    }

    private Table attach(Tracker tracker, TableRoutes routes) {
        var table = tables.computeIfAbsent(routes.id(0), id -> new Table(routes));
        table.trackers.add(tracker);
        if (tracker.mode == Tracker.Mode.BCAST) {
            table.broadcastTo.add(tracker);
        }
        return table;
    }

    /**
     * Attaches a tracker to a table after tracking was turned on. A client in BCAST mode may already have cached keys
     * of that table through other connections, so its whole cache is invalidated once the feed has started.
     */
    private Table attachLate(Tracker tracker, TableRoutes routes) {
        var table = tables.get(routes.id(0));
        if (table == null || !table.trackers.contains(tracker)) {
            table = attach(tracker, routes);
            if (tracker.mode == Tracker.Mode.BCAST) {
                table.feed.started.thenRun(() -> onLateFeedStarted(tracker));
            }
        }
        return table;
    }

    private synchronized void onLateFeedStarted(Tracker tracker) {
        invalidateAll(tracker);
    }

    /** A client's write whose reply is held back until the feed has reached the write's log position. */
    private record Wait(LogPosition position, CompletableFuture<Void> done) {}

    /** A table that is followed, and the clients that may have cached its keys. */
    private final class Table implements TableFeed.Listener {
        final TableFeed feed;
        final Set<Tracker> trackers = new HashSet<>();
        /** The subset of {@link #trackers} that is in BCAST mode. */
        final Set<Tracker> broadcastTo = new HashSet<>();

        final List<Wait> waits = new ArrayList<>();
        private final Map<PartitionId, Long> reached = new HashMap<>();

        Table(TableRoutes routes) {
            feed = new TableFeed(node, tasks, routes, PartitionFeed.Source.PRIMARY, this);
            feed.startNow(routes);
        }

        @Override
        public void changed(List<Change> changes) {
            synchronized (Tracking.this) {
                for (var change : changes) {
                    if (change.getKind() == Change.Kind.RANGE_DELETED) {
                        trackers.forEach(Tracking.this::invalidateAll);
                    } else if (!LeaseKeys.contains(change.getKey())) {
                        changed(change.getKey());
                    }
                }
            }
        }

        @GuardedBy("Tracking.this")
        private void changed(ByteString key) {
            if (readers.containsKey(key)) {
                List.copyOf(readers.get(key)).stream()
                        .filter(trackers::contains)
                        .forEach(tracker -> invalidateIfPermitted(tracker, key));
            }
            for (var tracker : broadcastTo) {
                // Permissions.disconnectIfRevoked closes the connection of a client that has lost the grant for a
                // cached key.
                if (tracker.hasPrefixOf(key) && tracker.client.may(Role.READ_ONLY, feed.first.table(), key)) {
                    invalidateIfPermitted(tracker, key);
                }
            }
        }

        /**
         * Invalidates a key. If the client or its receiver may no longer read it, both are disconnected instead,
         * because they must neither learn of its changes nor keep their cache.
         */
        private void invalidateIfPermitted(Tracker tracker, ByteString key) {
            String table = feed.first.table();
            if (tracker.client.may(Role.READ_ONLY, table, key) && tracker.receiver.may(Role.READ_ONLY, table, key)) {
                invalidate(tracker, key);
            } else {
                tracker.client.outbox.disconnect();
                tracker.receiver.outbox.disconnect();
            }
        }

        boolean hasReached(LogPosition position) {
            return reached.getOrDefault(position.partition(), 0L) >= position.index();
        }

        @Override
        public void reached(PartitionId partition, long index) {
            synchronized (Tracking.this) {
                reached.put(partition, index);
                waits.removeIf(
                        wait -> hasReached(wait.position()) && wait.done().complete(null));
            }
        }

        @Override
        public void lost(PartitionId partition) {
            synchronized (Tracking.this) {
                end();
            }
        }

        /**
         * Closes the feed, and invalidates everything for the table's clients. The next tracked read of the table
         * starts a new feed; for trackers in BCAST mode, {@link #refresh} starts it.
         */
        void end() {
            if (tables.remove(feed.first, this)) {
                trackers.forEach(Tracking.this::invalidateAll);
                trackers.clear();
                broadcastTo.clear();
                feed.close();
                waits.forEach(wait -> wait.done().complete(null));
            }
        }
    }
}
