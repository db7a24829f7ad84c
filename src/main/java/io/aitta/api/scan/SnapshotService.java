package io.aitta.api.scan;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.Routing;
import io.aitta.api.RoutingTable;
import io.aitta.api.TableRoutes;
import io.aitta.api.TableSnapshot;
import io.aitta.api.WatchPosition;
import io.aitta.api.WatchToken;
import io.aitta.api.keys.PartitionRequest;
import io.aitta.api.keys.RequestValidator;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.Pins;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.PinnedReply;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.Response;
import io.aitta.partition.replica.requests.Write;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.PartitionIndex;
import io.aitta.proto.v1.CloseSnapshotRequest;
import io.aitta.proto.v1.CloseSnapshotResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.TakeSnapshotRequest;
import io.aitta.proto.v1.TakeSnapshotResponse;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.stream.Stream;

/**
 * Takes and closes the snapshots of tables. One operation makes the replicas {@linkplain Pins pin} their states. Each primary is
 * then asked for what it has pinned, because it declines a pin at its limit, and its position is part of the {@link TableSnapshot}.
 * Methods throw {@link ApiException}, or fail their stages with one.
 */
public record SnapshotService(PartitionAccess partitions, Routing routing, RequestValidator checks) {
    private static final Duration DEFAULT_LIFETIME = Duration.ofMinutes(5);
    private static final Duration MAX_LIFETIME = Duration.ofHours(1);

    /** For closing a snapshot that no client waits for. If that fails, the snapshot ends with its lifetime. */
    private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(10);

    /** Whoever knows a name can close its snapshot. */
    private static final SecureRandom NAMES = new SecureRandom();

    private static final int NAME_BYTES = 16;

    private record Part(int partition, PinnedReply.Values state) {}

    public CompletionStage<TakeSnapshotResponse> take(TakeSnapshotRequest request, Call call) {
        TableRoutes table = checks.writable(request.getTable(), request.getHeader(), routing.now());
        TableSnapshot.requireEnabled(table);
        SlotRange slots =
                ResolvedRange.of(request.getRange(), table, checks.limits()).slots();
        byte[] name = new byte[NAME_BYTES];
        NAMES.nextBytes(name);
        byte[] pin = Pins.take(ByteString.copyFrom(name), slots, lifetimeMillis(request));
        var write = Write.toKeys(table.idOf(slots), slots, pin);
        return partitions
                .writeAll(call.inOrder(List.of(write)), Acknowledgement.QUORUM, call.deadlineNanos())
                .thenCompose(done -> confirm(done.getFirst(), table, slots, call))
                .thenApply(snapshot -> TakeSnapshotResponse.newBuilder()
                        .setHeader(routing.now()
                                .header(snapshot.positions().positions().stream()
                                        .map(at -> RoutingTable.position(idOf(table, at.partition()), at.index()))
                                        .toList()))
                        .setSnapshot(snapshot.encode())
                        .setWatchToken(snapshot.positions().encode())
                        .build());
    }

    private static int lifetimeMillis(TakeSnapshotRequest request) {
        long millis = request.getLifetimeMillis();
        if (Long.compareUnsigned(millis, MAX_LIFETIME.toMillis()) > 0) {
            throw ApiException.inField(
                    ErrorReason.BAD_SNAPSHOT,
                    "lifetime_millis",
                    "a snapshot lives for at most one hour; to keep a state for longer, make a backup");
        }
        return (int) (millis == 0 ? DEFAULT_LIFETIME.toMillis() : millis);
    }

