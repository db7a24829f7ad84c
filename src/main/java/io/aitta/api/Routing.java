package io.aitta.api;

import com.google.common.base.Throwables;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.Invariant;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.Seals;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.Write;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ResponseHeader;
import io.aitta.proto.v1.Topology;
import io.aitta.topology.LoadInfo;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.BiFunction;
import java.util.function.Function;

/**
 * Provides the {@link RoutingTable} of the current topology. This node's topology may lag behind a split, so any read
 * can be {@linkplain #isMisrouted misrouted}, and is then planned again with {@linkplain #refresh newer routes}.
 * Misrouted writes are redirected by their lanes.
 *
 * <p>For a client, the switch of a load is only a pause. A request that the switch {@linkplain #isPausedBySwitch rejects} has
 * had no effect, so its port {@linkplain #acrossSwitch repeats} it until a generation serves it. Thread-safe.
 */
public final class Routing {
    /**
     * The longest pause before a misrouted read is retried. Waiting for a newer topology is not enough: the routes may
     * be right while the replica lags behind them, and no topology change announces that it has caught up.
     */
    private static final long RETRY_MILLIS = 50;

    private final TopologySource topology;

    private volatile RoutingTable table;
    /** Completes when misrouted requests should be retried. Shared by all of them. */
    @GuardedBy("this")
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
        }
        return known;
    }

    /** Whether a response is the rejection of a partition that does not own the slots of the read. */
    public static boolean isMisrouted(Object reply) {
        return reply instanceof Rejection rejection && rejection.reason() == ErrorReason.WRONG_PARTITION;
    }

    /**
     * Returns the routes for the next attempt of a misrouted request: at once if this node has learned of a split,
     * otherwise after the next topology or a short pause. They may still be wrong.
     *
     * @param stale the routes of the last attempt
     * @return fails with an {@link ApiException} if the deadline is near, or the table was dropped or replaced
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

    private static Rejection notRedirected(TableRoutes routes) {
        return new Rejection(
                ErrorReason.WRONG_PARTITION,
                "a partition of table '" + routes.name()
                        + "' is being split, and the request could not be redirected before its deadline");
    }

    private TableRoutes current(TableRoutes stale) {
        var current = now().table(stale.name());
        if (current.hasReplaced(stale.tableEpoch())) {
            throw ApiException.of(ErrorReason.TABLE_PAUSED, Seals.replaced(stale.name()) + "; try again");
        } else if (current.tableEpoch() != stale.tableEpoch()) {
            throw ApiException.of(ErrorReason.PARTITION_NOT_FOUND, "the table '" + stale.name() + "' was dropped");
        }
        return current;
    }

    /**
     * Whether an error says only that a load is switching to the table's next generation, or has done so since the request was
     * planned. The request has then had no effect. False while a merge copies the table, which may take hours.
     */
    public boolean isPausedBySwitch(TableRoutes planned, ApiException error) {
        if (error.retryMillis() == 0 && error.reason() != ErrorReason.SCAN_EXPIRED) {
            return false;
        }
        // Read the load before the routes. In the other order, a switch between the two reads would show in neither of
        // them.
        var load = topology.loadOf(planned.name());
        var now = now();
        if (now.successorOf(planned).isPresent()) {
            return true;
        }
        // A replica may have applied the seal, or be removed, before this node learns that the switch has begun.
        boolean isSwitching = load.filter(LoadInfo::isSwitching).isPresent();
        return switch (error.reason()) {
            case TABLE_PAUSED ->
                isSwitching
                        || now.isInService(planned.name())
                                && !(Seals.isOfWritesOnly(error.message())
                                        && load.filter(LoadInfo::isMerge).isPresent());
            case PARTITION_NOT_FOUND -> load.isPresent();
            case STOPPING, NO_PRIMARY -> isSwitching;
            default -> false;
        };
    }

    /**
     * Runs a request, and runs it again with the current routes for as long as it {@link #isPausedBySwitch}. Near the
     * deadline, the last rejection is the result.
     *
     * @param attempt plans the request anew and sends it. Must not be a write that has to keep its place among others
     */
    public <R> CompletionStage<R> acrossSwitch(
            TableRoutes table, long deadlineNanos, Function<TableRoutes, CompletionStage<R>> attempt) {
        return attempt.apply(table)
                .exceptionallyCompose(failure -> Throwables.getRootCause(failure) instanceof ApiException error
                                && isPausedBySwitch(table, error)
                                && hasTimeForSwitch(deadlineNanos)
                        ? awaitSwitch(table, deadlineNanos)
                                .thenCompose(due -> acrossSwitch(now().table(table.name()), deadlineNanos, attempt))
                        : CompletableFuture.failedFuture(failure));
    }

    /**
     * Whether the deadline leaves time for a pause and for another attempt. If not, the client should get the last
     * rejection now, rather than a timeout later.
     */
    public static boolean hasTimeForSwitch(long deadlineNanos) {
        return deadlineNanos - System.nanoTime() > TimeUnit.MILLISECONDS.toNanos(3 * RETRY_MILLIS);
    }

    /**
     * Whether this node knows that the table's switch has begun. A write should then wait: the seal would reject it, and if its
     * response were lost with the old replicas, nobody could tell its outcome any more.
     */
    public boolean isSwitching(TableRoutes table) {
        return topology.loadOf(table.name()).filter(LoadInfo::isSwitching).isPresent();
    }

    /** Completes, on another thread, after a short pause, and when the switch is over or the deadline is near. */
    public CompletableFuture<Void> awaitSwitch(TableRoutes planned, long deadlineNanos) {
        if (now().successorOf(planned).isPresent() && !isSwitching(planned)) {
            return CompletableFuture.runAsync(() -> {});
        }
        return nextAttempt()
                .thenCompose(due -> isSwitching(planned) && hasTimeForSwitch(deadlineNanos)
                        ? awaitSwitch(planned, deadlineNanos)
                        : CompletableFuture.completedFuture(null));
    }

    /** Completes, on another thread, with the next topology or after a short pause. */
    public synchronized CompletableFuture<Void> nextAttempt() {
        if (nextAttempt.isDone()) {
            var due = new CompletableFuture<Void>().completeOnTimeout(null, RETRY_MILLIS, TimeUnit.MILLISECONDS);
            var subscription = topology.subscribe(newer -> due.complete(null));
            // Asynchronous, because an attempt may read the store, and listeners must not block.
            nextAttempt = due.thenRunAsync(subscription::close);
        }
        return nextAttempt;
    }

    /**
     * The destination of a request.
     *
     * @param slots see {@link KeySlots#of}
     * @param knownEpoch the topology epoch that the client knows; 0 if none
     */
    public record Target(Routing routing, TableRoutes table, SlotRange slots, long knownEpoch) {
        /** The partition that owns the slots, or else the table's coordinator. */
        public PartitionId partition() {
            return table.idOf(slots);
        }

        public Write write(byte[] operation) {
            return Write.toKeys(partition(), slots, operation);
        }

        /**
         * Reads from the partition that owns the one slot, and retries with newer routes if the read is misrouted.
         *
         * @return fails with an {@link ApiException} if the read was rejected
         */
        public <R> CompletionStage<R> read(
                Function<Target, CompletionStage<GetReply>> attempt,
                BiFunction<ResponseHeader, GetReply.Found, R> toResponse,
                long deadlineNanos) {
            return read(
                    attempt,
                    toResponse,
                    coordinator -> {
                        throw Invariant.broken("one slot belongs to several partitions");
                    },
                    deadlineNanos);
        }

        /**
         * Like {@link #read(Function, BiFunction, long)}, for any slots.
         *
         * @param atCoordinator runs the request instead if the slots belong to several partitions
         */
        public <R> CompletionStage<R> read(
                Function<Target, CompletionStage<GetReply>> attempt,
                BiFunction<ResponseHeader, GetReply.Found, R> toResponse,
                Function<Target, CompletionStage<R>> atCoordinator,
                long deadlineNanos) {
            if (partition().isCoordinator()) {
                return atCoordinator.apply(this);
            }
            return attempt.apply(this).thenCompose(reply -> {
                if (isMisrouted(reply)) {
                    return routing.refresh(table, deadlineNanos)
                            .thenCompose(newer -> new Target(routing, newer, slots, knownEpoch)
                                    .read(attempt, toResponse, atCoordinator, deadlineNanos));
                }
                if (reply instanceof Rejection rejected) {
                    throw ApiException.of(rejected);
                }
                var found = (GetReply.Found) reply;
                return CompletableFuture.completedFuture(toResponse.apply(header(partition(), found.index()), found));
            });
        }

        /** Builds the response header for a request that a partition has executed at this log index. */
        public ResponseHeader header(PartitionId partition, long index) {
            return routing.now().header(knownEpoch, partition, index);
        }
    }
}
