package io.aitta.platform.config;

import io.aitta.common.NodeId;

/**
 * The identity of a data directory.
 *
 * @param nodeId the node's stable name
 * @param incarnation 16 hex digits, created with the directory. A node with a new directory has another incarnation,
 *     even under the same name, because it has lost its Raft votes and the log entries that it acknowledged
 */
public record NodeIdentity(NodeId nodeId, String incarnation) {
    @Override
    public String toString() {
        return nodeId + "#" + incarnation;
    }
}
