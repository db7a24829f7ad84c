package io.aitta.topology.reconciler;

import com.google.common.collect.Maps;
import io.aitta.proto.record.v1.LockPause;
import io.aitta.topology.Topology;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;

/**
 * Measures the {@link io.aitta.topology.LockPauses} by the monotonic clock. A new orchestrator starts them again, so a pause can last longer
 * than it must, and never shorter. Not thread-safe.
 */
final class PauseTimers {
    private Map<LockPause, Long> endNanos = Map.of();

    void update(Topology topology, long nowNanos) {
        var next = new HashMap<LockPause, Long>();
        for (LockPause pause : topology.lockPauses().all()) {
            next.put(pause, endNanos.getOrDefault(pause, nowNanos + pause.getMillis() * 1_000_000L));
        }
        endNanos = next;
    }

    Set<LockPause> over(long nowNanos) {
        return Set.copyOf(
                Maps.filterValues(endNanos, end -> nowNanos - end >= 0).keySet());
    }

    /** {@link Long#MAX_VALUE} if there is no pause. */
    long nextEndNanos() {
        return endNanos.values().stream().mapToLong(Long::longValue).min().orElse(Long.MAX_VALUE);
    }
}
