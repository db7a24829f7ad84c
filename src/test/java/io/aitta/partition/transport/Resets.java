package io.aitta.partition.transport;

import io.aitta.common.NodeId;

/** Breaks real connections between nodes, for tests in other packages. */
public final class Resets {
    private Resets() {}

    /** Closes the sockets of the data connections to a node. What is in flight is lost, and the nodes connect again. */
    public static void closeDataConnections(DataTransport transport, NodeId node) {
        ((DataConnections) transport).reset(node);
    }
}
