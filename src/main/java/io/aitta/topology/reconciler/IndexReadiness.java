package io.aitta.topology.reconciler;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import java.util.Map;

/**
 * Which partitions have search indexes, and which of their replicas could not serve a search now. Immutable.
 *
 * @param unreadyMillis for each partition with indexes, how long each of its replicas has not been ready; 0 if it is
 */
public record IndexReadiness(Map<PartitionId, Map<NodeId, Long>> unreadyMillis) {

    public static final IndexReadiness NONE = new IndexReadiness(Map.of());

    /** A primary keeps its role for this long, so that a small new index or a burst of writes moves no primary. */
    static final long GRACE_MILLIS = 3_000;

    public IndexReadiness {
        unreadyMillis = Map.copyOf(unreadyMillis);
    }

    boolean hasIndexes(PartitionId partition) {
        return unreadyMillis.containsKey(partition);
    }

    /** A replica that has reported no indexes, although another one has, has yet to receive or open them. */
    boolean isReady(PartitionId partition, NodeId node) {
        var replicas = unreadyMillis.get(partition);
        return replicas == null || replicas.getOrDefault(node, 1L) == 0;
    }

    /** Whether a primary should give its role to a replica that is ready. */
    boolean isOverdue(PartitionId partition, NodeId node) {
        return unreadyMillis.getOrDefault(partition, Map.of()).getOrDefault(node, 0L) > GRACE_MILLIS;
    }
}
