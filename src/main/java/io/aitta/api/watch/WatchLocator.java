package io.aitta.api.watch;

import io.aitta.api.ApiException;
import io.aitta.api.Routing;
import io.aitta.api.TableRoutes;
import io.aitta.api.WatchPosition;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.Seals;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.watch.ChangeAccess;
import io.aitta.partition.watch.ChangeAccess.Response;
import io.aitta.proto.v1.ErrorReason;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** Finds the positions at which one watch can start. The futures fail with {@link ApiException}. Thread-safe. */
final class WatchLocator {
    /** How long the search for a new watch's positions may wait for primaries, transactions and this node's topology. */
    private static final long START_NANOS = TimeUnit.SECONDS.toNanos(10);

    private final PartitionAccess partitions;
    private final ChangeAccess changes;
    private final Routing routing;
    private final TableRoutes table;
    private final Set<CompletableFuture<Response>> pending = ConcurrentHashMap.newKeySet();

    WatchLocator(PartitionAccess partitions, ChangeAccess changes, Routing routing, TableRoutes table) {
        this.partitions = partitions;
        this.changes = changes;
        this.routing = routing;
        this.table = table;
    }

    PartitionId id(int partition) {
        return new PartitionId(table.name(), table.tableEpoch(), partition);
    }

    /** Returns the current ends of the partitions' logs: see {@link WatchStart}. */
    CompletableFuture<List<WatchPosition>> newest(SlotRange slots) {
        var start = new WatchStart(partitions, routing, slots, System.nanoTime() + START_NANOS);
        return CompletableFuture.completedFuture(table).thenCompose(start::find).exceptionally(failure -> {
            throw error(unavailable(ApiException.of(failure)));
        });
    }

    /**
     * Reasons such as DEADLINE_EXCEEDED or OVERLOADED concern this node's own reads, not the watcher's request. They become
     * NO_QUORUM, so that the watcher tries another node.
     */
    private Rejection unavailable(ApiException cause) {
        return switch (cause.reason()) {
            case TABLE_NOT_FOUND, PARTITION_NOT_FOUND, NO_PRIMARY, INTERNAL ->
                new Rejection(cause.reason(), cause.message());
            default ->
                new Rejection(
                        ErrorReason.NO_QUORUM,
                        "a watch of the table '" + table.name() + "' cannot begin now: " + cause.message());
        };
    }

    /**
     * Returns the same positions if the binlogs retain all changes after them. A position whose next changes are lost
     * is moved to the oldest retained change. If its partition has split since, it is moved to the end of the logs
     * instead, because the split entry may be among the lost changes.
     */
    CompletableFuture<List<WatchPosition>> retained(List<WatchPosition> positions) {
        return all(positions.stream()
                .map(position -> where(position.partition())
                        .thenCompose(kept -> position.index() < kept.oldestAfter()
                                        && !kept.slots().contains(position.slots())
                                ? newest(position.slots())
                                : CompletableFuture.completedFuture(
                                        List.of(position.at(Math.max(position.index(), kept.oldestAfter())))))));
    }

    /** Cancels the requests in flight. */
    void cancel() {
        pending.forEach(response -> response.cancel(false));
    }

    /** Converts a partition's rejection to the error with which the watch fails. */
    ApiException error(Rejection rejection) {
        if (routing.now().successorOf(table).isPresent()) {
            return ApiException.of(
                            ErrorReason.TABLE_NOT_FOUND,
                            Seals.replaced(table.name()) + "; read the keys again, and start a new watch")
                    .with("table", table.name());
        }
        return rejection.reason() == ErrorReason.PARTITION_NOT_FOUND
                        && routing.now().isDropped(table.id(0))
                ? ApiException.of(ErrorReason.TABLE_NOT_FOUND, "the table '" + table.name() + "' has been dropped")
                        .with("table", table.name())
                : ApiException.of(rejection);
    }

    @SuppressWarnings("CollectionUndefinedEquality") // The futures are compared by identity.
    private CompletableFuture<Response.RetainedRange> where(int partition) {
        var response = new CompletableFuture<Response>();
        pending.add(response);
        var asked = changes.where(id(partition), response::complete);
        return response.whenComplete((reply, canceled) -> {
                    pending.remove(response);
                    asked.withdraw();
                })
                .thenApply(reply -> {
                    if (reply instanceof Response.Rejected rejected) {
                        throw error(rejected.rejection());
                    }
                    return (Response.RetainedRange) reply;
                });
    }

    private static CompletableFuture<List<WatchPosition>> all(Stream<CompletableFuture<List<WatchPosition>>> parts) {
        return WatchStart.all(parts)
                .thenApply(lists -> lists.stream().flatMap(List::stream).toList());
    }
}
