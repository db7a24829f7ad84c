package io.aitta.api.scan;

import com.google.common.collect.ImmutableSet;
import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.Routing;
import io.aitta.api.RoutingTable;
import io.aitta.api.TableRoutes;
import io.aitta.api.TableSnapshot;
import io.aitta.api.WatchPosition;
import io.aitta.api.WatchToken;
import io.aitta.api.keys.IdempotencyKey;
import io.aitta.api.keys.PartitionRequest;
import io.aitta.api.keys.RequestValidator;
import io.aitta.common.Feature;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.Pins;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.PinnedReply;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.Response;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.PartitionIndex;
import io.aitta.proto.record.v1.Pin;
import io.aitta.proto.record.v1.PinnedParts;
import io.aitta.proto.v1.CloseSnapshotRequest;
import io.aitta.proto.v1.CloseSnapshotResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.TakeSnapshotRequest;
import io.aitta.proto.v1.TakeSnapshotResponse;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;

/**
 * Takes and closes the snapshots of tables. One operation makes the replicas {@linkplain Pins pin} their states. Its outcome
 * has their positions, which are the {@link TableSnapshot}. A client's close waits for nothing ({@link PendingCloses}).
 *
 * <p>A name begins with a hash of the request id, and ends with random bytes. So each attempt of a request has its own snapshot, and
 * can close it without harming another attempt. A client closes by the hash, and so also what the attempts with lost responses took.
 *
 * <p>Methods throw {@link ApiException}, or fail their stages with one.
 */
public final class SnapshotService {
    private static final Duration DEFAULT_LIFETIME = Duration.ofMinutes(5);
    private static final Duration MAX_LIFETIME = Duration.ofHours(1);

    /** For closing a snapshot that no client waits for. If that fails, the snapshot ends with its lifetime. */
    private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(10);

    /** Whoever knows a name can close its snapshot. */
    private static final SecureRandom NAMES = new SecureRandom();

    private static final int REQUEST_BYTES = 16;
    private static final int ATTEMPT_BYTES = 8;

    /** A longer name is made up, and must not stay in memory after its call. */
    private static final int MAX_NAME_BYTES = 64;

    private record Part(WatchPosition position, long timeMillis) {}

    private final PartitionAccess partitions;
    private final Routing routing;
    private final RequestValidator checks;
    private final PendingCloses closes = new PendingCloses(
            this::attempt,
            (delay, task) -> CompletableFuture.delayedExecutor(delay.toNanos(), TimeUnit.NANOSECONDS)
                    .execute(task));

    public SnapshotService(PartitionAccess partitions, Routing routing, RequestValidator checks) {
        this.partitions = partitions;
        this.routing = routing;
        this.checks = checks;
    }

    Routing routing() {
        return routing;
    }

    public CompletionStage<TakeSnapshotResponse> take(TakeSnapshotRequest request, Call call) {
        TableRoutes table = tableOf(request);
        SlotRange slots = slotsOf(request, table);
        ByteString name = IdempotencyKey.ofRepeatable(request.getHeader().getRequestId(), "header.request_id", call)
                .hash(0)
                .orElseGet(() -> random(REQUEST_BYTES))
                .concat(random(ATTEMPT_BYTES));
        var pin = Pin.newBuilder().setName(name).setLifetimeMillis(lifetimeMillis(request));
        return take(table, slots, pin.setOwner(call.owner()), call)
                .thenApply(snapshot -> TakeSnapshotResponse.newBuilder()
                        .setHeader(routing.now()
                                .header(snapshot.positions().positions().stream()
                                        .map(at -> RoutingTable.position(idOf(table, at.partition()), at.index()))
                                        .toList()))
                        .setSnapshot(snapshot.encode())
                        .setWatchToken(snapshot.positions().encode())
                        .build());
    }

    /** The table of a request, if it can have snapshots. */
    public TableRoutes tableOf(TakeSnapshotRequest request) {
        return checks.writable(request.getTable(), request.getHeader(), routing.now());
    }

    /** The slots that the request's snapshot must have. */
    public SlotRange slotsOf(TakeSnapshotRequest request, TableRoutes table) {
        return ResolvedRange.of(request.getRange(), table, checks.limits()).slots();
    }

    /**
     * Takes a snapshot for this node's own use. It ends after the timeout unless it is {@linkplain #renew renewed}, so it does not
     * outlive the node for long. Without {@link Feature#RENEWED_PINS}, only its lifetime counts.
     */
    CompletionStage<TableSnapshot> takeRenewed(
            TableRoutes table, SlotRange slots, Duration lifetime, Duration timeout, long deadlineNanos) {
        table.requireInService();
        var pin = Pin.newBuilder()
                .setName(random(REQUEST_BYTES + ATTEMPT_BYTES))
                .setLifetimeMillis((int) lifetime.toMillis())
                .setTimeoutMillis(renews(table) ? (int) timeout.toMillis() : 0);
        return take(table, slots, pin, Call.ofOtherPort(deadlineNanos));
    }

