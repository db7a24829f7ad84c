package io.aitta.partition.replica;

import java.util.Set;

/**
 * What the replicas of a node need to know of the topology, apart from their placement. All of it is from one epoch.
 *
 * @param version the cluster version, which decides which features may be used; 0 until the node has a topology
 * @param tablesAnnouncingExpired the names of the tables that publish the keyspace event {@code expired}
 * @param lastBackupMillis when the last backup began, in Unix milliseconds; 0 if there was none. The next incremental
 *     backup needs the entries since then, so the binlogs try to retain them
 */
public record ClusterFacts(int version, Set<String> tablesAnnouncingExpired, long lastBackupMillis) {
    static final ClusterFacts UNKNOWN = new ClusterFacts(0, Set.of(), 0);

    public ClusterFacts {
        tablesAnnouncingExpired = Set.copyOf(tablesAnnouncingExpired);
    }
}
