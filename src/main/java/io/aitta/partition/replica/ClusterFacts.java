package io.aitta.partition.replica;

import java.util.Set;

/**
 * What the replicas of a node need to know of the topology, apart from their placement.
 *
 * @param tablesAnnouncingExpired the names of the tables that publish the keyspace event {@code expired}
 * @param lastBackupMillis when the last backup began, in Unix milliseconds; 0 if there was none. The next incremental
 *     backup needs the entries since then, so the binlogs try to retain them
 */
public record ClusterFacts(Set<String> tablesAnnouncingExpired, long lastBackupMillis) {
    public static final ClusterFacts UNKNOWN = new ClusterFacts(Set.of(), 0);

    public ClusterFacts {
        tablesAnnouncingExpired = Set.copyOf(tablesAnnouncingExpired);
    }
}