    private CompletionStage<TableSnapshot> take(TableRoutes table, SlotRange slots, Pin.Builder pin, Call call) {
        if (Feature.PIN_OWNERS.isEnabledAt(table.clusterVersion())) {
            pin.setSinceMillis(partitions.nowMillis());
        } else {
            pin.clearOwner();
        }
        List<PendingCloses.Close> carried = Feature.CARRIED_CLOSES.isEnabledAt(table.clusterVersion())
                ? closes.takeFor(idsOf(table, table.partitionsIn(slots)))
                : List.of();
        byte[] operation = Pins.take(pin, slots, Lists.transform(carried, PendingCloses.Close::pin));
        // As a stage, so that even an exception at once settles the carried closes.
        return CompletableFuture.completedFuture(operation)
                .thenCompose(take -> send(table, slots, take, call, call.deadlineNanos()))
                .thenCompose(pinned -> {
                    if (pinned.reply() instanceof WriteReply.Unknown && renews(table)) {
                        send(table, slots, Pins.undo(pin.getName(), slots), call, laterDeadline());
                    }
                    return snapshotIn(pinned, pin.getName(), table, slots, call);
                })
                .whenComplete((snapshot, failure) ->
                        closes.settle(carried, failure == null ? partitionsOf(snapshot) : Set.of()));
    }

    private CompletionStage<Response> send(
            TableRoutes table, SlotRange slots, byte[] operation, Call call, long deadlineNanos) {
        var write = Write.toKeys(table.idOf(slots), slots, operation);
        return partitions
                .writeAll(call.inOrder(List.of(write)), Acknowledgement.QUORUM, deadlineNanos)
                .thenApply(List::getFirst);
    }

    private static boolean renews(TableRoutes table) {
        return Feature.RENEWED_PINS.isEnabledAt(table.clusterVersion());
    }

