package io.aitta.topology.reconciler;

import io.aitta.common.NodeId;
import io.aitta.proto.v1.Maintenance;
import io.aitta.topology.Maintenances;
import io.aitta.topology.Topology;
import java.util.HashMap;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Measures the duration of each maintenance by the monotonic clock. A new orchestrator cannot know how much of it has passed, and
 * starts it again. So a maintenance can last longer than was asked for, and never shorter. Not thread-safe.
 */
final class MaintenanceTimers {
    private record Timer(Maintenance maintenance, long endNanos) {}

    private final Map<NodeId, Timer> timers = new HashMap<>();

    /** @param nowMillis Unix time, only for a maintenance that was granted before cluster version 7 */
    void update(Topology topology, long nowNanos, long nowMillis) {
        var before = Map.copyOf(timers);
        timers.clear();
        for (var node : topology.nodes()) {
            node.maintenance()
                    .ifPresent(granted ->
                            timers.put(node.id(), timerOf(granted, before.get(node.id()), nowNanos, nowMillis)));
        }
    }

    /** @param running the node's timer so far; null if it has none */
    private static Timer timerOf(Maintenance granted, @Nullable Timer running, long nowNanos, long nowMillis) {
        long longestMillis = Maintenances.longestMillis(granted, nowMillis);
        if (running == null || running.maintenance().getGrantedEpoch() != granted.getGrantedEpoch()) {
            return new Timer(granted, nowNanos + longestMillis * 1_000_000);
        }
        if (running.maintenance().equals(granted)) {
            return running;
        }
        // If several requests have renewed the maintenance since the last update, any of them may have been the
        // longest.
        boolean isNextRequest = granted.getRequests() == running.maintenance().getRequests() + 1;
        long endNanos = nowNanos + (isNextRequest ? granted.getLastMillis() : longestMillis) * 1_000_000;
        return new Timer(granted, running.endNanos() - endNanos > 0 ? running.endNanos() : endNanos);
    }

    /** The maintenances whose time is over. */
    Map<NodeId, Maintenance> over(long nowNanos) {
        var over = new TreeMap<NodeId, Maintenance>();
        timers.forEach((node, timer) -> {
            if (nowNanos - timer.endNanos() >= 0) {
                over.put(node, timer.maintenance());
            }
        });
        return over;
    }

    /** When the next maintenance is over; {@link Long#MAX_VALUE} if no node is in maintenance. */
    long nextEndNanos() {
        return timers.values().stream().mapToLong(Timer::endNanos).min().orElse(Long.MAX_VALUE);
    }
}
