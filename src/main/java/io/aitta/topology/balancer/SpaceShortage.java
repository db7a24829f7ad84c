package io.aitta.topology.balancer;

import io.aitta.common.ApiEnums;
import io.aitta.common.NodeId;
import io.aitta.proto.v1.MoveCause;
import java.util.Locale;

/**
 * Moves that are not planned for lack of disk space.
 *
 * @param node the node that would get the replicas if it had the space
 * @param bytes the total size of these replicas
 */
public record SpaceShortage(MoveCause cause, NodeId node, int replicas, long bytes) {
    SpaceShortage plus(SpaceShortage other) {
        return new SpaceShortage(cause, node, replicas + other.replicas, bytes + other.bytes);
    }

    /** A message for operators: which node lacks how much space, and what to do. */
    public String message() {
        return String.format(
                Locale.ROOT,
                "node %s lacks the disk space for %d %s (%,d MiB, cause: %s): add disk space or a node, or delete data",
                node,
                replicas,
                replicas == 1 ? "replica" : "replicas",
                bytes >> 20,
                ApiEnums.shortName(cause).toLowerCase(Locale.ROOT));
    }
}