    private static ByteString random(int size) {
        byte[] bytes = new byte[size];
        NAMES.nextBytes(bytes);
        return ByteString.copyFrom(bytes);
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

    /** @param prefix of the snapshot's name, and of any twin that a lost response of the coordinator has left */
    private CompletionStage<TableSnapshot> snapshotIn(
            Response pinned, ByteString prefix, TableRoutes table, SlotRange slots, Call call) {
        Outcome outcome = PartitionRequest.outcome(pinned.reply(), Outcome.getDefaultInstance(), call);
        ByteString name = outcome.getPinned();
        List<PartitionIndex> entries = pinned.partition().isCoordinator()
                ? outcome.getLockedAtList()
                : List.of(PartitionIndex.newBuilder()
                        .setPartition(pinned.partition().partition())
                        .setIndex(pinned.reply().index())
                        .build());
        var parts = IntStream.range(0, entries.size())
                .mapToObj(i -> outcome.hasParts()
                        ? CompletableFuture.completedFuture(partOf(entries.get(i), outcome.getParts(), i))
                        : askForPart(table, name, entries.get(i), call))
                .toList();
        return CompletableFuture.allOf(parts.toArray(CompletableFuture<?>[]::new))
                .thenApply(all -> snapshotOf(
                        name,
                        table,
                        slots,
                        parts.stream().map(CompletableFuture::join).toList()))
                .whenComplete((snapshot, failure) -> {
                    var pinnedIn = idsOf(table, entries.stream().mapToInt(PartitionIndex::getPartition));
                    Pin closing = renews(table) ? Pins.closingAll(prefix) : Pins.closing(name);
                    Runnable close = () -> sendToEach(pinnedIn, Pins.close(closing), laterDeadline());
                    if (failure == null) {
                        call.context().ifAbandoned(close);
                    } else {
                        close.run();
                    }
                });
    }

    private static Part partOf(PartitionIndex entry, PinnedParts parts, int position) {
        var slots = SlotRanges.decode(parts.getSlots(position));
        return new Part(new WatchPosition(entry.getPartition(), slots, entry.getIndex()), parts.getTimeMillis());
    }

    /** For an outcome that does not describe the pinned states: see {@code Outcome.parts}. */
    private CompletableFuture<Part> askForPart(TableRoutes table, ByteString name, PartitionIndex entry, Call call) {
        return partitions
                .pinned(idOf(table, entry.getPartition()), name, entry.getIndex(), call.deadlineNanos())
                .thenApply(reply -> switch (reply) {
                    case PinnedReply.Values state ->
                        new Part(
                                new WatchPosition(entry.getPartition(), state.slots(), state.index()),
                                state.timestampMillis());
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
                .flatMap(part -> part.position.within(slots).stream())
                .sorted(Comparator.comparingInt(position -> position.slots().first()))
                .toList();
        long timeMillis = parts.stream().mapToLong(Part::timeMillis).max().orElseThrow();
        return new TableSnapshot(name, timeMillis, new WatchToken(table, positions));
    }

    public CompletionStage<CloseSnapshotResponse> close(CloseSnapshotRequest request, Call call) {
        TableRoutes table = routing.now().table(request.getTable());
        var closing = request.getTakeRequestId().isEmpty()
                ? closeKnown(request.getSnapshot(), table, call)
                : closeUnknown(request, table, call);
        return closing.thenApply(done -> {
            done.forEach(response -> PartitionRequest.outcome(response.reply(), Outcome.getDefaultInstance(), call));
            return CloseSnapshotResponse.getDefaultInstance();
        });
    }

    private CompletionStage<List<Response>> closeKnown(ByteString encoded, TableRoutes table, Call call) {
        TableSnapshot snapshot;
        try {
            snapshot = TableSnapshot.decode(encoded, table);
        } catch (ApiException error) {
            if (error.reason() == ErrorReason.SNAPSHOT_EXPIRED) {
                return CompletableFuture.completedFuture(List.of());
            }
            throw error;
        }
        ByteString name = snapshot.name();
        // A shorter name is made up, and as a prefix it would close the snapshots of others.
        Pin close = renews(table) && name.size() >= REQUEST_BYTES
                ? Pins.closingAll(name.substring(0, REQUEST_BYTES))
                : Pins.closing(name);
        if (name.size() > MAX_NAME_BYTES || !closes.offer(new PendingCloses.Close(partitionsOf(snapshot), close))) {
            return sendToEach(partitionsOf(snapshot), Pins.close(close), call.deadlineNanos());
        }
        partitions.closing(table.id(0), name);
        return CompletableFuture.completedFuture(List.of());
    }

    /** Returns whether each partition has logged the close, or is gone. */
    private CompletionStage<Boolean> attempt(PendingCloses.Close close) {
        return sendToEach(close.partitions(), Pins.close(close.pin()), laterDeadline())
                .thenApply(responses -> responses.stream()
                        .map(Response::reply)
                        .allMatch(reply -> reply instanceof WriteReply.Done done
                                ? !done.decode().hasRejected()
                                : reply instanceof Rejection rejection
                                        && rejection.reason() == ErrorReason.PARTITION_NOT_FOUND));
    }

    private CompletionStage<List<Response>> closeUnknown(CloseSnapshotRequest request, TableRoutes table, Call call) {
        String field = "take_request_id";
        checks.feature(Feature.RENEWED_PINS, field, table);
        if (!request.getSnapshot().isEmpty()) {
            throw ApiException.inField(ErrorReason.BAD_SNAPSHOT, field, "set either snapshot or " + field);
        }
        ByteString prefix = IdempotencyKey.ofRepeatable(request.getTakeRequestId(), field, call)
                .hash(0)
                .orElseThrow();
        return sendToEach(
                idsOf(table, IntStream.range(0, table.partitions())),
                Pins.close(Pins.closingAll(prefix)),
                call.deadlineNanos());
    }

    /** Renews a snapshot from {@link #takeRenewed}, on any node, without waiting for the outcome. */
    void renew(TableSnapshot snapshot, Duration timeout) {
        if (renews(snapshot.positions().table())) {
            sendToEach(partitionsOf(snapshot), Pins.renew(snapshot.name(), (int) timeout.toMillis()), laterDeadline());
        }
    }

    /** Whether a snapshot from {@link #takeRenewed} ends by itself once no node renews it. */
    static boolean timesOut(TableSnapshot snapshot) {
        return renews(snapshot.positions().table());
    }

    /** Closes a snapshot without waiting for the outcome. */
    void discard(TableSnapshot snapshot) {
        sendToEach(partitionsOf(snapshot), Pins.close(snapshot.name()), laterDeadline());
    }

    private static Set<PartitionId> partitionsOf(TableSnapshot snapshot) {
        var pinned = snapshot.positions();
        return idsOf(pinned.table(), pinned.positions().stream().mapToInt(WatchPosition::partition));
    }

    private static Set<PartitionId> idsOf(TableRoutes table, IntStream numbers) {
        return numbers.mapToObj(partition -> idOf(table, partition)).collect(ImmutableSet.toImmutableSet());
    }

    private CompletionStage<List<Response>> sendToEach(Set<PartitionId> pinned, byte[] operation, long deadlineNanos) {
        var writes = pinned.stream().map(partition -> Write.toPartition(partition, operation));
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
