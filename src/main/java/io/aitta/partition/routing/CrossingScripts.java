package io.aitta.partition.routing;

import java.util.LinkedHashMap;
import java.util.concurrent.TimeUnit;

/**
 * The scripts of one table that have recently used an undeclared key of another partition. Their next calls go straight
 * to the coordinator, which saves the attempt in the partition. This is only a hint: both paths run any script
 * correctly. Guarded by the lock of its {@link TableLanes}.
 */
final class CrossingScripts {
    /**
     * After this time, a script is tried in its partition again. So a script that always leaves its partition wastes
     * few attempts, and one that rarely does burdens the coordinator only briefly.
     */
    private static final long REMEMBERED_NANOS = TimeUnit.SECONDS.toNanos(1);

    private static final int MAX_SCRIPTS = 256;

    /** When each script has last left its partition, by {@code Write.scripts}. The oldest comes first. */
    private final LinkedHashMap<Integer, Long> leftAtNanos = new LinkedHashMap<>();

    void add(int script, long nowNanos) {
        leftAtNanos.remove(script);
        leftAtNanos.put(script, nowNanos);
        if (leftAtNanos.size() > MAX_SCRIPTS) {
            leftAtNanos.remove(leftAtNanos.keySet().iterator().next());
        }
    }

    boolean contains(int script, long nowNanos) {
        Long left = leftAtNanos.get(script);
        return left != null && nowNanos - left < REMEMBERED_NANOS;
    }
}
