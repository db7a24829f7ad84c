package io.aitta.partition.routing;

import com.google.common.util.concurrent.MoreExecutors;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.LongSupplier;

/**
 * Keeps a partition's writes in order when its route changes. A former primary forwards the writes that it has queued,
 * and later ones would overtake them by going straight to the new primary. So they are held until the earlier ones have
 * completed. A failover takes no longer, because the writes to a lost node complete at once. Thread-safe, never blocks.
 */
final class WritePaths {
    /** A lost message, or a reachable primary that is cut off from its peers, must not block a partition for longer. */
    static final long MAX_HOLD_NANOS = TimeUnit.SECONDS.toNanos(1);

    @FunctionalInterface
    interface Sender {
        /** Rejects a call that is late or has no route. Runs {@code completed} when later calls need not wait for it. */
        void send(WriteCall call, Optional<NodeId> to, Runnable completed);
    }

    /** Exists while calls are in flight. */
    private static final class Path {
        final NodeId node;
        /** Their memory is charged to their connections. */
        final List<WriteCall> held = new ArrayList<>();

        /** When the route changed; null while it leads to this node. */
        Long outdatedSinceNanos;

        int inFlight;

        Path(NodeId node) {
            this.node = node;
        }
    }

    private final LongSupplier nanos;
    private final Function<PartitionId, Optional<NodeId>> routes;
    private final Sender sender;
    /** Guards the paths. Not a lock, because a rejection calls observers, which take locks of their own. */
    private final Executor serially = MoreExecutors.newSequentialExecutor(Runnable::run);

    private final Map<PartitionId, Path> paths = new HashMap<>();

    WritePaths(LongSupplier nanos, Function<PartitionId, Optional<NodeId>> routes, Sender sender) {
        this.nanos = nanos;
        this.routes = routes;
        this.sender = sender;
    }

    void send(WriteCall call) {
        serially.execute(() -> sendOrHold(call));
    }

    /** Enforces the time limits of held calls. Must be called periodically. */
    void expire() {
        serially.execute(() -> Map.copyOf(paths).forEach(this::expire));
    }

    private void sendOrHold(WriteCall call) {
        var route = routes.apply(call.partition());
        if (route.isEmpty()) {
            reject(call);
            return;
        }
        var path = paths.computeIfAbsent(call.partition(), unused -> new Path(route.get()));
        if (path.outdatedSinceNanos == null && !path.node.equals(route.get())) {
            path.outdatedSinceNanos = nanos.getAsLong();
        }
        if (path.outdatedSinceNanos != null) {
            path.held.add(call);
        } else {
            path.inFlight++;
            var partition = call.partition();
            sender.send(call, route, () -> serially.execute(() -> completed(partition, path)));
        }
    }

    private void completed(PartitionId partition, Path path) {
        if (--path.inFlight == 0) {
            close(partition, path);
        }
    }

    private void expire(PartitionId partition, Path path) {
        long now = nanos.getAsLong();
        if (path.outdatedSinceNanos != null && now - path.outdatedSinceNanos >= MAX_HOLD_NANOS) {
            close(partition, path);
        }
        path.held.stream().filter(call -> call.deadlineNanos() - now <= 0).forEach(this::reject);
        path.held.removeIf(call -> call.deadlineNanos() - now <= 0);
    }

    private void close(PartitionId partition, Path path) {
        paths.remove(partition, path);
        path.held.forEach(this::sendOrHold);
        path.held.clear();
    }

    private void reject(WriteCall call) {
        sender.send(call, Optional.empty(), () -> {});
    }
}
