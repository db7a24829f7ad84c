package io.aitta.api.scan;

import static java.util.Objects.requireNonNull;

import com.google.common.util.concurrent.MoreExecutors;
import com.google.protobuf.ByteString;
import io.aitta.api.TableRoutes;
import io.aitta.api.TableSnapshot;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.partition.replica.PinnedStates;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/**
 * The snapshots that a node's listings read. Listings that begin together share one, and it is closed when the last of them ends.
 *
 * <p>A listing must have every write that was acknowledged before it began. So it never joins a snapshot that has been requested
 * already: it waits for that request to complete, and all listings that have arrived by then share the next one.
 *
 * <p>A client that has got a cursor may continue its listing on any node, after a lost connection. So a snapshot with such cursors is
 * not closed. It times out, unless some node renews it for a listing. That also frees the snapshots of a node that has crashed.
 *
 * <p>Thread-safe: all state is accessed on one sequential executor.
 */
public final class ListingSnapshots {
    /** How often {@link #tick} must be called. */
    public static final Duration INTERVAL = Duration.ofSeconds(1);

    static final Duration LIFETIME = Duration.ofMinutes(10);

    /** For how long a listing can be continued after its call has ended. */
    static final Duration TIMEOUT = Duration.ofSeconds(30);

    /** Leaves time for two renewals to fail. */
    private static final Duration RENEWAL = Duration.ofSeconds(8);

    /** How many of a table's snapshots all nodes together keep for listings that have ended. */
    static final int MAX_UNUSED = PinnedStates.PER_PARTITION / 4;

    /** The replicas and the clock. No method blocks or throws. */
    interface Environment {
        CompletionStage<TableSnapshot> take(TableRoutes table, SlotRange slots, long deadlineNanos);

        void renew(TableSnapshot snapshot);

        void close(TableSnapshot snapshot);

        /** Whether the replicas close the snapshot once no node renews it. They do not before an upgrade is finalized. */
        boolean timesOut(TableSnapshot snapshot);

        int nodes();

        /** A monotonic clock. */
        long nanos();
    }

    /** One listing's use of a snapshot. */
    public final class Hold {
        private final CompletableFuture<TableSnapshot> snapshot = new CompletableFuture<>();

        /** Null until the snapshot has been taken. */
        private @Nullable Shared shared;

        private boolean isReleased;

        private Hold() {}

        /** Fails with the error of the request. It may never complete after {@link #release}. */
        public CompletionStage<TableSnapshot> snapshot() {
            return snapshot;
        }

        /** Call this before the client gets a token with which it can continue at the snapshot. */
        public void sendsCursor() {
            inOrder.execute(() -> {
                if (shared != null) {
                    shared.hasCursors = true;
                }
            });
        }

        /** Ends the use, at any step. Idempotent. */
        public void release() {
            inOrder.execute(() -> {
                if (!isReleased && shared != null && --shared.users == 0) {
                    onUnused(shared);
                }
                isReleased = true;
            });
        }
    }

    private record Request(Hold hold, TableRoutes table, SlotRange slots, long deadlineNanos) {}

    private static final class Shared {
        final TableSnapshot snapshot;

        /** Whether this node has taken it. Any other may have users on the node that has. */
        final boolean isOwn;

        final long sinceNanos;
        long renewedNanos;
        int users;
        boolean hasCursors;

        Shared(TableSnapshot snapshot, boolean isOwn, long nowNanos) {
            this.snapshot = snapshot;
            this.isOwn = isOwn;
            sinceNanos = nowNanos;
            renewedNanos = nowNanos;
        }

        String table() {
            return snapshot.positions().table().name();
        }
    }

    private final Environment environment;
    private final Executor inOrder;

    /** For each partition or coordinator that is taking a snapshot, the listings that wait for its next one. */
    private final Map<PartitionId, List<Request>> waiting = new HashMap<>();

    /** By their encoded form. */
    private final Map<ByteString, Shared> open = new HashMap<>();

    /** This node's own snapshots that are kept only for cursors, in the order in which their last listings ended. */
    private final Set<Shared> unused = new LinkedHashSet<>();

    ListingSnapshots(Environment environment, Executor threads) {
        this.environment = environment;
        inOrder = MoreExecutors.newSequentialExecutor(threads);
    }

    public static ListingSnapshots of(SnapshotService snapshots, Executor threads) {
        return new ListingSnapshots(new OfNode(snapshots), threads);
    }

    /** Begins a listing, at a snapshot that has at least these slots. The caller must release the hold. */
    public Hold begin(TableRoutes table, SlotRange slots, long deadlineNanos) {
        PartitionId taker = table.idOf(slots);
        var request = new Request(new Hold(), table, slots, deadlineNanos);
        inOrder.execute(() -> {
            var next = waiting.get(taker);
            if (next == null) {
                take(taker, List.of(request));
            } else {
                next.add(request);
            }
        });
        return request.hold;
    }

