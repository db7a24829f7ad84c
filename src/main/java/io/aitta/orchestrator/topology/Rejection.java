package io.aitta.orchestrator.topology;

import io.aitta.common.NodeId;

/**
 * The reason why a change was rejected.
 *
 * @param message human-readable: what was wrong and what would be right
 */
public record Rejection(Reason reason, String message) {
    /** Clients get the {@code aitta.v1.ErrorReason} of the same name. The reasons for joining nodes have none. */
    public enum Reason {
        TABLE_EXISTS,
        BAD_TABLE_NAME,
        BAD_PARTITIONS,
        BAD_REPLICAS,
        NOT_ENOUGH_NODES,
        TABLE_NOT_FOUND,
        TABLE_PROTECTED,
        /** The cluster knows the node id with another data directory, or a node with this id is already running. */
        NODE_ID_IN_USE,
        /** The node's data directory belongs to another cluster. */
        OTHER_CLUSTER,
        /** The node was removed from the cluster; its data directory is out of date. */
        NODE_REMOVED,
        NODE_NOT_FOUND,
        NODE_NOT_UP,
        /** Only a node that is down can be removed by force. */
        NODE_IS_UP,
        /** The node holds replicas: drain it first. */
        NODE_NOT_EMPTY,
        BAD_WEIGHT,
        BAD_ZONE,
        PARTITION_NOT_FOUND,
        /** The node holds no replica of the partition, or its replica does not have the required role. */
        NOT_A_REPLICA,
        ALREADY_A_REPLICA,
        /** A partition has one move at a time. */
        MOVE_IN_PROGRESS,
        MOVE_NOT_FOUND,
        /** The move has finished, or it is too late to undo it. */
        MOVE_NOT_CANCELLABLE,
        /** The topology has changed since the epoch that the request named. */
        STALE_EPOCH,
        /** The partition would depend on nodes that are down, or would be left without replicas. */
        QUORUM_AT_RISK,
        /** The partition has a majority, or the survivors have no replica of it. */
        RECOVERY_NOT_NEEDED
    }

    /** {@link Reason#OTHER_CLUSTER} in a sentence. */
    public static String otherCluster(NodeId node, String own, String met) {
        return "the data directory of node " + node + " belongs to cluster " + own
                + ", but the nodes it was told to join"
                + " are cluster " + met
                + ". If the seeds are wrong, name nodes of its own cluster. To bring its data into"
                + " the other cluster, start it without seeds, export its tables ('aitta export'), start it with an empty"
                + " data directory, and import them";
    }
}
