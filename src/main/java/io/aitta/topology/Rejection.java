package io.aitta.topology;

import io.aitta.common.NodeId;
import io.aitta.proto.v1.ErrorReason;
import java.util.Optional;

/**
 * The reason why a change was rejected.
 *
 * @param message human-readable: what was wrong and what would be right
 * @param field the request field that is invalid whatever the topology; empty if the rejection depends on the topology
 */
public record Rejection(ErrorReason reason, String message, Optional<String> field) {
    public Rejection(ErrorReason reason, String message) {
        this(reason, message, Optional.empty());
    }

    /**
     * The error message for a node whose data belongs to a cluster that {@code --force-new-cluster} or a failover has
     * replaced.
     */
    public static String replacedCluster(String own, String successor, NodeId witness) {
        return "this data directory belongs to cluster " + own + ", which was replaced by cluster " + successor
                + " (--force-new-cluster or a failover), as node " + witness
                + " reports. It may have writes that the new cluster lacks:"
                + " to keep them, run 'aitta backup salvage' on it. To join the new cluster, start this node with an"
                + " empty data directory";
    }

    /**
     * The error message for a node that was started with {@code --force-new-cluster} while another node of the cluster
     * is running with its data.
     */
    public static String notTheOnlySurvivor(NodeId other, String address) {
        return "--force-new-cluster is rejected, because node " + other + " is running with its data at " + address
                + ". The option is now ignored until this node has been started without it. If the cluster has lost its"
                + " majority for good, do that, stop all other nodes that have data, and use the option on one node only";
    }

    /**
     * The error message for {@link ErrorReason#OTHER_CLUSTER}: the node's data belongs to cluster {@code own}, but it
     * has contacted cluster {@code met}.
     */
    public static String otherCluster(NodeId node, String own, String met) {
        return "the data directory of node " + node + " belongs to cluster " + own
                + ", but the nodes it was told to join"
                + " are cluster " + met
                + ". If the seeds are wrong, name nodes of its own cluster. To bring its data into"
                + " the other cluster, start it without seeds, export its tables ('aitta export'), start it with an empty"
                + " data directory, and import them";
    }
}
