package io.aitta.topology.balancer;

import io.aitta.common.NodeId;

/** A node that is clearly off its share of the cluster's CPU time or bytes. */
public record Imbalance(NodeId node, Kind kind) {
    /** Too little CPU time is no imbalance: an idle node harms nobody until another node is too busy. */
    public enum Kind {
        BUSY,
        FULL,
        /** A new node must get data, although one empty node in a hundred leaves the others only 1 % above their shares. */
        EMPTY
    }
}