    private CompletionStage<TableSnapshot> confirm(Response pinned, TableRoutes table, SlotRange slots, Call call) {
        Outcome outcome = PartitionRequest.outcome(pinned.reply(), Outcome.getDefaultInstance(), call);
        ByteString name = outcome.getPinned();
        List<PartitionIndex> entries = pinned.partition().isCoordinator()
                ? outcome.getLockedAtList()
                : List.of(PartitionIndex.newBuilder()
                        .setPartition(pinned.partition().partition())
                        .setIndex(pinned.reply().index())
                        .build());
        var parts =
                entries.stream().map(entry -> partOf(table, name, entry, call)).toList();
        return CompletableFuture.allOf(parts.toArray(CompletableFuture<?>[]::new))
                .thenApply(all -> snapshotOf(
                        name,
                        table,
                        slots,
                        parts.stream().map(CompletableFuture::join).toList()))
                .whenComplete((snapshot, failure) -> {
                    if (failure != null || call.context().isCancelled()) {
                        close(table, name, entries.stream().map(PartitionIndex::getPartition), laterDeadline());
                    }
                });
    }

    private CompletableFuture<Part> partOf(TableRoutes table, ByteString name, PartitionIndex entry, Call call) {
        return partitions
                .pinned(idOf(table, entry.getPartition()), name, entry.getIndex(), call.deadlineNanos())
                .thenApply(reply -> switch (reply) {
                    case PinnedReply.Values state -> new Part(entry.getPartition(), state);
                    case Rejection rejection ->
                        throw rejection.reason() == ErrorReason.SNAPSHOT_EXPIRED
                                ? ApiException.of(
                                        ErrorReason.NO_PRIMARY,
                                        "the snapshot was gone before it was complete, because a primary has changed or"
                                                + " the lifetime is too short; try again")
                                : ApiException.of(rejection);
                })
                .toCompletableFuture();
    }

    private static TableSnapshot snapshotOf(ByteString name, TableRoutes table, SlotRange slots, List<Part> parts) {
        var positions = parts.stream()
                .map(part -> new WatchPosition(part.partition, part.state.slots(), part.state.index()))
                .flatMap(position -> position.within(slots).stream())
                .sorted(Comparator.comparingInt(position -> position.slots().first()))
                .toList();
        long timeMillis = parts.stream()
                .mapToLong(part -> part.state.timestampMillis())
                .max()
                .orElseThrow();
        return new TableSnapshot(name, timeMillis, new WatchToken(table, positions));
    }

    public CompletionStage<CloseSnapshotResponse> close(CloseSnapshotRequest request, Call call) {
        TableRoutes table = routing.now().table(request.getTable());
        var closed = CloseSnapshotResponse.getDefaultInstance();
        TableSnapshot snapshot;
        try {
            snapshot = TableSnapshot.decode(request.getSnapshot(), table);
        } catch (ApiException error) {
            if (error.reason() == ErrorReason.SNAPSHOT_EXPIRED) {
                return CompletableFuture.completedFuture(closed);
            }
            throw error;
        }
        return close(snapshot, call.deadlineNanos()).thenApply(done -> {
            done.forEach(response -> PartitionRequest.outcome(response.reply(), Outcome.getDefaultInstance(), call));
            return closed;
        });
    }

    /** Closes a snapshot without waiting for the outcome. */
    public void discard(TableSnapshot snapshot) {
        close(snapshot, laterDeadline());
    }

    private CompletionStage<List<Response>> close(TableSnapshot snapshot, long deadlineNanos) {
        var pinned = snapshot.positions();
        return close(
                pinned.table(),
                snapshot.name(),
                pinned.positions().stream().map(WatchPosition::partition),
                deadlineNanos);
    }

    private CompletionStage<List<Response>> close(
            TableRoutes table, ByteString name, Stream<Integer> pinned, long deadlineNanos) {
        byte[] close = Pins.close(name);
        var writes = pinned.map(partition -> Write.toPartition(idOf(table, partition), close));
        return partitions.writeAll(writes.toList(), Acknowledgement.QUORUM, deadlineNanos);
    }

    private static long laterDeadline() {
        return System.nanoTime() + CLOSE_TIMEOUT.toNanos();
    }

    /** The routes may not have the partition yet. */
    private static PartitionId idOf(TableRoutes table, int partition) {
        return table.id(0).sibling(partition);
    }
}
