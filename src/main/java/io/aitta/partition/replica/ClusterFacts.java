package io.aitta.partition.replica;

import io.aitta.common.Feature;
import io.aitta.kv.EventOptions;
import java.util.Map;

/**
 * What the replicas of a node need to know of the topology, apart from their placement.
 *
 * @param events by the name of the table
 * @param lastBackupMillis when the last backup began, in Unix milliseconds; 0 if there was none. The next incremental
 *     backup needs the entries since then, so the binlogs try to retain them
 * @param confirmsReads whether {@link Feature#CONFIRMED_READS} is enabled. Until then, strong reads trust the lease
 */
public record ClusterFacts(Map<String, EventOptions> events, long lastBackupMillis, boolean confirmsReads) {
    public static final ClusterFacts UNKNOWN = new ClusterFacts(Map.of(), 0, false);

    /** A cluster that this release has created, without any option or backup. */
    public static final ClusterFacts NEW_CLUSTER = new ClusterFacts(Map.of(), 0, true);

    public ClusterFacts {
        events = Map.copyOf(events);
    }
}
