package io.aitta.api.watch;

import io.aitta.api.ApiException;
import io.aitta.api.Routing;
import io.aitta.api.TableRoutes;
import io.aitta.api.WatchPosition;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.Seals;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.watch.ChangeAccess;
import io.aitta.partition.watch.ChangeAccess.Response;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** Finds the positions at which one watch can start. The futures fail with {@link ApiException}. Thread-safe. */
final class WatchLocator {
    /** How long to wait for this node's topology to show a split that a replica has already applied. */
    private static final long ROUTES_NANOS = TimeUnit.SECONDS.toNanos(10);

    private final ChangeAccess changes;
    private final Routing routing;
    private final TableRoutes table;
    private final Set<CompletableFuture<Response>> pending = ConcurrentHashMap.newKeySet();

    WatchLocator(ChangeAccess changes, Routing routing, TableRoutes table) {
        this.changes = changes;
        this.routing = routing;
        this.table = table;
    }

    PartitionId id(int partition) {
        return new PartitionId(table.name(), table.tableEpoch(), partition);
    }

    /** Returns the current ends of the partitions' logs, as positions that cover each of the slots exactly once. */
    CompletableFuture<List<WatchPosition>> newest(SlotRange slots) {
        return newest(slots, table, System.nanoTime() + ROUTES_NANOS);
    }

    private CompletableFuture<List<WatchPosition>> newest(SlotRange slots, TableRoutes routes, long deadlineNanos) {
        var ends = routes.partitionsIn(slots)
                .mapToObj(id -> where(id)
                        .thenApply(kept -> new WatchPosition(id, kept.slots(), kept.index())
                                .within(slots).stream().toList()));
        return all(ends).thenCompose(found -> {
            var positions = new ArrayList<WatchPosition>();
            int next = slots.first();
            for (var position : found) {
                // If a parent responded before its split, its position still covers the child's slots. Skip the child
                // then: the watch will reach it through the split entry in the parent's log.
                if (position.slots().first() == next) {
                    positions.add(position);
                    next = position.slots().last() + 1;
                }
            }
            return next > slots.last()
                    ? CompletableFuture.completedFuture(positions)
                    : routing.refresh(routes, deadlineNanos).thenCompose(newer -> newest(slots, newer, deadlineNanos));
        });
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
        var started = parts.toList();
        return CompletableFuture.allOf(started.toArray(CompletableFuture[]::new))
                .thenApply(done ->
                        started.stream().flatMap(part -> part.join().stream()).toList());
    }
}
