package io.aitta.redis.port.cluster;

import static java.util.Objects.requireNonNull;

import io.aitta.api.RoutingTable;
import io.aitta.common.NodeId;
import io.aitta.common.NumberedDatabases;
import io.aitta.proto.v1.RedisMode;
import io.aitta.redis.port.cluster.ClusterView.Member;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Presents a table as a Redis master with replicas. SENTINEL, ROLE, HELLO and INFO all use this view, because clients
 * check Sentinel's reply against the other three. All numbered databases share the view of {@code default}.
 *
 * @param master the node shown as the master; null if there is no such table, or none of its voters is reachable
 * @param replicas the other reachable nodes that have a replica; empty if all nodes are masters
 * @param allAreMasters whether every node calls itself a master: true for a table that splits by itself, and in the Redis mode
 *     standalone
 * @param isCluster whether the table presents itself as a Redis Cluster
 */
public record ReplicationView(
        @Nullable Member master, List<Member> replicas, boolean allAreMasters, boolean isCluster) {
    /**
     * The constant that is reported as every replication offset. It is not 0, because the Lettuce client does not read
     * from a replica with offset 0.
     */
    public static final int OFFSET = 1;

    /** The mode and the role that the Sentinel port reports. */
    public static final String SENTINEL_MODE = "sentinel";

    /** @param isExternal whether nodes are shown with their external addresses, if they have any */
    public static ReplicationView of(RoutingTable routing, String table, boolean isExternal) {
        String server = NumberedDatabases.settingsTableOf(routing::hasTable, table);
        if (!routing.hasTable(server)) {
            return new ReplicationView(null, List.of(), true, false);
        }
        var routes = routing.table(server);
        boolean isStandalone = routes.redisMode() == RedisMode.REDIS_MODE_STANDALONE;
        boolean isCluster = routes.isRedisCluster();
        boolean allAreMasters = isStandalone || routes.splitsByItself();
        var ranges = new ClusterView(routing.topology(), routing, server, isExternal).ranges();
        return ranges.isEmpty()
                ? new ReplicationView(null, List.of(), allAreMasters, isCluster)
                : new ReplicationView(
                        ranges.get(0).master(),
                        allAreMasters ? List.of() : ranges.get(0).replicas(),
                        allAreMasters,
                        isCluster);
    }

    /** Keeps only the replicas near a node. If there are none, it keeps those in the table's voter zones instead. */
    public ReplicationView nearTo(String node, RoutingTable routing, String table) {
        var near = replicas.stream()
                .filter(replica -> routing.areNear(node, replica.id(), table))
                .toList();
        var listed = near.isEmpty()
                ? replicas.stream()
                        .filter(replica -> routing.isInVoterZones(replica.id(), table))
                        .toList()
                : near;
        return new ReplicationView(master, listed, allAreMasters, isCluster);
    }

    /** The master of a view that is known to have one. */
    public Member knownMaster() {
        return requireNonNull(master, "the table has no reachable voter");
    }

    public boolean isReplica(NodeId node) {
        return !allAreMasters && master != null && !master.id().equals(node.value());
    }

    public String mode() {
        return isCluster ? "cluster" : "standalone";
    }

    /** The Replication section of INFO on a node. */
    public Map<String, Object> info(NodeId node) {
        var lines = new LinkedHashMap<String, Object>();
        if (isReplica(node)) {
            lines.put("role", "slave");
            lines.put("master_host", knownMaster().host());
            lines.put("master_port", knownMaster().port());
            lines.put("master_link_status", "up");
            lines.put("master_sync_in_progress", 0);
            lines.put("slave_repl_offset", OFFSET);
            lines.put("slave_read_only", 0);
            lines.put("connected_slaves", 0);
        } else {
            lines.put("role", "master");
            lines.put("connected_slaves", replicas.size());
            for (int i = 0; i < replicas.size(); i++) {
                var replica = replicas.get(i);
                lines.put(
                        "slave" + i,
                        "ip=" + replica.host() + ",port=" + replica.port() + ",state=online,offset=" + OFFSET
                                + ",lag=0");
            }
        }
        lines.put("master_repl_offset", OFFSET);
        return lines;
    }
}
