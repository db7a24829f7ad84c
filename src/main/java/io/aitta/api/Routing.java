package io.aitta.api;

import com.google.protobuf.WireFormat;
import io.aitta.api.RoutingTable.TableRoutes;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.PartitionAccess.Rejection;
import io.aitta.partition.replica.PartitionAccess.WriteReply;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ResponseHeader;
import io.aitta.proto.v1.Topology;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;

/**
 * Provides the {@link RoutingTable} of the current topology. That may lag behind a split, so every request is prepared
 * to be {@linkplain #isMisrouted misrouted}, and is then planned again with {@linkplain #refresh newer routes}.
 * Thread-safe.
 */
public final class Routing {
    /** The routes may be right and the replica behind them. No topology announces that it has caught up. */
    private static final long RETRY_MILLIS = 50;

    private static final int REJECTED_TAG = Outcome.REJECTED_FIELD_NUMBER << 3 | WireFormat.WIRETYPE_LENGTH_DELIMITED;

    private final TopologySource topology;
    private final SlotRule slotRule = new SlotRule(this);
    /** By the first partition of their table. */
    private final Map<PartitionId, WriteLanes> lanes = new ConcurrentHashMap<>();

    private volatile RoutingTable table;
    /** Shared by all requests that wait for routes. */
    private CompletableFuture<Void> nextAttempt = CompletableFuture.completedFuture(null);

    public Routing(TopologySource topology) {
        this.topology = topology;
        this.table = new RoutingTable(topology.current());
    }

    public TopologySource topology() {
        return topology;
    }

    /** Returns the routing table of the current topology. Two threads may race to build it, which is harmless. */
    public RoutingTable now() {
        Topology current = topology.current();
        RoutingTable known = table;
        if (!known.isOf(current)) {
            known = new RoutingTable(current);
            table = known;
            lanes.keySet().removeIf(known::isDropped);
        }
        return known;
    }

    public SlotRule slotRule() {
        return slotRule;
    }

    /** Sends a write to the owner of its slot, after all earlier writes to that slot. */
    public void send(TableRoutes routes, WriteLanes.Write write) {
        lanes.computeIfAbsent(routes.id(0), unused -> new WriteLanes(this, routes))
                .send(routes, write);
    }

    /** Whether a reply of a partition says that it does not own the request's slots. The request had no effect. */
    public static boolean isMisrouted(Object reply) {
        if (reply instanceof WriteReply.Done done) {
            byte[] outcome = done.outcome();
            return outcome.length > 0
                    && outcome[0] == REJECTED_TAG
                    && done.decode().getRejected().getReason() == ErrorReason.WRONG_PARTITION;
        }
        return reply instanceof Rejection rejection && rejection.reason() == ErrorReason.WRONG_PARTITION;
    }

    /**
     * Returns the routes for the next attempt of a misrouted request: at once if this node has learned of a split,
     * otherwise after the next topology or a short pause. They may still be wrong.
     *
     * @param stale the routes of the last attempt
     * @return fails with an {@link ApiException} if the deadline is near, or the table was dropped
     */
    public CompletableFuture<TableRoutes> refresh(TableRoutes stale, long deadlineNanos) {
        try {
            var current = current(stale);
            if (current.partitions() > stale.partitions()) {
                return CompletableFuture.completedFuture(current);
            }
            if (deadlineNanos - System.nanoTime() < TimeUnit.MILLISECONDS.toNanos(RETRY_MILLIS)) {
                throw ApiException.of(notRedirected(stale));
            }
            return nextAttempt().thenApply(due -> current(stale));
        } catch (ApiException failure) {
            return CompletableFuture.failedFuture(failure);
        }
    }

    static Rejection notRedirected(TableRoutes routes) {
        return new Rejection(
                ErrorReason.WRONG_PARTITION,
                "a partition of table '" + routes.name()
                        + "' is being split, and the request could not be redirected before its deadline");
    }

    private TableRoutes current(TableRoutes stale) {
        var current = now().table(stale.name());
        if (current.tableEpoch() != stale.tableEpoch()) {
            throw ApiException.of(ErrorReason.PARTITION_NOT_FOUND, "the table '" + stale.name() + "' was dropped");
        }
        return current;
    }

    private synchronized CompletableFuture<Void> nextAttempt() {
        if (nextAttempt.isDone()) {
            var due = new CompletableFuture<Void>().completeOnTimeout(null, RETRY_MILLIS, TimeUnit.MILLISECONDS);
            var subscription = topology.subscribe(newer -> due.complete(null));
            // Asynchronous, because an attempt may read the store, and listeners must not block.
            nextAttempt = due.thenRunAsync(subscription::close);
        }
        return nextAttempt;
    }

    /**
     * The destination of a request for one slot.
     *
     * @param knownEpoch the epoch that the client knows; 0 if none
     */
    public record Target(Routing routing, TableRoutes table, int slot, long knownEpoch) {
        public PartitionId partition() {
            return table.idOfSlot(slot);
        }

        public CompletableFuture<Target> refresh(long deadlineNanos) {
            return routing.refresh(table, deadlineNanos)
                    .thenApply(newer -> new Target(routing, newer, slot, knownEpoch));
        }

        /** The header of the response of a partition, which has executed the request at a log index. */
        public ResponseHeader header(PartitionId partition, long index) {
            return routing.now().header(knownEpoch, partition, index);
        }
    }
}
