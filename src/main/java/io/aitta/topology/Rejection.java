package io.aitta.topology;

import io.aitta.common.NodeId;
import io.aitta.proto.v1.ErrorReason;
import java.util.Optional;

/**
 * The reason why a change was rejected.
 *
 * @param message human-readable: what was wrong and what would be right
 * @param field the field that makes a request invalid for any topology; empty if another topology might accept it
 */
public record Rejection(ErrorReason reason, String message, Optional<String> field) {
    public Rejection(ErrorReason reason, String message) {
        this(reason, message, Optional.empty());
    }

    /** {@link ErrorReason#OTHER_CLUSTER} in a sentence. */
    public static String otherCluster(NodeId node, String own, String met) {
        return "the data directory of node " + node + " belongs to cluster " + own
                + ", but the nodes it was told to join"
                + " are cluster " + met
                + ". If the seeds are wrong, name nodes of its own cluster. To bring its data into"
                + " the other cluster, start it without seeds, export its tables ('aitta export'), start it with an empty"
                + " data directory, and import them";
    }
}