    /** Continues a listing that may have begun on another node. The caller must release the hold. */
    public Hold resume(TableSnapshot snapshot) {
        var hold = new Hold();
        inOrder.execute(() -> {
            Shared shared =
                    open.computeIfAbsent(snapshot.encode(), _ -> new Shared(snapshot, false, environment.nanos()));
            shared.hasCursors = true;
            if (shared.users == 0) {
                unused.remove(shared);
                renew(shared);
            }
            join(hold, shared);
        });
        return hold;
    }

    private void take(PartitionId taker, List<Request> arrived) {
        List<Request> requests =
                arrived.stream().filter(request -> !request.hold.isReleased).toList();
        if (requests.isEmpty()) {
            waiting.remove(taker);
            return;
        }
        waiting.put(taker, new ArrayList<>());
        SlotRange slots =
                requests.stream().map(Request::slots).reduce(SlotRange::span).orElseThrow();
        long nowNanos = environment.nanos();
        // A client with a short deadline must not fail the others.
        long deadlineNanos = requests.stream()
                .map(Request::deadlineNanos)
                .max(Comparator.comparingLong(nanos -> nanos - nowNanos))
                .orElseThrow();
        environment
                .take(requests.getLast().table, slots, deadlineNanos)
                .whenComplete((snapshot, failure) -> inOrder.execute(() -> {
                    if (failure == null) {
                        onTaken(new Shared(snapshot, true, nowNanos), requests);
                    } else {
                        requests.forEach(request -> request.hold.snapshot.completeExceptionally(failure));
                    }
                    take(taker, requireNonNull(waiting.get(taker)));
                }));
    }

    private void onTaken(Shared shared, List<Request> requests) {
        open.put(shared.snapshot.encode(), shared);
        requests.stream().map(Request::hold).filter(hold -> !hold.isReleased).forEach(hold -> join(hold, shared));
        if (shared.users == 0) {
            close(shared);
        }
    }

    private static void join(Hold hold, Shared shared) {
        shared.users++;
        hold.shared = shared;
        hold.snapshot.complete(shared.snapshot);
    }

    private void onUnused(Shared shared) {
        if (!shared.hasCursors) {
            close(shared);
            return;
        }
        renew(shared);
        if (!shared.isOwn) {
            forget(shared);
            return;
        }
        unused.add(shared);
        var ofTable = unused.stream()
                .filter(other -> other.table().equals(shared.table()))
                .toList();
        if (ofTable.size() > Math.ceilDiv(MAX_UNUSED, environment.nodes())) {
            close(ofTable.getFirst());
        }
    }

    /** Renews the snapshots that are in use, and drops those that have timed out. Does not block. */
    public void tick() {
        inOrder.execute(() -> {
            long nowNanos = environment.nanos();
            for (Shared shared : List.copyOf(open.values())) {
                long idleNanos = nowNanos - shared.renewedNanos;
                if (shared.users > 0) {
                    if (idleNanos >= RENEWAL.toNanos() && nowNanos - shared.sinceNanos < LIFETIME.toNanos()) {
                        renew(shared);
                    }
                } else if (idleNanos >= TIMEOUT.toNanos()) {
                    if (environment.timesOut(shared.snapshot)) {
                        forget(shared);
                    } else {
                        close(shared);
                    }
                }
            }
        });
    }

    private void renew(Shared shared) {
        shared.renewedNanos = environment.nanos();
        environment.renew(shared.snapshot);
    }

    private void close(Shared shared) {
        forget(shared);
        environment.close(shared.snapshot);
    }

    private void forget(Shared shared) {
        open.remove(shared.snapshot.encode());
        unused.remove(shared);
    }

    private record OfNode(SnapshotService snapshots) implements Environment {
        @Override
        public CompletionStage<TableSnapshot> take(TableRoutes table, SlotRange slots, long deadlineNanos) {
            return CompletableFuture.completedFuture(table)
                    .thenCompose(planned -> snapshots
                            .routing()
                            .acrossSwitch(
                                    planned,
                                    deadlineNanos,
                                    routes -> snapshots.takeRenewed(routes, slots, LIFETIME, TIMEOUT, deadlineNanos)));
        }

        @Override
        public void renew(TableSnapshot snapshot) {
            snapshots.renew(snapshot, TIMEOUT);
        }

        @Override
        public void close(TableSnapshot snapshot) {
            snapshots.discard(snapshot);
        }

        @Override
        public boolean timesOut(TableSnapshot snapshot) {
            return SnapshotService.timesOut(snapshot);
        }

        @Override
        public int nodes() {
            return Math.max(1, snapshots.routing().now().topology().getNodesCount());
        }

        @Override
        public long nanos() {
            return System.nanoTime();
        }
    }
}
