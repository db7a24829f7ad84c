package io.aitta.redis.port.push;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.api.RoutingTable;
import io.aitta.api.TableRoutes;
import io.aitta.api.Tasks;
import io.aitta.common.KeyHash;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.partition.replica.binlog.ChangeLog.Changes;
import io.aitta.proto.record.v1.Change;
import java.util.BitSet;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/**
 * Follows the changes of all partitions of a table. Once it has started, it learns of splits from the logs and not from
 * the topology, as a watch does. That keeps each key's changes in order, however far the feed lags. Thread-safe.
 */
final class TableFeed {
    /** Called without a lock, one call at a time for each partition, and possibly once after {@link #close}. */
    interface Listener {
        /** The changes of one log entry. */
        void changed(List<Change> changes);

        /** All changes of a partition up to this log index were reported. */
        default void reached(PartitionId partition, long index) {}

        /** The next changes of a partition are lost. They may include a split, so the whole feed is useless. */
        void lost(PartitionId partition);
    }

    /** The id of the table's first partition. It identifies the table, and differs if the table is created again. */
    final PartitionId first;
    /** Completes when no later write can be missed, or when the feed is closed. */
    final CompletableFuture<Void> started = new CompletableFuture<>();

    private final FeedAccess node;
    private final Tasks tasks;
    private final PartitionFeed.Source source;
    private final Listener listener;
    private final int recoveries;
    private final long createdNanos = System.nanoTime();

    @GuardedBy("this")
    private final Map<PartitionId, PartitionFeed> feeds = new HashMap<>();

    @GuardedBy("this")
    private final Set<PartitionId> starting = new HashSet<>();
    /**
     * The slots whose partitions' feeds have found their start index. If a partition has split and this node's topology
     * lacks the child, the child's slots are missing until {@link #startNow} is called with newer routes.
     */
    @GuardedBy("this")
    private final BitSet covered = new BitSet();

    private volatile boolean isClosed;

    TableFeed(FeedAccess node, Tasks tasks, TableRoutes table, PartitionFeed.Source source, Listener listener) {
        this.node = node;
        this.tasks = tasks;
        this.source = source;
        this.listener = listener;
        first = table.id(0);
        recoveries = table.recoveries();
    }

    /**
     * Starts the feed after the writes that are already acknowledged. Call this again with each new topology until
     * {@link #started} completes.
     */
    void startNow(TableRoutes table) {
        for (int partition = 0; partition < table.partitions() && !started.isDone(); partition++) {
            followNow(table.id(partition));
        }
    }

    /** Starts with the table's first write. */
    void startAtBeginning(TableRoutes table) {
        for (int partition = 0; partition < table.partitions(); partition++) {
            if (!table.hasParent(partition)) {
                add(table.id(partition), createdNanos).ifPresent(feed -> feed.startAfter(0));
            }
        }
        started.complete(null);
    }

    /** Why the feed cannot continue in this topology; empty if it can. */
    Optional<String> endedBy(RoutingTable routing) {
        if (routing.isDropped(first)) {
            boolean isReplaced = routing.hasTable(first.table())
                    && routing.table(first.table()).hasReplaced(first.tableEpoch());
            return Optional.of(
                    isReplaced
                            ? "a restore, an import or a merge has replaced it, and loaded keys cause no events"
                            : "it was dropped, possibly with events that were not read yet");
        }
        return routing.table(first.table()).recoveries() == recoveries
                ? Optional.empty()
                : Optional.of("a partition was recovered by force");
    }

    /** The greatest {@link PartitionFeed#lagNanos} of the partitions. Until the feed has started, its age. */
    synchronized long lagNanos() {
        return started.isDone()
                ? feeds.values().stream()
                        .mapToLong(PartitionFeed::lagNanos)
                        .max()
                        .orElse(0)
                : System.nanoTime() - createdNanos;
    }

    private synchronized void followNow(PartitionId id) {
        add(id, createdNanos).ifPresent(feed -> {
            starting.add(id);
            feed.startNow(slots -> {
                // Complete the future outside the lock, because its dependent actions run on this thread.
                if (isCompletedBy(id, slots)) {
                    started.complete(null);
                }
            });
        });
    }

    /** Creates the feed of a partition; empty if the partition has one already, or this table feed is closed. */
    private synchronized Optional<PartitionFeed> add(PartitionId id, long currentAtNanos) {
        if (isClosed || feeds.containsKey(id)) {
            return Optional.empty();
        }
        var feed = new PartitionFeed(
                node, tasks, id, source, currentAtNanos, changes -> report(id, changes), () -> listener.lost(id));
        feeds.put(id, feed);
        return Optional.of(feed);
    }

    private synchronized boolean isCompletedBy(PartitionId positioned, SlotRange slots) {
        starting.remove(positioned);
        covered.set(slots.first(), slots.last() + 1);
        return starting.isEmpty() && covered.cardinality() == KeyHash.SLOTS;
    }

    private void report(PartitionId id, Changes changes) {
        for (var entry : changes.entries()) {
            if (isClosed) {
                return;
            }
            listener.changed(entry.changes().getChangesList());
            if (entry.changes().hasSplit()) {
                followChild(id, id.sibling(entry.changes().getSplit().getChild()), entry.index());
            }
        }
        listener.reached(id, changes.lookedAtTo());
    }

    /**
     * Follows a new child partition from the split entry on. The child's feed inherits the parent's
     * {@link PartitionFeed#currentAtNanos()}: the parent's log had no split entry at that time, so the child had no
     * writes.
     */
    private synchronized void followChild(PartitionId parent, PartitionId child, long splitIndex) {
        add(child, requireNonNull(feeds.get(parent)).currentAtNanos()).ifPresent(feed -> feed.startAfter(splitIndex));
    }

    synchronized void close() {
        isClosed = true;
        feeds.values().forEach(PartitionFeed::close);
        started.complete(null);
    }
}
